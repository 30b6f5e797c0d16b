# What the generator of episodes draws once for a run. The head of patterns.yaml explains the choices.

sizes: [3, 3, 3, 3, 3, 3, 3, 3, 3, 5, 5, 5, 5, 4, 4, 2, 2, 1, 7, 7]

# How many patterns a run has, and how many of the faults in steps.yaml.
patterns: 10
faults: 6

# Every ninth episode is one of these. In a rotation, each node in turn is needed, has to catch up and votes.
every: 9
regular:
  - name: rotation
    roles: { old: leader, a: half, b: half }
    steps:
      - partition|partition|kill: { id: first, target: a, for: 0.3T, hold: true }
      - partition: { id: second, target: b, mode: drop|refuse, after: first, for: 0.3T, hold: true }
      - partition: { id: third, target: old, mode: drop|refuse, after: second, for: 0.3T, hold: true }
      - partition|partition|kill: { target: a|b|leader, after: third, for: 0.3T, hold: true }
  # Only in the runs that restore a node. The restart lets every peer meet a later incarnation than the copy knows.
  - name: restored
    steps:
      - backup-restore: { id: back, target: d, for: 6T..9T }
      - kill: { target: d, with: back, offset: 0.5T..1.5T, for: 0.1T..0.5T }
      - one-of: [~, snapshot: { target: d|all, during: back }]
      - one-of: [~, transfer: { target: d, after: back, offset: 0.1T..2T }]

# In per cent of the episodes: those that are free, patterns with a further free step, and those that do not wait for the cluster.
free: 40
extended: 25
hurried: 15
# The patterns whose roles are permuted, the episodes with one of the shapes, and those that follow up on the one before (steps.yaml).
permuted: 25
shaped: 25
followed: 35

# Each load has readers at each node, and keys that are written once.
loads:
  # Few keys, so that every stale read meets a newer write.
  - weight: 3
    groups:
      - &readers { mix: { get: 1 }, keys: fresh, clients: 12, rate: 25/s..50/s, timeout: 2T }
      - &impatient { mix: { get: 1 }, keys: hot, clients: 4, rate: 10/s..25/s, timeout: 0.6T }
      - { mix: { put: 2, cas: 1 }, keys: hot, clients: 8, rate: 30/s..80/s, timeout: 2T }
      - &writers { at: leader, mix: { put: 3, cas: 1 }, keys: fresh, clients: 32, rate: 50/s..120/s, timeout: 2T..4T, retries: -|0 }
    value_size: 32..200
  # Many writers at each node, so that a deposed leader has a long log.
  - weight: 2
    groups:
      - *readers
      - { mix: { put: 4, cas: 1 }, keys: fresh, clients: 64, rate: 80/s..160/s, timeout: 1T..3T }
      - { at: leader, mix: { put: 2, cas: 2, get: 1 }, keys: hot, clients: 4, rate: 20/s..50/s, timeout: 2T }
    value_size: 32..200
  # All operations on keys that come and go.
  - weight: 2
    groups:
      - { mix: { get: 1 }, keys: fresh, clients: 8, rate: 15/s..30/s, timeout: 2T }
      - { mix: { get: 1 }, keys: 40, clients: 4, rate: 15/s..30/s, timeout: 2T }
      - { at: leader|any, mix: { put: 3, cas: 4, delete: 2, get: 1 }, keys: 40, clients: 16, rate: 50/s..120/s, timeout: 2T..4T }
      - { mix: { put: 1 }, keys: fresh, clients: 16, rate: 30/s..60/s, timeout: 2T }
    value_size: 32..1000
  # Few operations, so that logs are often equal and a node is often idle; with large values.
  - groups:
      - { mix: { get: 1 }, keys: fresh, clients: 4, rate: 4/s..10/s, timeout: 2T }
      - { mix: { put: 1 }, keys: fresh, clients: 8, rate: 4/s..10/s, timeout: 2T }
      - { at: leader, mix: { put: 2, cas: 1, get: 2 }, keys: hot, clients: 4, rate: 3/s..10/s, timeout: 2T }
    value_size: 100..8000
  # Clients that give up before most answers, and clients that outwait most faults.
  - weight: 2
    groups:
      - *readers
      - { at: any, mix: { put: 2, cas: 1, get: 1 }, keys: fresh, clients: 8, rate: 20/s..50/s, timeout: 0.02T..0.3T }
      - { mix: { put: 2, cas: 1, get: 3 }, keys: 8, clients: 8, rate: 10/s..30/s, timeout: 4T..10T }
      - *writers
    value_size: 32..1000
  # Few operations on long keys. A size is lowered to the store's `key_size_max`.
  - groups:
      - { mix: { get: 1 }, keys: fresh, clients: 4, rate: 4/s..10/s, timeout: 2T }
      - { mix: { put: 1 }, keys: fresh, clients: 8, rate: 4/s..10/s, timeout: 2T }
      - { at: leader, mix: { put: 3, cas: 2, delete: 1, get: 2 }, keys: 8, clients: 4, rate: 10/s..20/s, timeout: 2T }
    value_size: 32..200
    key_size: 4096|200..4000

# Other shapes of the load, for the `load` of an episode. A size is lowered to the store's `value_size_max`.
shapes:
  # Only reads, for long enough that a node which needs a write to go on misses its deadline.
  - { weight: 2, writes: 0, before: 0.5T..30T, after: -|0.5T..4T }
  - { weight: 2, writes: 0, before: -|0.05T..1T, after: 2T..30T }
  - { writes: 0, reads: 0, before: 2T..30T }
  - { writes: { one-of: [0.01, 0.03, 0.1] }, before: 0.5T..4T, after: -|1T..4T }
  - { weight: 2, writes: 2..6, reads: -|-|2..4, before: -|0.2T..1T }
  - { reads: 3..8, before: -|0.2T..1T }
  - { weight: 3, value_size: 1048576|10000..1000000, values: 1|1|2|3, before: -|0.02T..1T }

# Clients beside the load, where the store has them.
auxiliary:
  { watches: 0|1|1|2, scans: 0|1|1, sessions: 0|1|1|2|2, arguments: fixed|varied|varied|varied, operator: true|true|false, vary_nodes: true }

# Their delays add up to less than T/4, so that the cluster still has to make progress.
backgrounds:
  - { weight: 2, steps: [] }
  - weight: 2
    steps:
      - &links { latency: { target: all, delay: 0.02T..0.08T, jitter: 0.015T } }
  - steps:
      - &disks { disk: { target: all|all|random, effect: slow, delay: 0.01T..0.06T } }
  - steps: [*links, *disks]
