# What the generator makes its free episodes of. The head of patterns.yaml explains the choices.

# An episode keeps the roles that its steps name.
roles:
  one-of:
    - { old: leader, a: half, b: half }
    - { old: leader, a: follower, b: follower }

length: 1|2|2|2|3|3|3|4|4|5

# How a step begins, unless it is the first. `earlier` is one of the steps before it.
starts:
  - { weight: 3, with: earlier }
  - { weight: 2, with: earlier, offset: 0.01T..1.5T }
  - { weight: 3, during: earlier }
  - { weight: 5, after: earlier }
  - { weight: 2, after: earlier, offset: 0.01T..1T }
  - { weight: 2, with: earlier, on: election, within: 3T, offset: -|-|0.01T..0.3T }
  - { weight: 1, with: earlier|earlier, offset: 0.05T..1T, on: acknowledgement, within: 2T }
  - { weight: 1, after: earlier, on: acknowledgement|restart, within: 2T }
  - { weight: 1, with: earlier, on: snapshot|membership, within: 2T }

# Every run has these.
common:
  - weight: 3
    partition: { target: &one old|old|old|a|a|b|leader|successor, mode: drop|drop|jam|refuse, for: &long 0.4T..3T, until: -|-|-|-|election, hold: -|true }
  # Messages in flight widen every race.
  - { weight: 2, latency: { target: old|old|a|all, delay: 0.15T..1.2T, jitter: -|0.1T, for: 1.5T..4T } }
  - weight: 2
    kill: { target: &any old|old|old|a|a|b|b|leader|successor|source|majority|all, for: &short 0.03T..3T, hold: -|-|true }

# A run has some of these.
faults:
  - { weight: 3, power-loss: { target: *any, torn: true|false, for: *short } }
  - { weight: 2, stop: { target: *any, for: *short } }
  - { weight: 2, pause: { target: *one, for: 0.3T..3T, hold: -|true } }
  - { weight: 2, partition: { target: *one, shape: deaf|one-way, mode: drop|jam, for: *long, hold: -|true|true } }
  - weight: 2
    partition:
      between: { one-of: [[old, a], [a, old], [old, b], [a, b], [successor, old], [successor, rest]] }
      shape: -|one-way
      mode: drop|jam|refuse
      for: *long
      hold: -|true
  - one-of:
      - partition: { shape: bridge|chain|ring, mode: drop|jam|refuse, for: *long, hold: -|true }
      - partition: { shape: split, target: minority, mode: drop|jam|refuse, for: *long, hold: -|true }
  - partition: { shape: clients-only, target: old|all, mode: drop|jam|refuse, for: 0.3T..2T }
  - weight: 3
    one-of:
      - disk: { target: *any, effect: slow, delay: 0.03T..1T, for: *long }
      - disk: { target: *any, effect: stall, for: *long, hold: -|true }
  - disk: { target: *any, effect: full|full|io-error, for: *long, hold: -|true }
  - { weight: 2, disk: { target: d, effect: bit-flip|misdirected-write, for: 0.1T..1T } }
  - { weight: 2, snapshot: { target: old|leader|leader|a|all } }
  - { weight: 2, transfer: { target: old|a|a|b|most-behind } }
  - { weight: 2, membership: { for: *long } }
  - { weight: 4, remove: { target: old|a|a|b, via: -|-|old, for: *long } }
  - move: { target: *one, for: *short }
  - one-of:
      - clock: { target: *any, jump: 200ms..60000ms|-200ms..-60000ms, for: *long }
      - clock: { target: *any, drift: 10%..150%|-10%..-80%, for: *long }
  - { weight: 2, latency: { target: *any, links: peers|peers|peers|all, delay: 0.05T..1.5T, jitter: -|0.04T, for: 2T..4T } }
  - weight: 2
    one-of:
      - reset: { target: *any, links: peers|peers|all, for: 0.05T..2T }
      - limit-data: { target: *any, links: peers|peers|all, bytes: 60..20000, for: *long }
      - bandwidth: { target: *one, rate: 10KB/s..500KB/s, for: *long }
      - slow-close: { target: *one, delay: 0.2T..2T, for: 2T..4T }
      - slice: { target: *one, size: 20..500, pause: 0.001T..0.01T, for: *long }
  - one-of:
      - disk: { target: *any, effect: short-write, count: -|1|5, for: *long }
      - disk: { target: *one, effect: io-error|full, operations: [write], count: -|1, for: *long }
      - disk: { target: d, effect: io-error, count: 1, evict: true|false, for: *long }
  # So long that windows are full, and retries rare.
  - { weight: 2, partition|pause|kill: { target: a|a|old, for: 4T..14T } }
  # Each message has another delay, of about an election, so that answers to one election arrive during the next.
  - { weight: 2, latency: { target: all, delay: 1.3T..1.6T, jitter: 1.25T, for: 6T..8T } }
  # Within what a lease allows.
  - { clock: { target: *any, drift: 5%..9%|-5%..-9%, for: 2T..5T } }

# A follow-up inherits a node from the episode before, and begins at once, before that node has recovered.
follow_up:
  node: previous.target|previous.target|previous.target|previous.a|previous.a|previous.old|previous.d|previous.successor
  # In per cent: the node only takes the role of a follower in the episode that was drawn anyway.
  in_place: 25
  # Otherwise it is `a`. It is first hit again so many times, by one of `again` or by a fault of the run.
  roles: { old: leader, a: follower, b: half, c: leading-half }
  length: 0|0|0|1|1|1|2
  again:
    - { weight: 3, kill|power-loss|power-loss: { target: a, offset: -|-|0.01T..0.7T, for: 0.03T..0.5T } }
    - { weight: 3, transfer: { target: a, offset: 0.05T..1.5T } }
    - snapshot: { target: a, offset: -|0.05T..1T }
  # Then as many other nodes go as the cluster can spare, with or without the leader, so that the majority needs `a`.
  starts:
    - { weight: 3, after: earlier }
    - { weight: 2, after: earlier, offset: 0.01T..1T }
    - { weight: 1, with: earlier, offset: 0.01T..0.5T }
  needed:
    - { weight: 3, partition: { target: b|c|c, mode: drop|drop|refuse, offset: -|-|0.01T..1T, for: 0.3T..1T, hold: true } }
    - { weight: 3, kill|kill|power-loss: { target: b|c|c, offset: -|-|0.01T..1T, for: 0.3T..1T, hold: true } }
    - pause: { target: b|c|c, offset: -|-|0.01T..1T, for: 0.5T..2T, hold: true }
