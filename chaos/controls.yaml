# The table of `chaos controls`: each store in its safest settings. Every built-in scenario that it admits has to give exit code 0, unless
# its store file refuses it, or it shows a bug that docs/results.md describes. .github/CONTRIBUTING.md has the notation.
#
# The table holds for the versions that `.ci/measure` installs on Debian 12. Patroni's `leader-kill` can fail although the store keeps its
# guarantees: a restarted primary may be cut off before it has a synchronous standby, and then no node is promoted.
format: 2
stores:
  - target: raft

  - target: etcd
    known_bugs:
      - finding: etcd-old-reads
        scenarios: [episodes]
        versions: 3.4.23
        explains: &stale-reads [forbidden(stale-reads), index_order=violation, linearizable=violation, online=violation]

  - target: redis
    with: { wait: 1, appendonly: yes, appendfsync: always }

  - target: valkey
    with: { wait: 1, appendonly: yes, appendfsync: always }

  - target: nats
    with: { sync_interval: always }
    versions: 2.10..
    known_bugs:
      - finding: nats-slow-rollback
        scenarios: [leader-isolated, leader-kill, rare-reads, three-sites]
        versions: 2.15.3
        explains: [catches_up=liveness, converges=liveness, nodes_serve=liveness, recovers_within=liveness, serves_clients=liveness]
      - finding: nats-stalled-leader
        scenarios: [leader-kill, three-sites]
        versions: 2.15.3
        explains: [forbidden(failed-writes-applied), index_order=violation, linearizable=violation, online=violation]
      - finding: nats-monotonic-reads
        scenarios: [episodes]
        versions: 2.15.3
        explains: [forbidden(non-monotonic-reads), index_order=violation, linearizable=violation, monotonic_reads=violation]

  - target: zookeeper
    with: { sync: quorum }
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

  - target: postgres
    with: { dcs: etcd, synchronous_mode: true, synchronous_mode_strict: true }
    known_bugs:
      - finding: postgres-clock-jump
        scenarios: [clock-jump]
        explains: [catches_up=liveness, converges=liveness, serves_again=liveness]

  - target: examples/stores/consul/consul.yaml
    with: { reads: consistent }

  - target: examples/stores/dqlite/dqlite.yaml
    known_bugs:
      - finding: dqlite-demo-start
        scenarios: [deposed-leaders]
        explains: [no_crashes=liveness, nodes_serve=liveness, serves_again=liveness]

  - target: examples/stores/etcd-http/etcd-http.yaml
    with: { serializable: false }

  - target: examples/stores/maelstrom/maelstrom.yaml

  - target: examples/stores/khepri/khepri.yaml
    with: { reads: barrier }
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

  - target: examples/stores/mongodb/mongodb.yaml
    with: { w: majority, read: linearizable }

  - target: examples/stores/mongodb-sharded/mongodb-sharded.yaml

  - target: examples/stores/pysyncobj/pysyncobj.yaml
    with: { reads: log }

  - target: examples/stores/tarantool/tarantool.yaml
    with: { masters: one, wal_mode: fsync, reads: log }
    known_bugs:
      - finding: tarantool-unsynced-log
        scenarios: [episodes]
        versions: 2.6.0
        explains: [forbidden(lost-writes), forbidden(stale-reads), linearizable=violation, lost_writes=violation, online=violation]
