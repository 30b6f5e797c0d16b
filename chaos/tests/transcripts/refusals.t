Commands that end before a cluster runs. None of them leaves the directory `run`.

  $ printf 'name: wrong\nduration: 5s\nfaults:\n  - kill: { targt: leader, at: 1s, for: 1s }\n' >wrong.yaml; chaos run wrong.yaml --out run
  error[scenario]: unknown field `targt`
    ┌ wrong.yaml:4:13
  4 │   - kill: { targt: leader, at: 1s, for: 1s }
    │             ^^^^^ did you mean `target`?
    = allowed: target, settings, programs, release, at, for, until, every, times, when, of
  [2]
  $ for target in null mongodb; do chaos up --target $target >/dev/null 2>&1; echo $? $target; done
  2 null
  2 mongodb

A run that cannot be repeated.

  $ mkdir old; chaos replay old
  error: old is not a run: it has no manifest.json, history.jsonl, load.json, timeline.json or verdict.json; use the folder that `loadgen run` or `chaos run` printed
  [2]
  $ touch old/history.jsonl; chaos replay old
  error: old cannot be repeated: it has no manifest.json, which holds the seed and the options
  [2]
  $ cp "$PACKAGE/../reports/tests/fixtures/chaos-violation/manifest.json" old; chaos shrink old
  error: old cannot be repeated: it has no scenario.yaml
  [2]

Options that the engine does not support.

  $ chaos run alone --seeds 5 --out run
  error: --count-only or --seeds is not possible with --engine process, which records every run; use --engine sim, or --repeat alone
  [2]
  $ chaos run alone --count-only --out run
  error: --count-only or --seeds is not possible with --engine process, which records every run; use --engine sim, or --repeat alone
  [2]
  $ chaos run alone --repeat 1001 --out run
  error: --repeat records at most 1000 runs; for more, use --engine sim --count-only, or `chaos hunt`
  [2]
  $ chaos run alone --engine sim --node-arg=x --out run
  error: --node-arg is not possible with --engine sim, which starts no processes; use --engine process, or leave it out
  [2]
  $ chaos run alone --engine sim --target etcd --out run
  error: alone: the simulator supports only the built-in store, but this scenario targets etcd; run it with --engine process
  [2]
  $ echo '{ name: a, duration: 5s, cluster: { with: { snapshot-rate: 0 } } }' >a.yaml; chaos run a.yaml --engine sim --out run
  error: a.yaml: `snapshot-rate` is not possible here: under `with`, the simulator takes only election-timeout, lease-reads, snapshot-bytes, snapshot-entries, snapshot-trailing; run it with --engine process
  [2]

A wrong scale is refused with its flag, by `run` and by `validate` alike.

  $ for flag in '--duration 30' '--duration 0s' '--nodes 10' '--rate 0' '--rate 2m' '--rate 5/min'; do
  >   for command in run validate; do chaos $command random-mix $flag 2>&1 | sed -n '1s/^error: //p'; echo $?; done | paste - - | uniq
  > done | tr '\t' ' '
  invalid value '30' for '--duration <DURATION>': `30` has no unit, expected a duration such as 30s, 500ms or 2m 2
  invalid value '0s' for '--duration <DURATION>': a run of no length; write for example 30s 2
  invalid value '10' for '--nodes <N>': 10 is not in 1..=9 2
  invalid value '0' for '--rate <RATE>': expected operations per second from 0.001 to 1000000, such as 400, 400/s or 2k 2
  invalid value '2m' for '--rate <RATE>': expected operations per second from 0.001 to 1000000, such as 400, 400/s or 2k 2
  invalid value '5/min' for '--rate <RATE>': expected operations per second from 0.001 to 1000000, such as 400, 400/s or 2k 2
  $ chaos run --gallery --nodes 5
  error: the argument '--gallery' cannot be used with '--nodes <N>'
  ...
  [2]

