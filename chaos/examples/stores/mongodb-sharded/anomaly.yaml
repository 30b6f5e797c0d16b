# Each kind of node meets a fault. The routers send reads to secondaries, which lag.
name: mongodb-sharded-secondary-reads
about: With the read preference `secondary`, a sharded MongoDB returns stale values.

cluster: { target: mongodb-sharded.yaml, with: { read: secondary } }

workload: { mix: { put: 45, get: 45, cas: 10 }, keys: 8, fresh_keys: 30%, clients: 16, rate: 40/s }

duration: 36s

faults:
  - kill: { target: random, of: router, at: 3s, for: 3s }
  - latency: { target: random, of: shard, links: peers, delay: 300ms, at: 10s, for: 4s }
  - kill: { target: random, of: shard, at: 17s, for: 5s }
  - kill: { target: all, of: config, at: 26s, for: 3s }
