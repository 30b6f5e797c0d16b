# By default, a node answers reads from its own data, even while it is cut off.
name: khepri-local-reads
about: The default reads of Khepri are stale.

cluster: { target: khepri.yaml, with: { reads: low_latency } }

workload:
  groups:
    - { at: each-node, mix: { get: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: each-node, mix: { put: 3, cas: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: leader, mix: { put: 1 }, keys: fresh, clients: 4, rate: 20/s }

duration: 10s

faults:
  - partition: { shape: isolate, target: leader, at: 2s, for: 5s }
