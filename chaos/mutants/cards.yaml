# The bugs that `chaos mutants` plants. Each was found in a real system, or is what every such system must get right.
#
# `server/src/mutants.rs` describes each bug, and `grep -rn 'mutant!(M07)' server/src` finds its code.
# `scenario` is aimed at the bug, and there at least one of `checks` must notice it. `needs` says what has to happen first.
# `held_out` marks a bug that was planted after the generator of episodes was frozen, and without a look at it: never tune for one.
# Its condition in the code is `held_out!(H07)`. `studied` marks those that the suite has been changed for since, or with a look at.
# `out_of_reach` says why no client is likely to see a bug, and `also_on_processes` selects those that are tried on real processes too.

- id: M01
  class: safety
  source: LogCabin issue 44; PySyncObj issue 169, found by SandTable; figure 8 of the Raft paper
  needs: leaders that fail while entries of earlier terms are uncommitted
  scenario: waves-of-crashes
  checks: [committed_by_majority]
- id: M02
  class: safety
  source: openraft pull request 1220, by way of databend pull request 16175
  needs: a node that was cut off, and an election
  scenario: minority-partition
  checks: [leader_completeness]
- id: M03
  class: safety
  source: hashicorp/raft issue 661; seaweedfs/raft pull request 9; NodeDB issue 161
  needs: an election
  scenario: leader-kill
  checks: [durable_promises]
- id: M04
  class: safety
  source: camunda issues 5356 and 1068
  needs: connections that break after a vote
  scenario: torn-connections
  checks: [monotonic, one_vote_per_term]
- id: M05
  out_of_reach: a candidate that grants a vote gives up its own candidacy, and pre-vote covers a restart, so the missing record elects no second leader
  class: safety
  source: nebula pull request 3415; daos-stack/raft issue 70
  needs: an election
  scenario: leader-kill
  checks: [one_vote_per_term]
- id: M06
  class: safety
  source: nebula issue 685
  needs: a deposed leader whose messages still arrive
  scenario: old-messages
  checks: [log_matching, committed_by_majority, leader_completeness, one_leader_per_term]
- id: M07
  class: safety
  source: MongoDB's first replication protocol, in the Jepsen analysis of 3.4.0-rc3
  needs: a deposed leader with a longer log
  scenario: deposed-leaders
  checks: [leader_completeness]
- id: M08
  class: safety
  source: hashicorp/raft issue 695, found by Antithesis
  needs: a change of leaders
  scenario: leader-isolated
  checks: [log_matching, one_leader_per_term, no_crashes]
- id: M09
  class: safety
  source: CCF issue 5674 and pull request 6016
  needs: a deposed leader with entries that nobody else has
  scenario: deposed-leaders
  checks: [committed_by_majority]
- id: M10
  class: safety
  source: raftos issue 26; willemt/raft issue 118, found by SandTable
  needs: appends that arrive again
  scenario: old-messages
  checks: [no_crashes, durable_promises]
- id: M11
  class: safety
  source: CockroachDB pull requests 63302 and 63473
  left_out: the log in memory is the only one that is read; there is no cache beside it that could keep what was cut off
- id: M12
  class: reads
  source: Redis-Raft issues 18 and 19; adjoint-io/raft pull request 54
  needs: a read right after an election
  scenario: flapping-leader
  checks: [fresh_reads]
- id: M13
  class: safety
  source: Redis-Raft issue 23
  needs: a leader that is deposed with writes in its log
  scenario: flapping-leader
  checks: [true_answers, linearizable, index_order]
- id: M14
  class: safety
  source: Redis-Raft issue 14
  needs: nothing
  scenario: leader-kill
  checks: [state_digests]
- id: M15
  class: durability
  source: Redis-Raft issue 43 and pull request 60
  needs: a power cut after a snapshot
  scenario: power-loss-all
  checks: [durable_promises, no_crashes]
- id: M16
  class: safety
  source: Redis-Raft issues 17, 28 and 44
  needs: two changes of the membership in a row
  scenario: newcomers
  checks: [membership, operator_answers]
- id: M17
  out_of_reach: the known bug is one of single-server changes; with joint consensus, an early change still needs both majorities
  class: safety
  source: Ongaro on raft-dev in 2015, on changes of one server at a time
  needs: a change of the membership right after an election
  scenario: newcomers
  checks: [membership]
- id: M18
  class: safety
  source: openraft issue 1808
  needs: a snapshot for a node that has missed a change of the membership
  scenario: newcomers
  checks: [membership]
