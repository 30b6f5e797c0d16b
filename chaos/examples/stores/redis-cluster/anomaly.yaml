# A primary that is cut off takes writes until the node timeout. Its replica is promoted without them.
name: redis-cluster-failover
about: A failover in one shard of Redis Cluster loses acknowledged writes.

cluster: { target: redis-cluster.yaml }

workload:
  groups:
    - { at: leader, mix: { put: 1 }, keys: fresh, clients: 8, rate: 100/s }

duration: 10s

faults:
  - partition: { shape: isolate, target: leader, at: 2s, for: 5s }
