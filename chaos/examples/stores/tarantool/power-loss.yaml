# With `wal_mode = 'fsync'`, Tarantool 2.6.0 creates its log files with `O_SYNC`. A graceful stop leaves an empty one, which the next start
# opens without that flag, as `strace` shows. After a kill instead of the stop, nothing is lost.
#
# Debian 12 and 13 ship this version. It is old, and this says nothing about current ones. We know of no report;
# https://github.com/tarantool/tarantool/issues/2678 is about version 1.7, in which the mode had no effect at all.
name: tarantool-reopened-log
about: After a restart, a power loss takes acknowledged writes, although `wal_mode` is `fsync`.

cluster: { nodes: 1, target: tarantool.yaml, with: { masters: one, wal_mode: fsync } }

workload: { mix: { put: 1 }, fresh_keys: 50%, rate: 100/s }

duration: 7s

faults:
  - stop: { target: n1, at: 1s, for: 200ms }
  - power-loss: { target: n1, at: 4s, for: 200ms }