- id: M19
  class: safety
  source: RethinkDB 2.2.3, in the Jepsen analysis of its reconfigurations
  needs: a node that is removed
  scenario: newcomers
  checks: [operator_answers]
- id: M20
  class: safety
  source: CockroachDB pull request 77335
  left_out: a removed node never comes back under its name, and nothing is kept of it that another could find
- id: M21
  class: safety
  source: CockroachDB issue 13506
  needs: a leader that is asked for a change after another one has taken its place
  scenario: leader-isolated
  checks: [membership]
- id: M22
  class: liveness
  source: hashicorp/raft issue 697, found by Antithesis
  needs: a deposed leader whose log goes on beyond the snapshot that it is sent
  scenario: deposed-leaders
  checks: [snapshots_taken_in]
- id: M23
  class: safety
  source: openraft pull request 753
  needs: the same as M22
  scenario: deposed-leaders
  checks: [log_matching]
- id: M24
  class: safety
  source: openraft issue 1795
  left_out: a leader sends its log from memory; there is no read from the disk that could fail
- id: M25
  class: liveness
  source: openraft issue 1810
  needs: a follower that hangs
  scenario: minority-partition
  checks: [recovers_within]
- id: M26
  class: reads
  source: openraft issue 1246
  needs: a restart
  scenario: alone
  checks: [no_crashes, state_digests]
- id: M27
  class: safety
  source: openraft pull request 1385
  needs: a leader that is back before the others have noticed
  scenario: leader-kill
  checks: [one_leader_per_term]
- id: M28
  class: liveness
  source: Cloudflare's outage of 2020-11-02; etcd and OmniPaxos on partial partitions
  needs: a leader that can send but not receive
  scenario: deaf-leader
  checks: [recovers_within]
- id: M29
  class: equivalent
  source: etcd issue 13527; hashicorp/raft issues 503 and 614; Consul issue 22064
  needs: a leader whose disk hangs. Here the others go on without it, since a leader's entries leave before its own disk has them,
    and a majority of other disks commits them; so this must not be reported
- id: M30
  class: durability
  source: etcd issue 14370
  needs: nothing
  scenario: leader-kill
  checks: [committed_by_majority]
- id: M31
  class: durability
  source: NATS 2.12.1, in its Jepsen analysis; etcd issue 14143
  needs: a power cut
  scenario: power-loss-all
  checks: [durable_promises]
- id: M32
  class: durability
  source: Redpanda on why fsync is needed
  needs: nothing
  scenario: leader-kill
  checks: [durable_promises]
- id: M33
  class: durability
  source: etcd issue 13766
  needs: a restart from a snapshot
  scenario: rolling-restart
  checks: [state_digests]
- id: M34
  class: durability
  source: etcd issue 14685 and pull request 14730
  needs: a restart
  scenario: rolling-restart
  checks: [no_crashes, state_digests]
- id: M35
  class: durability
  source: dragonboat issues 156 and 369
  needs: a snapshot that is lost
  scenario: bit-flip
  checks: [durable_promises]
- id: M36
  class: durability
  source: Protocol-Aware Recovery, FAST 2018, on LogCabin and ZooKeeper; NATS 2.12.1, in its Jepsen analysis
  needs: damage to a log
  scenario: bit-flip
  checks: [durable_promises, leader_completeness]
- id: M37
  also_on_processes: true
  class: reads
  source: etcd 0.4, in its Jepsen analysis
  needs: a leader that is cut off and still reached by clients
  scenario: leader-isolated
  checks: [fresh_reads]
- id: M38
  class: reads
  source: TiKV issue 9208 and pull request 9239
  needs: a read by way of a follower, right after an election
  scenario: handovers
  checks: [fresh_reads]
- id: M39
  class: reads
  source: TiKV issues 8034 and 10449
  needs: reads by lease, and a leader that is cut off
  scenario: leader-isolated
  checks: [fresh_reads]
- id: M40
  also_on_processes: true
  class: reads
  source: etcd issue 20418 and pull request 21399
  needs: a read at a leader that was cut off before, with none in between
  scenario: rare-reads
  checks: [fresh_reads]
- id: M41
  class: reads
  source: etcd issue 3879
  needs: a read by way of a follower
  scenario: slow-disk
  checks: [fresh_reads]
- id: M42
  class: liveness
  source: camunda issue 10180 and pull request 10183
  needs: a snapshot that does not arrive
  scenario: lagging-follower
  checks: [converges, same_state]
- id: M43
  class: liveness
  source: nebula pull request 2419; seaweedfs/raft pull request 9
  needs: nothing, since no leader lasts for longer than a moment
  scenario: slow-links
  checks: [no_crashes]
