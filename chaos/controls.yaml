# The table of `chaos controls`: each store in its safest settings. Every built-in scenario that it admits has to give exit code 0, unless
# it is refused here, or shows a bug that docs/findings.md describes. docs/controls.md has the notation.
format: 2
stores:
  - target: raft

  - target: etcd
    refuse:
      - &forgets
        scenarios: [old-backup]
        reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
    known_bugs:
      - finding: etcd-old-reads
        scenarios: [episodes]
        versions: 3.4.23
        explains: &stale-reads [forbidden(stale-reads), index_order=violation, linearizable=violation, online=violation]

  - target: redis
    with: { wait: 1, appendonly: yes, appendfsync: always }
    refuse:
      - &no-checksums
        scenarios: [bit-flip]
        reason: Its append-only file has no checksums, so it cannot notice a damaged value.

  - target: valkey
    with: { wait: 1, appendonly: yes, appendfsync: always }
    refuse: [*no-checksums]

  - target: nats
    with: { sync_interval: always }
    versions: 2.10..
    refuse: [*forgets]
    known_bugs:
      - finding: nats-slow-rollback
        scenarios: [leader-isolated, leader-kill, three-sites]
        versions: 2.15.3
        explains: [catches_up=liveness, converges=liveness, nodes_serve=liveness, recovers_within=liveness, serves_clients=liveness]
      - finding: nats-stalled-leader
        scenarios: [leader-kill, three-sites]
        versions: 2.15.3
        explains: [forbidden(failed-writes-applied), index_order=violation, linearizable=violation, online=violation]

  - target: zookeeper
    with: { sync: quorum }
    refuse: [*forgets]
    known_bugs:
      - finding: zookeeper-interrupted-sync
        scenarios: [waves-of-crashes]
        versions: 3.8.0
        explains: *stale-reads
      - finding: zookeeper-full-disk
        scenarios: [disk-full]
        versions: 3.8.0
        explains: [catches_up=liveness, converges=liveness, serves_again=liveness]

  - target: galera
    with: { wsrep_sync_wait: 1, innodb_snapshot_isolation: ON }
    versions: 10.11.8..
    refuse: [*forgets]

  - target: postgres
    with: { dcs: etcd, synchronous_mode: true, synchronous_mode_strict: true }
    refuse:
      - *forgets
      - scenarios: [handover-and-crash, old-messages]
        reason: These transfer the leadership to any node, and in synchronous mode Patroni switches over only to the synchronous standby.
      - scenarios: [two-of-five]
        reason: With one synchronous standby, Patroni tolerates the loss of one node, whatever the size of the cluster.
    known_bugs:
      - finding: postgres-clock-jump
        scenarios: [clock-jump]
        explains: [catches_up=liveness, converges=liveness, serves_again=liveness]

  - target: examples/stores/consul/consul.yaml
    with: { reads: consistent }
    refuse: [*forgets]

  - target: examples/stores/dqlite/dqlite.yaml
    refuse:
      - *forgets
      - scenarios: [disk-errors, disk-full]
        reason: It writes its log with Linux AIO, which the tracer cannot fail as a disk would.
      - scenarios: [bit-flip, misdirected-write]
        reason: &fails-later It makes no promise about damaged files. A node may start on them and fail later, when they cannot be restored.
    known_bugs:
      - finding: dqlite-demo-start
        scenarios: [deposed-leaders]
        explains: [no_crashes=liveness, nodes_serve=liveness, serves_again=liveness]

  - target: examples/stores/etcd-http/etcd-http.yaml
    with: { serializable: false }
    refuse:
      - *forgets
      - &misdirected { scenarios: [misdirected-write], reason: *fails-later }

  - target: examples/stores/maelstrom/maelstrom.yaml

  - target: examples/stores/khepri/khepri.yaml
    with: { reads: barrier }
    refuse: [*forgets]
    known_bugs:
      - finding: khepri-deaf-leader
        scenarios: [deaf-leader]
        explains: [recovers_within=liveness, serves_clients=liveness]
      - finding: khepri-ignored-snapshot
        scenarios: [deposed-leaders]
        versions: 0.17.5
        explains: [nodes_serve=liveness]

  # Without `wait`, since a shard with one replica could then lose no node.
  - target: examples/stores/redis-cluster/redis-cluster.yaml
    refuse:
      - *no-checksums
      - scenarios: [old-backup]
        reason: Its nodes report no index, so nothing shows what a restore has taken.

  - target: examples/stores/mongodb/mongodb.yaml
    with: { w: majority, read: linearizable }
    refuse: [*forgets]

  - target: examples/stores/mongodb-sharded/mongodb-sharded.yaml
    refuse: [*forgets]

  - target: examples/stores/pysyncobj/pysyncobj.yaml
    with: { reads: log }
    refuse:
      - *forgets
      - scenarios: [disk-errors, disk-stall, slow-disk]
        reason: These faults hit syncs, and the store makes none.
      - scenarios: [power-loss-torn]
        reason: It makes no promise about a power loss, and a node does not start on a torn journal.
      - *misdirected

  - target: examples/stores/tarantool/tarantool.yaml
    with: { masters: one, wal_mode: fsync, reads: log }
    refuse:
      - *forgets
      - scenarios: [disk-full]
        reason: A master with a full disk sends its replicas nothing to write, so the fault on all nodes cannot take effect on them.
    known_bugs:
      - finding: tarantool-unsynced-log
        scenarios: [episodes]
        versions: 2.6.0
        explains: [forbidden(lost-writes), forbidden(stale-reads), linearizable=violation, lost_writes=violation, online=violation]
