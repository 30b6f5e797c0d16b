# For any store that `chaos` starts: `chaos run crash-states --target etcd`. With `--nodes 3`, each node only has to start again.
name: crash-states
about: Start one node on each state that a power cut could leave of its disk. It has to have every acknowledged write.

cluster: { target: etcd, nodes: 1 }

workload: { mix: { put: 4, get: 1 }, fresh_keys: 80%, rate: 100/s }

duration: 15s

# A recovery has crash points of its own.
faults:
  - kill: { target: n1, at: 5s, for: 100ms }

crash_states: { for: 1m }

checks:
  recovers_within: 30s
