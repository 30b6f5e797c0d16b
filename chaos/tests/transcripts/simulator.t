A simulated run is recorded, and can be replayed.

  $ cat >short.yaml <<END
  > name: short
  > duration: 6s
  > workload: { rate: 50/s }
  > checks: { recovers_within: 4s }
  > faults: [kill: { target: leader, at: 1s, for: 500ms }]
  > END
  $ chaos run short.yaml --engine sim --seed 7 --out run 2>/dev/null | grep -vE '^  (most frequent|further) error \('
  PASS  none of[..]
    store:  raft[..], simulated
    all[..]
    not tried:[..]
    load:[..]
    faults: 1 of 1 took effect
    cost:[..]
    rerun:[..]
    page:   run/report.html
  $ ls run/messages.json; grep -oE "id=\"faults-lane\"|on raft $(chaos --version | cut -d ' ' -f 2), simulated" run/report.html | sort -u
  ...
  id="faults-lane"
  on raft[..], simulated
  $ chaos replay run --out again --verbose 2>/dev/null && cmp {run,again}/history.jsonl
  ...
    short, chaos run,[..]
  ...
    1  kill leader[..]
  ...

A seed gives the same run with any number of threads. Each run has two reigns or more.

  $ chaos run short.yaml --engine sim --seed 7 --repeat 4 --count-only --jobs 1 --json 2>/dev/null | sed -E 's/"took":[0-9]+//' >one
  $ chaos run short.yaml --engine sim --seed 7 --seeds 4 --jobs 3 --json 2>/dev/null | sed -E 's/"took":[0-9]+//' | cmp - one
  $ grep -oE '"(seeds|pass)":[0-9]+' one; test $(grep -oP '"reigns":\K\d+' one) -ge 8
  "pass":4
  "seeds":4

GitHub drops a summary of more than 1 MiB, also the part that was there before. So a full one stays as it is.

  $ head -c $((2 ** 20 - 20)) /dev/zero | tr '\0' x | tee full >summary.md
  > GITHUB_STEP_SUMMARY=summary.md chaos run short.yaml --engine sim --seed 7 >/dev/null && cmp full summary.md
  ...
  [..]the summary of this step[..]
  ...

With this seed, a follower acknowledges older entries after it has installed a snapshot, and gets another one. That is no violation,
since the leader has kept its log.

  $ chaos run disk-stall --engine sim --seed 1960186755 --count-only
  ...

Every output of a failed run names a command that explains it.

  $ echo '{ name: stale, duration: 3s, workload: { reads: serializable } }' >stale.yaml
  > chaos run stale.yaml --engine sim --seed 1 --out stale --junit junit.xml --summary stale.md >terminal 2>&1
  [1]
  $ chaos check stale/history.jsonl >of-history 2>&1
  [1]
  $ for file in junit.xml stale.md stale/report.html terminal of-history; do
  >   words=$(grep -o 'chaos explain [^`<]*' $file | sed -n 1p); echo $file: $($words | sed -n '1p; /What to do/p' | sed -n 1,2p)
  > done
  junit.xml: linearizable What to do
  stale.md: linearizable What to do
  stale/report.html: linearizable What to do
  terminal: linearizable What to do
  of-history: linearizable What to do

The summary of a single run is the document of that run, and its JUnit names the store. A simulation measures no throughput.

  $ grep -c 'chaos pack stale' stale.md; grep -o -e '<testsuite name="[a-z]*"' -e '<property name="[a-z_]*"' junit.xml
  1
  <testsuite name="stale"
  <property name="store"
  <property name="started_at"

A sweep keeps its violation when its output is lost.

  $ chaos run stale.yaml --engine sim --seed 1 --seeds 1 --out sweep >/dev/full
  recorded seed 1[..]
  [..]cannot write to standard output[..]
  [1]

A panic of the suite itself, which `WHITEWATER_PANIC` plants, ends a series of runs with an error, and with no pass.

  $ WHITEWATER_PANIC=thread chaos run alone --engine sim --repeat 3 2>&1 | grep -oE '`chaos` panicked: a planted panic|PASS' | uniq
  `chaos` panicked: a planted panic
  [5]
  $ WHITEWATER_PANIC=caller chaos run alone --engine sim --seeds 3 2>&1 | grep -oE '`chaos` panicked: a planted panic|PASS' | uniq
  `chaos` panicked: a planted panic
  [5]
  $ WHITEWATER_PANIC=caller chaos hunt --engine sim 2>&1 | grep -oE '`chaos` panicked: a planted panic|PASS' | uniq
  `chaos` panicked: a planted panic
  [5]
