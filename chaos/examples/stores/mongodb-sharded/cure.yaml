# The faults of anomaly.yaml. The routers send linearizable reads to the primary.
name: mongodb-sharded-primary-reads
about: With reads at the primary, a sharded MongoDB is linearizable while each kind of node fails.

cluster: { target: mongodb-sharded.yaml, with: { read: primary } }

workload: { mix: { put: 45, get: 45, cas: 10 }, keys: 8, fresh_keys: 30%, clients: 16, rate: 40/s }

duration: 36s

faults:
  - kill: { target: random, of: router, at: 3s, for: 3s }
  - latency: { target: random, of: shard, links: peers, delay: 300ms, at: 10s, for: 4s }
  - kill: { target: random, of: shard, at: 17s, for: 5s }
  - kill: { target: all, of: config, at: 26s, for: 3s }
