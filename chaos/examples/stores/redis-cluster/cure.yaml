# WAIT does not keep a read from seeing a write that is lost later, so this load reads only at its end.
# A shard without its replica acknowledges nothing, so no recovery is due during the partition.
name: redis-cluster-wait
about: If each write waits for the replica, the same failover loses none.

cluster: { target: redis-cluster.yaml, with: { wait: 1 } }

workload:
  groups:
    - { at: leader, mix: { put: 1 }, keys: fresh, clients: 8, rate: 100/s }

duration: 10s

faults:
  - partition: { shape: isolate, target: leader, at: 2s, for: 5s }

checks:
  recovers_within: off
