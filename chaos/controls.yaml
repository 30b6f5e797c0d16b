# The table of `chaos controls`: each store in its safest settings. Every built-in scenario that it admits has to pass, unless it is listed
# under `except` with other verdicts and their reason. The scenarios of an entry share its verdicts. docs/controls.md has the notation.
stores:
  - target: raft

  - target: etcd
    except:
      - &synced
        scenarios: [power-loss-all]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: It syncs every write, so a power loss has something to drop only if it falls between a write and its sync.
      - scenarios: [episodes]
        versions: 3.4.23
        verdicts:
          - pass
          - violation forbidden(stale-reads) index_order=violation linearizable=violation online=violation
        reason: A finding. A leader that was paused answers with a stale value, as in `etcd-old-reads`.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive no_crashes=inconclusive serves_again=inconclusive catches_up=inconclusive? converges=inconclusive?
            index_order=inconclusive? linearizable=inconclusive? lost_writes=inconclusive? recovers_within=inconclusive? traffic=inconclusive?
        reason: >-
          Raft assumes that no node forgets what it has confirmed. The restored node elects a leader that lacks committed writes, and panics
          after its second restore.

  - target: redis
    with: { wait: 1, appendonly: yes, appendfsync: always }
    except: &redis
      - *synced
      - &no-checksums
        scenarios: [bit-flip]
        verdicts: [pass, inconclusive integrity=inconclusive linearizable=inconclusive]
        reason: Its append-only file has no checksums, so a restarted primary serves damaged values.
      - scenarios: [deaf-leader]
        verdicts: [pass, allowed-anomaly allowed(not-linearizable) linearizable=not-promised]
        reason: An old primary serves reads until a Sentinel demotes it.
      - scenarios: [disk-stall, episodes, leader-isolated, leader-kill, leader-pauses]
        verdicts:
          - pass
          - allowed-anomaly allowed(lost-writes) linearizable=not-promised lost_writes=not-promised
          - allowed-anomaly allowed(reads-of-lost-writes) linearizable=not-promised lost_writes=not-promised
          - allowed-anomaly allowed(not-linearizable) linearizable=not-promised
        reason: >-
          `WAIT` does not make it consistent. An old primary serves reads until a Sentinel demotes it, also of writes that no replica has.
          And the replica that has confirmed a write need not be the one that is promoted.
      - scenarios: [bridge-and-chain, minority-partition, two-of-five]
        verdicts:
          - pass
          - allowed-anomaly allowed(lost-writes) linearizable=not-promised lost_writes=not-promised
          - allowed-anomaly allowed(reads-of-lost-writes) linearizable=not-promised lost_writes=not-promised
          - allowed-anomaly allowed(not-linearizable) linearizable=not-promised
        reason: Of five nodes, an old primary and one replica are a minority, but enough to acknowledge writes with `WAIT 1`.
      - scenarios: [transactions]
        verdicts:
          - pass
          - >-
            allowed-anomaly allowed(isolation)? allowed(lost-appends)? allowed(lost-writes)? allowed(reads-of-lost-writes)?
            allowed(not-linearizable)? isolation=not-promised? lost_appends=not-promised? linearizable=not-promised? lost_writes=not-promised?
        reason: The same holds for transactions.
      - scenarios: [old-backup]
        verdicts: [allowed-anomaly allowed(lost-writes) linearizable=not-promised lost_writes=not-promised]
        reason: The restored node is the primary, and its replicas copy it.
      - scenarios: [deposed-leaders, lagging-follower, rare-reads]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: Their partitions last less than a second, and in some of them no dropped traffic between the nodes is counted.

  - target: valkey
    with: { wait: 1, appendonly: yes, appendfsync: always }
    except: *redis

  - target: nats
    with: { sync_interval: always }
    versions: 2.10..
    except:
      - scenarios: [leader-kill]
        versions: 2.15.3
        verdicts:
          - violation forbidden(failed-writes-applied) index_order=violation linearizable=violation converges=liveness?
          - violation forbidden(failed-writes-applied) linearizable=violation online=violation index_order=violation?
          - liveness allowed(stale-reads) converges=liveness index_order=not-promised linearizable=not-promised
        reason: >-
          Findings, all after the partition of the leader. A rejected swap is stored, as in `nats-stalled-leader`, and the old leader needs
          minutes to catch up, as in `nats-slow-rollback`.
      - scenarios: [leader-isolated]
        versions: 2.15.3
        verdicts:
          - liveness catches_up=liveness nodes_serve=liveness recovers_within=liveness serves_clients=liveness
          - >-
            liveness allowed(stale-reads) catches_up=liveness index_order=not-promised linearizable=not-promised nodes_serve=liveness
            recovers_within=liveness
        reason: A finding, as in `nats-slow-rollback`. The first leader has not caught up when the second is cut off, so there is no quorum.
      - scenarios: [episodes, minority-partition, rare-reads]
        versions: 2.15.3
        verdicts:
          - allowed-anomaly allowed(stale-reads) index_order=not-promised linearizable=not-promised
        reason: >-
          When the partition of a former leader ends, reads at other servers return its old values, as its makers describe (nats-server
          6970 and 7146). Its manual allows stale reads.
      - scenarios: [minority-partition]
        versions: 2.15.3
        verdicts: [pass]
        reason: Those reads do not show in every run.
      - scenarios: [flapping-leader]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: The end of a partition closes its connections. If they are not open again during the next, that has nothing to drop.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive index_order=inconclusive linearizable=inconclusive lost_writes=inconclusive monotonic_reads=inconclusive
            converges=inconclusive?
        reason: The restored node elects a leader that lacks committed writes.

  - target: zookeeper
    with: { sync: quorum }
    except:
      - *synced
      - scenarios: [waves-of-crashes]
        versions: 3.8.0
        verdicts: [pass, violation forbidden(stale-reads) index_order=violation linearizable=violation online=violation]
        reason: >-
          A finding, as in `zookeeper-interrupted-sync`. A node that had not caught up is elected, and another one truncates acknowledged
          writes from its log.
      - scenarios: [disk-full]
        versions: 3.8.0
        verdicts: [pass, liveness catches_up=liveness converges=liveness serves_again=liveness]
        reason: A finding. A node appends behind a record that the full disk has torn, and may then be unable to load its log.
      - scenarios: [torn-connections]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: A node that wrongly takes itself for elected waits 10 s for followers, so a fault on its links may find no traffic.
      - scenarios: [old-backup]
        verdicts: [inconclusive index_order=inconclusive linearizable=inconclusive lost_writes=inconclusive]
        reason: The restored node elects a leader that lacks committed writes.

  - target: galera
    with: { wsrep_sync_wait: 1, innodb_snapshot_isolation: ON }
    versions: 10.11.8..
    except:
      - *synced
      - scenarios: [transactions]
        verdicts: [allowed-anomaly allowed(isolation) isolation=not-promised]
        reason: Between nodes, serializable is not honoured, as in `galera-write-skew`.
      - scenarios: [old-backup]
        verdicts: [inconclusive linearizable=inconclusive lost_writes=inconclusive no_crashes=inconclusive recovers_within=inconclusive?]
        reason: The restored node forms a primary component that lacks committed writes. The node that has them aborts when it joins.

  - target: postgres
    with: { dcs: etcd, synchronous_mode: true, synchronous_mode_strict: true }
    except:
      - scenarios: [clock-jump]
        verdicts: [pass, 'liveness catches_up=liveness? converges=liveness? serves_again=liveness?']
        reason: >-
          A finding, as in `postgres-clock-jump`. Patroni 3.0.2 sleeps for an hour if its loop runs while the clock is off by one. Its lock
          or its replication slot is gone meanwhile. It is mended upstream (Patroni 3612).
      - scenarios: [handover-and-crash, old-messages]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: Patroni refuses a switchover to any but the synchronous standby, and a primary that is cut off does not answer the request.
      - scenarios: [leader-kill]
        verdicts: [pass, liveness recovers_within=liveness]
        reason: A restarted primary may be cut off before Patroni has recorded its synchronous standby. Then no other node is promoted.
      - scenarios: [minority-partition]
        verdicts: [pass, allowed-anomaly allowed(stale-reads) linearizable=not-promised]
        reason: An old primary serves reads until Patroni has demoted it, which can take longer than its lock lasts.
      - scenarios: [leader-pauses]
        verdicts:
          - pass
          - allowed-anomaly allowed(not-linearizable) linearizable=not-promised
          - allowed-anomaly allowed(stale-reads) linearizable=not-promised
        reason: The same, when a primary resumes after a failover.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive converges=inconclusive faults_effective=inconclusive lost_writes=inconclusive no_crashes=inconclusive?
            serves_again=inconclusive traffic=inconclusive linearizable=inconclusive?
        reason: >-
          A node is restored together with its member of etcd while no other majority is available. After that no standby is promoted, or one
          that was no longer synchronous.
      - scenarios: [two-of-five]
        verdicts: [pass, liveness recovers_within=liveness serves_clients=liveness traffic=inconclusive]
        reason: The two killed nodes may be the primary and its only synchronous standby. Patroni promotes no other node.

  - target: examples/stores/consul/consul.yaml
    with: { reads: consistent }
    except:
      - *synced
      - &restored-without-indexes
        scenarios: [old-backup]
        verdicts: [inconclusive faults_effective=inconclusive linearizable=inconclusive lost_writes=inconclusive]
        reason: The restored node elects a leader that lacks committed writes. Without indexes, nothing shows what a restore has taken.
      - &lasting-connections
        scenarios: [torn-connections]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: Its nodes keep their connections open, so `slow-close` has nothing to delay.

  - target: examples/stores/dqlite/dqlite.yaml
    except:
      - *synced
      - *restored-without-indexes
      - scenarios: [leader-isolated, leader-pauses, majority-lost]
        verdicts:
          - pass
          - allowed-anomaly allowed(stale-reads) linearizable=not-promised
          - allowed-anomaly allowed(not-linearizable) linearizable=not-promised
        reason: Its reads do not go through the log, so they may be stale around a change of leader.
      - scenarios: [deposed-leaders]
        verdicts: [pass, liveness no_crashes=liveness nodes_serve=liveness serves_again=liveness]
        reason: The demo exits with "failed to open database" if its connection to the leader is reset while it starts.
      - scenarios: [disk-full, power-loss-torn]
        verdicts: [inconclusive faults_effective=inconclusive]
        reason: It writes its log with Linux AIO into space that it has allocated before. The tracer cannot undo that, and it needs no space.
      - scenarios: [disk-errors]
        verdicts: [liveness recovers_within=liveness serves_again=liveness faults_effective=inconclusive traffic=inconclusive]
        reason: >-
          After one failed write, the leader keeps leading, and answers "database is locked" for good. The error comes from `io_submit`,
          whereas a real disk reports it on completion, so this is no certain finding.
      - scenarios: [clock-jump, random-mix]
        verdicts: [inconclusive lost_writes=inconclusive]
        reason: The scenario overwrites all its keys, and reads that may be stale cannot show a loss.
      - scenarios: [bit-flip, misdirected-write]
        verdicts:
          - pass
          - >-
            inconclusive converges=inconclusive? linearizable=inconclusive? lost_writes=inconclusive? no_crashes=inconclusive?
            serves_again=inconclusive?
        reason: A node may start on damaged files, and then crash, or lead a cluster of its own.

  - target: examples/stores/etcd-http/etcd-http.yaml
    with: { serializable: false }
    except:
      - *synced
      - &late-exit
        scenarios: [misdirected-write]
        verdicts: [pass, 'inconclusive serves_again=inconclusive no_crashes=inconclusive?']
        reason: A node that has run on damaged files may fail later, when the damage can no longer be undone.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive faults_effective=inconclusive no_crashes=inconclusive serves_again=inconclusive linearizable=inconclusive?
            lost_writes=inconclusive? recovers_within=inconclusive? traffic=inconclusive?
        reason: As for `etcd`. Without indexes, nothing shows what a restore has taken.

  - target: examples/stores/maelstrom/maelstrom.yaml
    except:
      - *lasting-connections
      - &monotonic-clock
        scenarios: [clock-jump]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: It works by the monotonic clock, and does not read the wall clock within the second that a jump lasts.
      - scenarios:
          [alone, deposed-leaders, episodes, leader-kill, majority-lost, rolling-restart, split-votes, stopped-in-order, two-of-five,
           waves-of-crashes]
        verdicts: [allowed-anomaly allowed(lost-writes) linearizable=not-promised lost_writes=not-promised]
        reason: The node of the example keeps its data in memory, and these scenarios restart it.

  - target: examples/stores/khepri/khepri.yaml
    with: { reads: barrier }
    except:
      - *synced
      - *lasting-connections
      - *monotonic-clock
      - scenarios: [deaf-leader]
        verdicts: [liveness recovers_within=liveness serves_clients=liveness]
        reason: A leader that can send but not receive is not replaced.
      - scenarios: [bridge-and-chain, disk-errors, episodes, leader-kill, split-votes, stopped-in-order, torn-connections]
        versions: 0.17.5
        verdicts:
          - pass
          - inconclusive adapter=inconclusive linearizable=inconclusive faults_effective=inconclusive?
          - violation forbidden(not-linearizable) linearizable=violation faults_effective=inconclusive?
        reason: >-
          A node repeats a command when its connection to the leader breaks, as its makers document. A write is then applied twice, and a
          swap that was applied is answered with a mismatch. Their remedy is `protect_against_dups`, which `put` of this version rejects.
      - scenarios: [two-of-five]
        versions: 0.17.5
        verdicts: [pass, inconclusive adapter=inconclusive linearizable=inconclusive]
        reason: The same repeated commands, for swaps that are in flight when nodes are killed.
      - scenarios: [flapping-leader]
        versions: 0.17.5
        verdicts: [pass, violation forbidden(not-linearizable) linearizable=violation online=violation]
        reason: The same repeated commands. A write that was overwritten comes back when the partition of its node ends.
      - scenarios: [deposed-leaders]
        versions: 0.17.5
        verdicts: [pass, liveness nodes_serve=liveness]
        reason: A finding. A former leader ignores a snapshot that ends within its own conflicting entries.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive faults_effective=inconclusive linearizable=inconclusive lost_writes=inconclusive adapter=inconclusive?
            converges=inconclusive? serves_again=inconclusive?
        reason: The restored node elects a leader that lacks committed writes, and the node that has applied them stops answering.

  # Without `wait`, since a shard with one replica could then lose no node.
  - target: examples/stores/redis-cluster/redis-cluster.yaml
    except:
      - *synced
      - *lasting-connections
      - scenarios: [episodes, leader-isolated, leader-kill, minority-partition, rolling-restart]
        verdicts:
          - pass
          - allowed-anomaly allowed(lost-writes) linearizable=not-promised lost_writes=not-promised linearizable_writes=not-promised?
          - allowed-anomaly allowed(stale-reads) linearizable=not-promised
        reason: Replication is asynchronous, so a replica may be promoted without the last writes.
      - scenarios: [disk-stall]
        verdicts: [pass, allowed-anomaly allowed(stale-reads) linearizable=not-promised]
        reason: The same, when a primary is replaced because its disk stalls.
      - *no-checksums
      - scenarios: [bit-flip]
        verdicts: [inconclusive allowed(lost-writes) integrity=inconclusive linearizable=inconclusive lost_writes=not-promised]
        reason: The same, when a final read returns the damaged value.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive allowed(lost-writes) faults_effective=inconclusive linearizable=not-promised lost_writes=not-promised
            linearizable_writes=not-promised?
        reason: The restored node is a primary, and its replica copies it. Without indexes, nothing shows what a restore has taken.
      - scenarios: [random-mix]
        verdicts: [pass, inconclusive lost_writes=inconclusive]
        reason: This load overwrites all its keys, and reads that may be stale show no loss. The faults differ from seed to seed.

  - target: examples/stores/mongodb/mongodb.yaml
    with: { w: majority, read: linearizable }
    except:
      - *synced
      - *lasting-connections
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive faults_effective=inconclusive linearizable=inconclusive lost_writes=inconclusive no_crashes=inconclusive?
            one_leader_per_term=inconclusive? serves_again=inconclusive?
        reason: >-
          The restored node has forgotten its vote, and elects a leader that lacks committed writes. A node that has them aborts rather than
          roll them back. Without indexes, nothing shows what a restore has taken.

  - target: examples/stores/pysyncobj/pysyncobj.yaml
    with: { reads: log }
    except:
      - scenarios: [disk-errors, disk-stall, slow-disk]
        verdicts: [inconclusive faults_effective=inconclusive]
        reason: These faults hit syncs, and the store makes none.
      - scenarios: [bridge-and-chain]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: Its followers send each other nothing, so a bridge has nothing to drop if the leader is in both groups.
      - *monotonic-clock
      - *lasting-connections
      - *late-exit
      - scenarios: [power-loss-all]
        versions: 0.3.17
        verdicts:
          - violation forbidden(lost-writes) linearizable=violation lost_writes=violation
          - violation forbidden(stale-reads) linearizable=violation online=violation
        reason: A finding. It never syncs its journal.
      - scenarios: [power-loss-torn]
        versions: 0.3.17
        verdicts:
          - liveness no_crashes=liveness serves_again=liveness faults_effective=inconclusive lost_writes=inconclusive traffic=inconclusive
        reason: The same finding. A node whose journal has kept its header, but not all its records, does not start again.
      - scenarios: [old-backup]
        verdicts:
          - >-
            inconclusive converges=inconclusive faults_effective=inconclusive linearizable=inconclusive lost_writes=inconclusive
            one_leader_per_term=inconclusive? serves_again=inconclusive?
        reason: >-
          The restored node has forgotten its vote, and elects a leader that lacks committed writes. The node that has applied them keeps them.

  - target: examples/stores/tarantool/tarantool.yaml
    with: { masters: one, wal_mode: fsync }
    except:
      - *synced
      - *lasting-connections
      - scenarios: [old-backup]
        verdicts: [inconclusive faults_effective=inconclusive linearizable=inconclusive lost_writes=inconclusive]
        reason: The restored node is the only master. Without indexes, nothing shows what a restore has taken.
      - scenarios: [disk-errors]
        versions: 2.6.0
        verdicts: [pass, &dirty-read 'violation forbidden(not-linearizable) linearizable=violation online=violation?']
        reason: A change is read before it is in the log, and rolled back if that write fails. The store file allows no such dirty read.
      - scenarios: [disk-full]
        versions: 2.6.0
        verdicts: [pass, *dirty-read, inconclusive faults_effective=inconclusive]
        reason: The same dirty read. And a master whose disk is full sends its replicas nothing, so their full disks may fail no write.
      - scenarios: [flapping-leader]
        verdicts: [pass, inconclusive faults_effective=inconclusive]
        reason: The end of a partition closes its connections. If they are not open again during the next, that has nothing to drop.
      - scenarios: [episodes]
        versions: 2.6.0
        verdicts:
          - violation forbidden(lost-writes) linearizable=violation lost_writes=violation online=violation?
          - violation forbidden(stale-reads) linearizable=violation online=violation
          - >-
            violation forbidden(stale-reads) linearizable=violation catches_up=liveness faults_effective=inconclusive lost_writes=inconclusive
            no_crashes=liveness recovers_within=liveness serves_again=liveness serves_clients=liveness traffic=inconclusive
        reason: >-
          A finding, as in its `power-loss.yaml`. After a graceful stop it does not sync its log, so a power loss takes acknowledged writes.
          The only master may then fail to start on the torn file.
      - scenarios: [episodes]
        versions: 2.6.0
        verdicts: [violation forbidden(not-linearizable) linearizable=violation lost_writes=inconclusive online=violation]
        reason: >-
          The dirty read, when the master is killed while its disk stalls. Some keys come back after the power loss, which puts every
          `absent` in doubt.
