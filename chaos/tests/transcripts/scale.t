`--duration`, `--nodes` and `--rate`. The record of a run has its scale, and repeats it.

  $ echo '{ name: a, duration: 1m, checks: { min_acknowledged: 20000 } }' >a.yaml
  > chaos run a.yaml --engine sim --seed 1 --duration 4s --nodes 5 --rate 150/s --out run
  ...
  [..]--duration 4s --nodes 5 --rate 150/s
  ...
  $ grep -E '^(duration|  nodes|  rate):' run/scenario.yaml; grep -oE '"id": "n[0-9]"' run/manifest.json | wc -l
    nodes: 5
    rate: 150/s
  duration: 4s
  5
  $ eval "chaos $(tr -d ' \n' <run/manifest.json | grep -o '"command":\["chaos"[^]]*' | cut -d , -f 2- | tr , ' ') --out repeated" >/dev/null 2>&1 &&
  >   cmp {run,repeated}/history.jsonl
  $ chaos replay run --out replayed >/dev/null 2>&1 && cmp {run,replayed}/history.jsonl

Drawn episodes and sweeps take the flags: between 10 and 110 operations are acknowledged in a second.

  $ chaos run episodes --engine sim --seed 1 --seeds 2 --json --duration 8s --nodes 3 --rate 100 >tally 2>/dev/null
  $ field() { grep -oP "\"$1\":\K\d+" tally; }; ((rate = $(field acknowledged) * 10 ** 9 / $(field simulated), rate >= 10 && rate < 110))

A scenario that does not fit is refused by name, and skipped in a directory.

  $ mkdir all; echo '{ name: late, duration: 30s, faults: [kill: { target: n1, at: 9s, for: 1s }] }' >all/late.yaml
  > chaos validate all/late.yaml --duration 4s --nodes 5 --rate 150/s
  ...
    = this follows from `--duration 4s`; change it, or leave it out
  [2]
  $ chaos validate all --duration 4s --nodes 5 --rate 150/s
  ...
  error: no scenario is left to run; the notes above say why
  [2]
  $ echo '{ name: fits, duration: 30s }' >all/fits.yaml; chaos validate all --duration 4s --nodes 5 --rate 150/s
  skipped: all/late.yaml: with --duration 4s --nodes 5 --rate 150/s, the fault ends at 10s, but the run lasts 4s
  fits: 4 s on 5 nodes of raft that the run starts
  ...
  $ echo '{ name: Wrong, duration: 30s }' >all/wrong.yaml; chaos validate all --duration 4s --nodes 5 --rate 150/s
  ...
  error[scenario]: `Wrong` is not a valid scenario name
  ...
  [2]