- id: M44
  class: durability
  source: Redis-Raft issue 52; clients' sessions in section 6.3 of Ongaro's thesis
  needs: writes in sessions, and a restart from a snapshot
  scenario: rolling-restart
  checks: [state_digests, exactly_once]
- id: M45
  also_on_processes: true
  class: durability
  source: asynchronous replication as in Redis Sentinel, in its Jepsen analysis
  needs: nothing
  scenario: leader-isolated
  checks: [committed_by_majority]

- id: M46
  class: durability
  source: etcd restored from copies of a member's directory, issues 10817 and 13509
  needs: a restore from a backup while the node with the newest data is down
  rare: true
  scenario: old-backup
  checks: [leader_completeness]
- id: M47
  class: safety
  source: figure 2 of the Raft paper, where term and vote are on stable storage before anybody is answered
  needs: an election in which the others are faster than the candidate's disk
  scenario: leader-kill
  checks: [durable_promises]
- id: M48
  class: durability
  source: etcd issues 3504 and 10254, where nothing but a panic stops such a member
  needs: the same as M46
  on_processes: true
  scenario: old-backup
  checks: [one_leader_per_term, log_matching, leader_completeness, lost_writes, linearizable, index_order]
- id: M49
  class: liveness
  source: Consul issues 457 and 1580
  needs: a node that comes back at another address
  on_processes: true
  scenario: new-address
  checks: [recovers_within, converges]

- id: M50
  class: safety
  source: our release 6301846; etcd and Kafka give each cluster an identity against it
  needs: a node with entries of its own that is started as a member of another cluster
  test: cluster/process_clusters
- id: M51
  class: liveness
  source: our release 6301846
  needs: two restarts while a link carries nothing, whose handshakes then arrive in the wrong order
  test: transport/members/tests/mod
- id: M52
  class: liveness
  source: our release 6301846
  needs: a snapshot that is corrupted on the leader's disk, and a follower that needs it
  test: cluster/process_rotten_snapshot
- id: M53
  class: durability
  source: our release 6301846
  needs: a full disk, a frame that is larger than a segment, a snapshot and a crash, in this order
  test: wal_release
- id: M54
  class: liveness
  source: our release 6301846
  needs: a graceful stop while the disk hangs
  test: cluster/ops_stop

- id: M55
  class: safety
  source: CockroachDB pull request 39064, where a proposal that was made again could be applied twice
  needs: a disk that is slower than the writes that come
  scenario: slow-disk
  checks: [true_answers]
- id: M56
  class: reads
  source: YugabyteDB issue 915; TiKV issue 964
  needs: >-
    reads by lease, a leader that is paused in the middle of a turn, and a read that joins this turn after the pause. The program `server`
    receives requests in the thread of its turns, so that takes the simulator, or a node on a runtime with several threads
  scenario: leader-pauses
  checks: [fresh_reads]
- id: M57
  class: safety
  source: hashicorp/raft pull request 561; fluree/db pull request 1839
  needs: a leader that is stopped while it has writes in its log
  scenario: stopped-in-order
  checks: [true_answers]
- id: M58
  class: liveness
  source: CockroachDB pull request 76215, on the log that a snapshot on its way has to protect
  needs: a follower that installs a snapshot while the leader takes the next one
  scenario: lagging-follower
  checks: [log_kept]

- id: P1
  class: performance
  source: batches of entries, section 10.2.2 of Ongaro's thesis
  load: --closed --clients 256 --mix put=1 --warmup 500ms --duration 2s
  measured: '2026-12-20: throughput down by 22 % (16 % to 28 %), CPU of the servers up by 42 %'
- id: P2
  class: performance
  source: group commit
  load: --closed --clients 256 --mix put=1 --warmup 500ms --duration 2s
  measured: '2026-12-20: a fifth of the throughput (0.17 to 0.24)'
- id: P3
  class: performance
  source: work that grows with the log
  load: --closed --clients 256 --mix put=1 --warmup 500ms --duration 2s
  measured: '2026-12-20: throughput down by 14 % (6.5 % to 23 %), CPU of the servers up by 12 %'
- id: P4
  class: liveness
  source: split votes, section 5.2 of the Raft paper
  needs: nodes that start together, or a latency above the difference between their election timeouts
  scenario: split-votes
  checks: [recovers_within, serves_again]
- id: P5
  class: performance
  source: unbounded queues, TigerBeetle's newsletter of June 2025
  load: --rate 2500 --retries 0 --mix put=1 --value-size 65536 --key-space 100 --timeout 5s --warmup 0s --duration 4s
  measured: '2026-12-20: more than the disk takes: median response time 2.3 times as long (1.8 to 3.1), since no request is refused'
