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

# Time enough for seven nodes.
duration: 100s

faults:
  - rolling-restart: { release: new, at: 4s, for: 1s, between: 6s }
  - rolling-restart: { release: old, at: 53s, for: 1s, between: 6s }
  # One of these follows each restart.
  - kill: { target: leader, at: 7s, for: 2s, every: 21s, times: 5 }
  - partition: { target: leader, at: 14s, for: 3s, every: 21s, times: 4 }
  - pause: { target: leader, at: 21s, for: 3s, every: 21s, times: 4 }
