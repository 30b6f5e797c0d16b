Records that are altered, or judged on other terms. `unpack` makes the folder `run` of one.

  $ echo 'rm -rf run; tar -xzf "$PACKAGE/records/$1.tar.gz"' >unpack

A shorter deadline accuses a real recovery, and one beyond what a run has waited is inconclusive.

  $ bash unpack etcd/locks-and-transactions; chaos check run --recovers-within 500ms
  ...
    liveness violation  recovers_within:[..]
  ...
  [3]
  $ chaos check "$PACKAGE/records/nats/slow-rollback.tar.gz" --converges 10m
  ...
  [..]inconclusive converges
  ...
  [4]

Refusals of a lock that are made grants are a violation.

  $ sed -i 's/"type":"refused"/"type":"granted","ttl":2000000000/' run/locks.jsonl; chaos check run
  ...
    violation [..]mutual_exclusion:[..]
  ...
  [1]
  $ rm run/facts.json; chaos check run
  ...
    copied from verdict.json[..]
  ...
  [1]

No record violates these checks by itself.

  $ bash unpack etcd/locks-and-transactions; sed -i '0,/"token":/s//&99/' run/locks.jsonl; chaos check run
  ...
    violation [..]fencing_tokens:[..]
  ...
  [1]
  $ bash unpack raft/damage-repaired; sed -i 's/"unreported_damage": \[/&"n3"/' run/facts.json; chaos check run
  ...
    violation [..]damage_noticed:[..]
  ...
  [1]

A record without its scenario is no pass.

  $ bash unpack etcd/locks-and-transactions; rm run/scenario.yaml; chaos check run
  error: run: scenario.yaml is missing, so the guarantees of the store are unknown; put it back, or check history.jsonl alone
  [2]

An allowed anomaly is a violation if more is demanded, or if the store file does not allow it.

  $ chaos check "$PACKAGE/records/lists/snapshot-isolation.tar.gz" --strict
  ...
    violation [..]isolation:[..]
  ...
  [1]
  $ bash unpack etcd-http/stale-reads; sed -i '/guarantees:/,$d' run/store.yaml; chaos check run
  ...
    violation [..]linearizable:[..]
  ...
  [1]

An error that lies is a violation if the store file vouches for it.

  $ bash unpack tiny/lying-error; echo 'trust_errors: true' >>run/store.yaml; chaos check run
  ...
    violation [..]linearizable:[..]
  ...
  [1]

An interrupt keeps a missed deadline, and invents none.

  $ bash unpack shared/rare-writers; sed -i 's/"interrupted": false/"interrupted": true/' run/facts.json; chaos check run
  ...
    liveness violation  nodes_serve:[..]
  ...
  [3]
  $ bash unpack etcd/majority-down; sed -i 's/"interrupted": false/"interrupted": true/' run/facts.json; chaos check run
  [..]no violation was found[..]
  ...
  [130]

A violation beside a panic is an error.

  $ bash unpack raft/early-acknowledgement; sed -i 's/"panic": null/"panic": { "message": "lost" }/' run/facts.json; chaos check run
  ...
    this may explain[..]
  ...
  [5]
