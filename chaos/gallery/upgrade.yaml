# The nodes are upgraded one after the other, and then rolled back. Each mix of the two releases meets a fault.
# `--upgrade-to DIR` names the programs of the new release, and `--upgrade-with NAME=VALUE` its settings.
name: upgrade
about: Upgrade every node in turn and roll it back, under load and faults. Needs --upgrade-to or --upgrade-with.

cluster: { nodes: 3 }

workload:
  mix: { put: 45, get: 45, cas: 10 }
  keys: 16
  fresh_keys: 50%
  clients: 8
  rate: 200/s

duration: 64s

faults:
  - rolling-restart: { release: new, at: 4s, for: 1s, between: 8s }
  # With one, two and three nodes of the new release.
  - kill: { target: leader, at: 8s, for: 2s }
  - partition: { target: leader, at: 16s, for: 3s }
  - kill: { target: leader, at: 26s, for: 2s }
  - rolling-restart: { release: old, at: 32s, for: 1s, between: 8s }
  # With two, one and none.
  - partition: { target: leader, at: 35s, for: 3s }
  - kill: { target: leader, at: 45s, for: 2s }
  - pause: { target: leader, at: 54s, for: 3s }
