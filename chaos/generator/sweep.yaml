# What a hunt on processes adds to the runs of runs.yaml. The head of patterns.yaml explains the choices.

# It begins with runs of this size and with these clients, until it has done each of the episodes below. One run has at most so many, and
# a later run begins with the few that were done least.
nodes: 3
per_run: 16
per_later_run: 2
auxiliary: { watches: 2, scans: 1, sessions: 1, arguments: varied, operator: true }
loads:
  - groups:
      - { mix: { get: 1 }, keys: fresh, clients: 8, rate: 20/s, timeout: 2T }
      - { at: any, mix: { put: 3, cas: 2, delete: 2, get: 2 }, keys: 8, clients: 8, rate: 60/s, timeout: 2T }
      - { at: leader, mix: { put: 1 }, keys: fresh, clients: 32, rate: 60/s, timeout: 2T }
    value_size: 32..200

# Consecutive seeds get these in turn. `deletes` is their weight in each group that overwrites keys and has none.
extras:
  - { chores: 0.25T..2T, arguments: all }
  - { chores: 0.25T..2T }
later_extras:
  - { chores: 0.25T..2T, deletes: 1, arguments: all }
  - { chores: 0.25T..10T, deletes: 1, arguments: varied }
  - { chores: 0.25T..2T, arguments: all }
  - { deletes: 1, arguments: varied }
  - {}

# The most telling first. One with the role `a` is done to the leader and to a follower. Each outlasts the timeouts of clients and locks.
episodes:
  - { name: kill, steps: [kill: { target: a, for: 5T }] }
  - { name: partition, steps: [partition: { target: a, for: 8T }] }
  - { name: stalled-disk, steps: [disk: { target: a, effect: stall, for: 8T }] }
  - { name: pause, steps: [pause: { target: a, for: 8T }] }
  - { name: power-loss, steps: [power-loss: { target: a, torn: true, for: 5T }] }
  - { name: kill-of-all, steps: [kill: { target: all, for: 2T }] }
  - { name: power-loss-of-all, steps: [power-loss: { target: all, torn: true, for: 2T }] }
  # A failed write to the log may end a node before any other file is written. So this is done to each kind of file that the hunt has seen.
  - { name: no-room, steps: [disk: { target: all, effect: full, operations: [write], files: each, count: 1, for: 5T }] }
  - { name: full-disk, steps: [disk: { target: a, effect: full, for: 5T }] }
  - { name: stop, steps: [stop: { target: a, for: 5T }] }
  - { name: deafness, steps: [partition: { target: a, shape: deaf, for: 5T }] }
  - { name: one-way-partition, steps: [partition: { target: a, shape: one-way, for: 5T }] }
  # Stores send a snapshot to a node that lags by some number of writes. The times suffice for those at the rate of the load, whatever T is.
  - name: absence-of-1000-writes
    load: { writes: 5 }
    steps: [partition|kill: { target: follower, until: follower_lag > 1000, for: 6s }]
  - name: absence-of-10000-writes
    load: { writes: 10 }
    steps: [partition: { target: follower, until: follower_lag > 10000, for: 20s }]
  - { name: removal, steps: [remove: { target: a, for: 5T }] }
  - { name: slow-disk, steps: [disk: { target: a, effect: slow, delay: 0.1T..1T, for: 5T }] }
  - { name: latency, steps: [latency: { target: a, delay: 0.2T..1.5T, for: 5T }] }
  - { name: clock-jump, steps: [clock: { target: a, jump: 10000ms..60000ms|-10000ms..-60000ms, for: 5T }] }
  - { name: clock-drift, steps: [clock: { target: a, drift: 50%..150%|-30%..-80%, for: 5T }] }
  - { name: failed-write, steps: [disk: { target: a, effect: io-error, operations: [write], for: 5T }] }
  - { name: short-write, steps: [disk: { target: a, effect: short-write, for: 5T }] }
  - { name: lost-clients, steps: [partition: { target: a, shape: clients-only, for: 5T }] }
  - { name: reset, steps: [reset: { target: a, for: 5T }] }
  - { name: bandwidth, steps: [bandwidth: { target: a, rate: 10KB/s..100KB/s, for: 5T }] }
  - { name: limit-data, steps: [limit-data: { target: a, bytes: 60..20000, for: 5T }] }
  - { name: slice, steps: [slice: { target: a, size: 20..500, pause: 0.001T..0.01T, for: 5T }] }
  - { name: slow-close, steps: [slow-close: { target: a, delay: 0.2T..2T, for: 5T }] }
  - { name: move, steps: [move: { target: a, for: 5T }] }
  - { name: snapshot, steps: [snapshot: { target: a }] }
  - { name: transfer-to-follower, steps: [transfer: { target: follower }] }
  - { name: new-member, steps: [membership: { for: 5T }] }
  # Unless the store has to survive these, they come last.
  - { name: bit-flip, steps: [disk: { target: d, effect: bit-flip, for: 1T }] }
  - { name: misdirected-write, steps: [disk: { target: d, effect: misdirected-write, for: 1T }] }
  - { name: failed-sync, steps: [disk: { target: d, effect: io-error, for: 5T }] }