Hunts.

  $ chaos hunt --engine sim --target etcd --out run
  error: episodes: the simulator supports only the built-in store, but this scenario targets etcd; run it with --engine process
  [2]
  $ chaos hunt --engine sim --node-arg=--quiet --out run
  error: --node-arg is not possible with --engine sim, which starts no processes; use --engine process, or leave it out
  [2]
  $ chaos hunt --on lab.yaml --jobs 2 --out run
  error: --jobs is not possible with --on, because hosts take one run at a time
  [2]
  $ chaos hunt --shard 5/4 --out run
  error: invalid value '5/4' for '--shard <I/N>': there is no shard 5 of 4; the index comes first
  ...
  [2]

Planted bugs.

  $ WHITEWATER_MUTANT=M01,m37 chaos run leader-kill --engine sim --out run
  error: WHITEWATER_MUTANT: there is no planted bug `m37`; did you mean `M37`?
  [2]
  $ WHITEWATER_MUTANT=stale-reads chaos run leader-kill --engine sim --out run
  error: WHITEWATER_MUTANT: there is no planted bug `stale-reads`; chaos/mutants/cards.yaml lists them
  [2]
  $ chaos mutants --only M99 --scenarios "$PACKAGE/scenarios" --out run
  error: no such bug: M99; chaos/mutants/cards.yaml lists them
  [2]
  $ chaos mutants --only P2 --scenarios "$PACKAGE/scenarios" --out run
  error: P2 only makes the store slow, which no check can detect: use `loadgen compare` as shown in chaos/mutants/score.md
  [2]

Benchmarks.

  $ chaos bench --with a=1 --target etcd --target nats --out run
  error: --with belongs to the --target before it; move it behind one

  Usage: chaos <COMMAND>

  For more information, try '--help'.
  [2]
  $ chaos bench --target "$PACKAGE/tests/cluster/own_store/forgetful.yaml" --with lose=1 --out run
  [..]did you mean `loses`?[..]
  [2]
  $ chaos bench --target etcd --programs nowhere --out run
  error: --programs nowhere: there is no such directory
  [2]
  $ chaos gate --target etcd --out run
  error: name two builds, as in `chaos gate base/bin new/bin --target my-store.yaml`
  [2]
  $ chaos gate nowhere . --target etcd --out run
  error: nowhere: there is no such directory
  [2]
  $ chaos gate . . --out run
  error: .: the reference store is a part of `chaos`; name the file of your store with --target
  [2]
  $ chaos bench --scenario leader-kill --scenario two-of-five --out run
  error: --scenario two-of-five: it has another number of nodes than the first scenario; choose one with --nodes
  [2]
  $ chaos bench --scenario leader-kil --out run
  [..]did you mean `leader-kill`?[..]
  [2]

Limits on latency.

  $ for limits in '' 'p98: 1s' 'p99: 0s' 'p99: 50'; do
  >   echo "{ name: a, duration: 8s, checks: { latency: { $limits } } }" >a.yaml; chaos validate a.yaml 2>&1 | grep -E '^error|^ *='
  > done
  error[scenario]: `latency` has no limit
    = allowed: p50, p90, p95, p99, p99.9, max, as in `latency: { p99: 500ms }`
  error[scenario]: unknown field `p98`
    = allowed: p50, p90, p95, p99, p99.9, max
  error[scenario]: a limit of no length
  error[scenario]: `50` has no unit, expected a duration such as 30s, 500ms or 2m
  [2]

A file without an end, and a directory of wrong ones, are refused briefly.

  $ ln -s /dev/zero endless.yaml; echo 'ssh: { hosts: [a, b, c], running: { tls: { ca: endless.yaml } } }' >lab.yaml
  > for words in endless.yaml 'alone --target endless.yaml' 'alone --on endless.yaml' 'alone --on lab.yaml'; do
  >   chaos validate $words 2>&1 | grep -o 'more than 16 MiB'; echo $?
  > done | paste - - | tr '\t' ' '
  more than 16 MiB 2
  more than 16 MiB 2
  more than 16 MiB 2
  more than 16 MiB 2
  $ mkdir many; for number in {1..25}; do echo 'name: a' >many/$number.yaml; done
  > chaos validate many 2>&1 | grep -oE 'missing field `duration`|and errors in .*' | uniq -c
       20 missing field `duration`
        1 and errors in 5 more scenarios
  [2]
  $ test ! -e run
