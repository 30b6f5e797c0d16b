# A deposed leader waits only for the last index of its own log, which its successor overwrites.
name: khepri-consistency
about: Reads that favor consistency are stale at a leader that was cut off.

cluster: { target: khepri.yaml, with: { reads: consistency } }

workload:
  groups:
    - { at: each-node, mix: { get: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: each-node, mix: { put: 3, cas: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: leader, mix: { put: 1 }, keys: fresh, clients: 4, rate: 20/s }

duration: 10s

faults:
  - partition: { shape: isolate, target: leader, at: 2s, for: 5s }
