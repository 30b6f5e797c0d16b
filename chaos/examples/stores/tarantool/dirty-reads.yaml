# The write to the log is held, so the new value is only in memory when the power fails. With `--with reads=log`, the run passes.
name: tarantool-dirty-reads
about: Tarantool returns a value before its log has it, and the earlier value after a power loss.

cluster: { nodes: 1, target: tarantool.yaml, with: { masters: one, wal_mode: fsync } }

workload:
  groups:
    - { mix: { put: 1 }, keys: 8, clients: 4, rate: 30/s }
    - { mix: { get: 1 }, keys: 8, clients: 32, rate: 200/s }

duration: 30s
failover_time: 1s

episodes:
  - name: cut
    times: 4
    steps:
      - disk: { id: stall, target: all, effect: stall, for: 1s }
      - power-loss: { target: all, with: stall, offset: 400ms, for: 200ms }
