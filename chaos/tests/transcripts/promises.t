A folder is checked for what its store promises, and for what its scenario asks. In this history, a read misses an acknowledged write.

  $ printf '{"process":0,"type":"%s","f":"%s","key":"k","value":%s,"time":%s}\n' \
  >   invoke write '"1"' 1  ok write '"1"' 2  invoke read null 3  ok read null 4 >history.jsonl; chaos check .
  VIOLATION[..]
  ...
  [1]

As version 0.1.0 wrote it: with every default, and with a setting that is refused now.

  $ echo '{ name: a, duration: 5s, cluster: { target: zookeeper, with: { synk: quorum } }, checks: { linearizable: true } }' >scenario.yaml
  > chaos check . 2>/dev/null
  ALLOWED ANOMALY  1 of 1 read returned a stale value
  ...
  $ chaos check . --strict
  ...
  [1]
  $ echo '{ name: a, duration: 5s, checks: { linearizable: false, lost_writes: allow } }' >scenario.yaml; chaos check . --strict
  ...
  [1]

The record does not show whether a failover excuses the loss.

  $ echo '{ name: a, duration: 5s, cluster: { target: redis } }' >scenario.yaml; chaos check .
  ...
  [4]

With a timeline, the final reads are known.

  $ echo '{"phases": [], "faults": [], "samples": [], "final_reads_from": 3}' >timeline.json
  > cat >with <<'END'
  > echo "{ name: test, duration: 5s, checks: { $1 } }" >scenario.yaml
  > chaos check . "${@:2}" | grep -oE '^ +violation +(linearizable|lost_writes)' | tr -s ' ' | cut -c 2-; exit $PIPESTATUS
  > END
  $ bash with 'linearizable: true' 2>/dev/null
  violation linearizable
  violation lost_writes
  [1]
  $ bash with 'linearizable: false' 2>/dev/null
  violation lost_writes
  [1]
  $ bash with 'lost_writes: allow' 2>/dev/null
  violation linearizable
  [1]
  $ bash with 'linearizable: false, lost_writes: allow' 2>/dev/null
  [4]
  $ bash with 'linearizable: false, lost_writes: allow' --final-reads-from 3ns 2>/dev/null
  violation lost_writes
  [1]
  $ echo 'name: [' >scenario.yaml; chaos check .
  note: the scenario of this run cannot be read[..]
  ...
  [1]
