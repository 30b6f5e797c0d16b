# Before each read, its node applies a write, which a deposed leader cannot commit.
name: khepri-read-barrier
about: With a write before each read, the same partition shows no stale read.

cluster: { target: khepri.yaml, with: { reads: barrier } }

workload:
  groups:
    - { at: each-node, mix: { get: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: each-node, mix: { put: 3, cas: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: leader, mix: { put: 1 }, keys: fresh, clients: 4, rate: 20/s }

duration: 10s

faults:
  - partition: { shape: isolate, target: leader, at: 2s, for: 5s }
