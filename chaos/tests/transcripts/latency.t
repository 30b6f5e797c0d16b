Limits on latency among the checks of a scenario. `simulate` runs one from its limits, its workload and its faults, and asserts that the
record gives the verdict again.

  $ cat >simulate <<'END'
  > echo "{ name: a, duration: 8s, checks: { recovers_within: 3s, latency: { $1 } }, workload: { $2 }, faults: [$3] }" >a.yaml
  > rm -rf run copy; chaos run a.yaml --engine sim --seed 1 --verbose --out run 2>/dev/null; code=$?
  > cp -r run copy; rm copy/verdict.json
  > cmp <(chaos check copy --json 2>/dev/null | tr -d ' \n') <(tr -d ' \n' <run/verdict.json) || exit 99
  > exit $code
  > END
  > echo 'latency: { target: all, delay: 40ms, at: 2s, for: 3s }' >slow-links

Slow links break a limit that every kind of load meets without them.

  $ bash simulate 'p90: 70ms' 'rate: 100/s, clients: 32' | grep -oE '^PASS|pass +latency'
  PASS
  pass  latency
  $ bash simulate 'p50: 70ms, p90: 70ms' 'rate: 100/s, clients: 32' "$(<slow-links)" | grep -oE 'latency: p90 is|p50 is' | uniq
  latency: p90 is
  [3]
  $ chaos replay run --out again
  ...
  [..](latency); reproduced
  [3]
  $ bash simulate 'p90: 70ms' 'groups: [{ at: leader, mix: { put: 1, get: 1 }, clients: 32 }]' | grep -oE '^PASS|pass +latency'
  PASS
  pass  latency
  $ bash simulate 'p50: 70ms, p90: 70ms' 'groups: [{ at: leader, mix: { put: 1, get: 1 }, clients: 32 }]' "$(<slow-links)" |
  >   grep -oE 'latency: p90 is|p50 is' | uniq
  latency: p90 is
  [3]
  $ chaos replay run --out groups-again
  ...
  [..](latency); reproduced
  [3]

The wait for a free client counts. One client needs less than 200 ms for each operation, but cannot keep up.

  $ bash simulate 'p90: 500ms' 'rate: 30/s, clients: 1' "$(<slow-links)"
  ...
    liveness violation  latency:[..]
  ...
  [3]

A percentile of too few operations is no pass.

  $ bash simulate 'p99.9: 1s' 'rate: 50/s'
  ...
  [..]p99.9 needs 10,000 operations[..]
  ...
  [4]