- id: P6
  class: performance
  source: Nagle's algorithm and delayed acknowledgements
  load: --rate 500 --mix put=1 --warmup 500ms --duration 2s
  measured: '2026-12-20: median response time 3 times as long (2.6 to 3.3)'
- id: P7
  class: performance
  source: reads that take the lock of writes
  load: --rate 2000 --mix get=1,put=1 --warmup 500ms --duration 2s
  measured: '2026-12-20: median response time up by 14 % (8 % to 34 %)'

- id: E1
  class: equivalent
  source: Raft does not prescribe the order in which a leader sends its appends
- id: E2
  class: equivalent
  source: any heartbeat interval well below the election timeout is correct

- id: H01
  held_out: true
  studied: true
  class: safety
  source: ScyllaDB issue 10578
  needs: a follower with uncommitted entries of an earlier leader, and a heartbeat that arrives before they are replaced
- id: H02
  held_out: true
  studied: true
  class: safety
  source: little-raft issue 44
  needs: a vote that arrives during the next election of its candidate
- id: H03
  held_out: true
  studied: true
  class: safety
  source: jgroups-raft issue 301
  needs: a key that is deleted while a follower lags, and a snapshot for that follower
- id: H04
  held_out: true
  studied: true
  class: safety
  source: RedisLabs/raft pull request 125; orion-server issue 392
  needs: a change of the membership after a snapshot, and a restart before the next one
- id: H05
  held_out: true
  studied: true
  class: durability
  source: ClickHouse issue 116316, on Keeper; braft issue 254
  needs: a new segment, and a power cut before anything else syncs the directory
- id: H06
  held_out: true
  studied: true
  class: durability
  source: ArcadeDB issue 4830
  needs: a power cut after a follower has installed a snapshot
- id: H07
  held_out: true
  studied: true
  class: durability
  source: rostam issue 94; WiredTiger pull request 4072
  needs: a sync that fails once and drops its pages, and a restart that reads them from the disk
- id: H08
  held_out: true
  studied: true
  class: reads
  source: TiKV issue 15035
  needs: reads by lease, a follower that is cut off from the leader, and a restart of another one within the lease
- id: H09
  held_out: true
  studied: true
  class: reads
  source: TiKV pull request 7995
  needs: a write that is committed during the round of one read, and then a read by way of a follower in the same round
- id: H10
  held_out: true
  studied: true
  class: reads
  source: etcd issue 8411
  needs: a watch on a node that installs a snapshot or restarts from one
- id: H11
  held_out: true
  studied: true
  class: liveness
  source: hashicorp/raft issue 696, found by Antithesis
  needs: a transfer to a follower that lags, a leader that steps down meanwhile, and its reelection without a restart
- id: H12
  held_out: true
  studied: true
  class: liveness
  source: openraft issue 1796
  needs: a majority that needs both a node with the longer log and one with a later term
- id: H13
  held_out: true
  studied: true
  class: liveness
  source: etcd issue 12136
  needs: a change of leaders in the middle of a change of the membership, and then another such change
- id: H14
  held_out: true
  studied: true
  class: liveness
  source: raft-rs issue 57 and pull request 58
  needs: a learner that has missed its promotion, and an election that needs its vote
- id: H15
  held_out: true
  studied: true
  class: liveness
  source: etcd pull request 10199; CockroachDB pull request 31689
  needs: so many writes in one term that 32 bytes of each add up to the limit on pending bytes
- id: H16
  held_out: true
  studied: true
  class: safety
  source: NuRaft pull request 668
  needs: a follower that has just installed a snapshot, and a candidate that lacks committed entries
- id: H17
  held_out: true
  studied: true
  class: safety
  source: nebula pull request 1303
  needs: a leader that is deposed before it learns that inherited entries are committed, and an election among nodes that lack them
- id: H18
  held_out: true
  studied: true
  class: safety
  source: canonical/raft pull request 367
  needs: a follower with a slow disk, and a change of leaders while it writes entries that the new leader lacks
- id: H19
  held_out: true
  studied: true
  class: safety
  source: Redpanda pull request 3003
  needs: a leader that is deposed with writes in its log, whose clients still wait when these are replaced
- id: H20
  held_out: true
  studied: true
  class: safety
  source: canonical/raft issue 250 and pull request 354
  needs: a snapshot during a change of the membership that is then truncated, and a restart from that snapshot or its transfer
