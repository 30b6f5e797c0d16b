# For any store with locks: `chaos run locks --target etcd`. It is one of the controls.
name: locks
about: Clients compete for locks, while the leader is killed, and then cut off.

cluster: { target: etcd }

workload: { mix: { put: 1, get: 1 }, fresh_keys: 50%, rate: 100/s, locks: {} }

duration: 120s

episodes:
  - name: kill
    steps:
      - kill: { target: leader, for: 1.5T }
  - name: partition
    steps:
      - partition: { shape: isolate, mode: drop, target: leader, for: 1.5T }
