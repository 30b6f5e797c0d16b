# Patroni 3 schedules its loop by the wall clock, so it sleeps for as long as that clock is set back. Meanwhile it neither renews its lock
# nor demotes its server, and another one is promoted beside it: https://github.com/patroni/patroni/issues/3560.
# It is mended upstream: https://github.com/patroni/patroni/pull/3612.
name: postgres-clock-jump
about: The clock of the primary is set back by a minute, and then its node is cut off.

cluster: { target: postgres, with: { dcs: etcd, synchronous_mode: true, synchronous_mode_strict: true } }

workload:
  groups:
    - { at: each-node, mix: { put: 1 }, keys: 4, clients: 2, rate: 10/s }
    - { at: each-node, mix: { get: 1 }, keys: 4, clients: 2, rate: 10/s }

duration: 90s

episodes:
  - name: jump-and-cut
    roles: { old: leader }
    steps:
      - clock: { id: jump, target: old, jump: -60s, for: 30s }
      - partition: { target: old, with: jump, offset: 3s, for: 27s }