- id: H21
  held_out: true
  studied: true
  class: reads
  source: etcd issue 21986
  needs: a key that is written during a snapshot, and again between its end and the merge of the buffer
- id: H22
  held_out: true
  studied: true
  class: durability
  source: ArcadeDB pull request 5356
  needs: a snapshot while entries of a later term wait to be applied, and a restart from that snapshot or its transfer
- id: H23
  held_out: true
  studied: true
  class: durability
  source: canonical/raft issue 199
  needs: a crash after a snapshot is on disk and before the log has reached it
- id: H24
  held_out: true
  studied: true
  class: reads
  source: hashicorp/raft pull request 308
  needs: a leader that is cut off together with a learner, and still reached by clients
- id: H25
  held_out: true
  studied: true
  class: reads
  source: sofa-jraft issue 25 and pull request 26
  needs: reads by lease, and one follower that is cut off from the leader but has the whole log
- id: H26
  held_out: true
  studied: true
  class: liveness
  source: willemt/raft pull request 85, in its review
  needs: a disk that is full or fails during a snapshot, and a later request for one without a restart
- id: H27
  held_out: true
  studied: true
  class: liveness
  source: Redpanda pull request 31547; TemporalStore pull request 116
  needs: a node that enters a later term and is cut off before the others hear of it, while they keep their leader
- id: H28
  held_out: true
  studied: true
  class: liveness
  source: TemporalStore pull request 114
  needs: connections that break with a window's worth of appends in flight, under one leader
- id: H29
  held_out: true
  studied: true
  class: liveness
  source: nebula pull request 4019
  needs: an interrupted transfer of a snapshot, and a newer snapshot or another leader before the next attempt
- id: H30
  held_out: true
  studied: true
  class: liveness
  source: mysticeti issue 219; timeplus-io/proton pull request 1229
  needs: a power cut that leaves a part of a frame on the disk
- {id: H31, held_out: true, class: safety, source: "canonical/raft issue 196",
    needs: "two nodes that ask for pre-votes at the same time, and grants that arrive after their elections have begun"}
- {id: H32, held_out: true, class: safety, source: "rabbitmq/ra pull request 427; octo-im pull request 43",
    needs: "a leader that is cut off together with a learner, and still reached by clients"}
- {id: H33, held_out: true, class: durability, source: "rabbitmq/ra pull request 637",
    needs: "a follower with a longer log of an earlier leader, a commit that rests on it, and a power cut before it has written the new entries"}
- {id: H34, held_out: true, class: durability, source: "hashicorp/raft issue 229; Consul issue 3362",
    needs: "a power cut after a node has taken a snapshot and removed segments"}
- {id: H35, held_out: true, class: durability, source: "etcd pull request 1241; NATS issue 8425",
    needs: "a segment that fills up while a snapshot is written, and a restart before the next snapshot"}
- {id: H36, held_out: true, class: safety, source: "hashicorp/raft issue 248",
    needs: "a follower that installs a snapshot while it still writes one of its own"}
- {id: H37, held_out: true, class: liveness, source: "atomix pull requests 1027 and 1069; Curvine issue 1718",
    needs: "a follower that returns without entries that it has acknowledged, under the same leader"}
- {id: H38, held_out: true, class: reads, source: "nebula pull request 1756; TiKV pull request 6340",
    needs: "reads by lease right after an election, at a leader that has not heard of the last commits"}
- {id: H39, held_out: true, class: reads, source: "etcd-io/raft issue 166",
    needs: "reads by lease, and responses that reach a leader late, by a delay or a pause, while the others elect a new one"}
- {id: H40, held_out: true, class: safety, source: "Curvine issue 676",
    needs: "a write in a session that is committed without an answer, and sent again to the next leader"}
- {id: H41, held_out: true, class: liveness, source: "openraft issue 2088",
    needs: "a transfer whose target crashes, is cut off or cannot campaign when it is asked, while the leader keeps its majority"}
- {id: H42, held_out: true, class: liveness, source: "akka-raft issue 31",
    needs: "a split vote or lost votes, and no majority for any node that is not a candidate yet"}
- {id: H43, held_out: true, class: liveness, source: "ScyllaDB issue 2464; braft issue 200",
    needs: "a disk that is full when the log needs a segment, and no restart after there is space again"}
- {id: H44, held_out: true, class: liveness, source: "camunda issue 57387",
    needs: "an election while the cluster has a learner and a voter is down"}
- {id: H45, held_out: true, class: safety, source: "Curvine pull request 1554",
    needs: "a change of the membership, a snapshot after it, and a restart from that snapshot"}
