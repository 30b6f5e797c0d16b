# The one verdict of each record, with the reason for it. The reasons are model-labelled. `chaos check FILE` prints sentences and proofs.
#
# A verdict that is known to be wrong is marked WRONG, with the exit code that it should have. It is pinned too, so that its mend shows.
# `lists`, `shared` and `tiny` are small stores with planted bugs, made for tests. The others are real, or our examples.

# Reads with `?stale` may be stale, as its manual says. No write is lost.
consul/stale-reads.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable]
    pass: [adapter, lost_writes, linearizable_writes, integrity, one_leader_per_term, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, nodes_serve, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up]
  anomalies: [[stale-reads, 92]]

# The leader resumes after a pause in which it was replaced, and serves old values. Its reads do not go through the log.
dqlite/stale-reads.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable]
    pass: [adapter, lost_writes, linearizable_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within,
      serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[stale-reads, 34]]

# The scenario leaves the deadline to the run, which takes its least one. Writes resume within 1.52 s.
etcd/adaptive-wait.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['the deadline for a recovery was 60 s']

# Only one node reaches both others. etcd serves all the same.
etcd/bridge.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['slowest recovery 0.08 s']

# The nodes are cut off in turn, so the deadline begins anew with each majority.
etcd/changing-majority.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['slowest recovery 2.31 s']

# A follower exits when its sync fails, as it should.
etcd/disk-error-exit.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['allowed after a disk error']

# A drill on Kubernetes, with TLS and a password, deletes the pod of the leader, which comes back at another address.
etcd/drill-pod-deletion.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]

# A finding in 3.4.16: two writes are acknowledged during a stalled sync, and lost with the power.
etcd/early-acknowledgement.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes, watches, scans]
    pass: [index_order, integrity, one_leader_per_term, monotonic, converges, no_crashes, faults_effective, traffic, recovers_within,
      nodes_serve, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  anomalies: [[lost-writes, 2]]

# A finding: after a failed sync, a power loss takes later writes, and the member takes no more. The scenario demands that it survives.
etcd/failed-sync.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes, index_order, scans]
    liveness: [recovers_within, serves_again]
    inconclusive: [traffic]
    pass: [watches, integrity, one_leader_per_term, monotonic, no_crashes, faults_effective, nodes_serve, elections_end]
    skipped: [log_matching, leader_completeness, applied_within_commit, converges]
  anomalies: [[lost-writes, 8]]

# The same faults without that demand. etcd does not promise to survive the loss of a failed sync's data.
etcd/failed-sync-undemanded.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [linearizable, lost_writes, index_order, scans, traffic, recovers_within, serves_again]
    pass: [watches, integrity, one_leader_per_term, monotonic, no_crashes, faults_effective, nodes_serve, elections_end]
    skipped: [log_matching, leader_completeness, applied_within_commit, converges]
  says: ['does not promise to survive altered files']

# The only fault waits for a term that never comes, so nothing was tested.
etcd/fault-without-effect.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [faults_effective]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# A finding in 3.7.5: a member that loses power in its first start comes back without voters. A plain etcd does the same on these files.
# It has created its WAL, and not yet written its members there, so a kill does it too. Nothing has been acknowledged then: remove the data.
etcd/first-start-cut.tar.gz:
  exit_code: 3
  checks:
    liveness: [crash_states]
    pass: [linearizable, lost_writes, index_order, integrity, one_leader_per_term, monotonic, converges, no_crashes, traffic, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# With `--evidence history`, all checks that need more are left out.
etcd/history-evidence.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, watches, scans, integrity, faults_effective, traffic]
    skipped: [index_order, one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges,
      no_crashes, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]

# The clients give up before the delay of their links has passed, so they cannot see an answer.
etcd/impatient-clients.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [recovers_within, serves_clients, nodes_serve]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['do not wait long enough']

# Ctrl-C comes during a partition. The checks that need the end of the run are left out.
etcd/interrupted.tar.gz:
  exit_code: 130
  checks:
    pass: [linearizable, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, no_crashes, faults_effective,
      traffic]
    skipped: [log_matching, leader_completeness, applied_within_commit, mutual_exclusion, fencing_tokens, lock_expiry, lost_appends,
      isolation]

# The load ends with a pause of all nodes, so no recovery could be seen.
etcd/late-fault.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [recovers_within]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['too few writes after']

# No write is due while a node leads whose disk stalls: from 2.02 s until another is elected, at 4.14 s.
etcd/leader-disk-stalls.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['no progress was required for 2.13 s']

# No write is due while clients cannot reach the leader.
etcd/leader-without-clients.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['no progress was required for 7.02 s']

# A finding: the leader's clock runs three times as fast, so leases end early. Its manual allows that.
etcd/lease-drift.tar.gz:
  exit_code: 0
  checks:
    not-promised: [mutual_exclusion]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      fencing_tokens, lock_expiry]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  anomalies: [[two-holders, 19]]
  says: ['cause: clock leader n3 200%']

# A finding: after a jump back by 10 s, leases of 4 s are still held after 6.10 s.
etcd/lease-jump.tar.gz:
  exit_code: 3
  checks:
    liveness: [lock_expiry]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      mutual_exclusion, fencing_tokens]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# The leader is paused while leases run. A new leader gives each its whole TTL again.
etcd/locks-across-election.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      mutual_exclusion, fencing_tokens, lock_expiry]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# The leader is killed beside locks and transactions, and nothing goes wrong.
etcd/locks-and-transactions.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      mutual_exclusion, fencing_tokens, lock_expiry, lost_appends, isolation]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# Two of three nodes are down for longer than the deadline, so no write is due.
etcd/majority-down.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['no progress was required for 7.23 s']

# A finding in 3.4.23: a leader that was paused answers a linearizable read with a stale value.
etcd/old-reads.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, index_order, online]
    pass: [watches, scans, integrity, one_leader_per_term, monotonic, same_state, no_crashes]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  anomalies: [[stale-reads, 1]]

# A member exits after its removal, as it should.
etcd/removed-member.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, requests_finish, catches_up, elections_end,
      serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['allowed after its removal']

# The holders of locks renew their leases, and keep them beyond the first TTL.
etcd/renewals.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      mutual_exclusion, fencing_tokens, lock_expiry]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['15 renewals']

# A follower returns on an old copy, notices that, and exits. Raft does not promise to survive it.
etcd/restored-follower.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [no_crashes, serves_again]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['after it was restored from a backup']

# A restored node elects a leader that lacks committed writes. That puts keys, transactions and the later outage in doubt.
etcd/restored-transactions.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [linearizable, lost_writes, index_order, watches, scans, converges, catches_up, serves_again, lost_appends, isolation]
    pass: [integrity, one_leader_per_term, monotonic, same_state, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      nodes_serve, elections_end, mutual_exclusion, fencing_tokens, lock_expiry]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['does not promise to survive altered files']

# A store file with the built-in client and no observer. Nothing fails, and the checks that need roles are skipped.
etcd/short-store-file.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, converges]

# A round trip between nodes takes longer than the clients wait, so no write is due.
etcd/slow-links.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  says: ['no progress was required for 7.15 s']

# There are too few operations for `min_acknowledged` and a p99, and only six commits.
etcd/thin-load.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [traffic, latency, lost_appends, isolation]
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, serves_again, mutual_exclusion, fencing_tokens, lock_expiry]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# With `unsafe-no-fsync`, all nodes lose their power. They then use the lost indexes for other states.
etcd/unsynced-power-loss.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, index_order, same_state]
    pass: [watches, scans, integrity, one_leader_per_term, monotonic, converges, no_crashes, faults_effective, traffic, recovers_within,
      serves_clients, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit]
  anomalies: [[lost-writes, 48]]

# A key was deleted behind the clients' backs. Nodes without the flipped bit report that to watches and scans.
etcd/watch-after-a-flip.tar.gz:
  exit_code: 1
  checks:
    violation: [watches, scans]
    pass: [linearizable, lost_writes, index_order, integrity, one_leader_per_term, monotonic, same_state, converges, no_crashes,
      faults_effective, traffic, recovers_within, nodes_serve, catches_up, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, applied_within_commit, damage_noticed]

# Every key is overwritten, and reads may be stale, so a loss could not have been seen.
etcd-http/overwritten-keys.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [lost_writes]
    pass: [adapter, linearizable, linearizable_writes, integrity, one_leader_per_term, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, nodes_serve, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up]

# Serializable reads may be stale, as the store file says.
etcd-http/stale-reads.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable]
    pass: [adapter, lost_writes, linearizable_writes, integrity, one_leader_per_term, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, nodes_serve, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up]
  anomalies: [[stale-reads, 32]]

# A finding: without `innodb_snapshot_isolation`, two transactions replace the same value. That breaks no guarantee.
galera/lost-updates.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, linearizable_writes]
    pass: [lost_writes, integrity, monotonic, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, same_state]
  anomalies: [[lost-updates, 15]]

# A finding: without `wsrep_sync_wait`, reads are stale, as its manual says.
galera/old-reads.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable]
    pass: [lost_writes, linearizable_writes, integrity, monotonic, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, same_state]
  anomalies: [[stale-reads, 3]]

# Repeatable read without `innodb_snapshot_isolation` shows read skew on a single node, which it does not rule out.
galera/one-node-read-skew.tar.gz:
  exit_code: 0
  checks:
    not-promised: [isolation]
    pass: [linearizable, lost_writes, integrity, monotonic, converges, no_crashes, traffic, serves_again, lost_appends]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit]
  anomalies: [[isolation, 23]]

# A finding: no primary component forms again, so no write succeeds for 175 s, and the restarted node exits.
galera/slow-leave.tar.gz:
  exit_code: 3
  checks:
    liveness: [no_crashes, recovers_within, serves_clients, serves_again]
    inconclusive: [lost_writes, converges, faults_effective, traffic]
    pass: [linearizable, integrity, monotonic, nodes_serve, catches_up]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, same_state, elections_end]

# With `innodb_flush_log_at_trx_commit: 0`, a kill of all nodes takes the commits of the last moment.
galera/unflushed-commits.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, monotonic, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve,
      serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 2]]

# A finding: between nodes, serializable gives only snapshot isolation, as its manual says.
galera/write-skew.tar.gz:
  exit_code: 0
  checks:
    not-promised: [isolation]
    pass: [linearizable, lost_writes, integrity, monotonic, converges, no_crashes, traffic, serves_again, lost_appends]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, same_state]
  anomalies: [[isolation, 1]]

# A finding: an overwritten value comes back after a partition, as it does when a command is applied twice.
# If its connection to the leader breaks, a node sends a command again after 200 ms. Its makers describe that in
# https://github.com/rabbitmq/khepri/pull/250. `put` of 0.17.5 rejects their remedy, `protect_against_dups`, so the client of the example
# writes through transactions. This run used `put`.
khepri/applied-twice.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, online]
    pass: [adapter, integrity, no_crashes]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  anomalies: [[not-linearizable, 1]]

# A finding: with `favor => consistency`, a former leader returns a value that was overwritten two seconds before.
khepri/stale-consistent-reads.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, online]
    pass: [adapter, integrity, no_crashes]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  anomalies: [[stale-reads, 2]]

# Appends of failed transactions are read. The store file does not vouch for its errors, so the client may be to blame.
lists/aborted-reads.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [isolation]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, traffic, serves_again, lost_appends]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, converges]
  says: ['`fail` may be wrong']

# The store acknowledges the 32nd element of each list, and drops it.
lists/lost-appends.tar.gz:
  exit_code: 1
  checks:
    violation: [lost_appends, isolation]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, converges]
  anomalies: [[lost-appends, 18], [isolation, 4]]

# The store promises snapshot isolation, which allows write skew.
lists/snapshot-isolation.tar.gz:
  exit_code: 0
  checks:
    not-promised: [isolation]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, traffic, serves_again, lost_appends]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, converges]
  anomalies: [[isolation, 17]]

# The node keeps its data in memory, as its store file says, and is restarted.
maelstrom/restart-loses-data.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [adapter, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[lost-writes, 35]]

# With `w: 1`, the writes of a primary that is cut off are rolled back, as its manual says.
mongodb/rollback.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [adapter, integrity, one_leader_per_term, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve,
      elections_end, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, catches_up]
  anomalies: [[lost-writes, 17]]
  says: ['the failover from n1 to n3']

# A drill with TLS and a password asks the leader of the stream to step down.
nats/drill-step-down.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, linearizable_writes, monotonic_reads, integrity, converges, no_crashes,
      faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]

# A finding in 2.9.10: two swaps from one revision both succeed, without any fault.
nats/lost-updates.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, index_order, linearizable_writes]
    pass: [lost_writes, monotonic_reads, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  anomalies: [[lost-updates, 161]]

# A finding: by default it syncs only now and then, so a power loss of all servers takes writes, as its manual says.
nats/power-loss.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, index_order]
    pass: [linearizable_writes, monotonic_reads, integrity, converges, no_crashes, faults_effective, traffic, recovers_within,
      serves_clients, nodes_serve, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 48]]

# A finding: the former leader does not catch up. A server's reads go back, but for different clients, so they are only stale.
# This is `nats-monotonic-reads`, in 2.15.3. Just after a partition, the former leader still reports itself as the leader, and servers pass
# reads on to the leader, so it is the likely source of the old values. The guarantee of monotonic reads binds the reads of one client; one
# run of `episodes` broke that too. Its makers know that an outdated leader can answer reads:
# https://github.com/nats-io/nats-server/pull/6970 and 7146.
nats/reads-go-back.tar.gz:
  exit_code: 3
  checks:
    liveness: [converges]
    inconclusive: [faults_effective]
    not-promised: [linearizable, index_order]
    pass: [lost_writes, linearizable_writes, monotonic_reads, integrity, no_crashes, traffic, recovers_within, serves_clients, nodes_serve,
      catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[stale-reads, 16]]

# A finding: the former leader has applied 281 of 2,031 entries when the deadline passes.
nats/slow-rollback.tar.gz:
  exit_code: 3
  checks:
    liveness: [converges]
    pass: [linearizable, lost_writes, index_order, linearizable_writes, monotonic_reads, integrity, no_crashes, faults_effective, traffic,
      recovers_within, nodes_serve, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]

# A finding: a swap that was rejected while the leader's disk stalled is read.
nats/stalled-leader.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, index_order, online]
    pass: [linearizable_writes, monotonic_reads, integrity, no_crashes]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  anomalies: [[failed-writes-applied, 1]]

# With `synchronous_commit: off`, a power loss takes the commits of the last moment.
postgres/asynchronous-commit.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 4]]

# A finding: the old primary is not demoted. Its stale reads are allowed until it is, also while the new one steps down for a moment.
postgres/clock-jump.tar.gz:
  exit_code: 3
  checks:
    liveness: [nodes_serve, catches_up]
    inconclusive: [faults_effective]
    not-promised: [linearizable]
    pass: [lost_writes, integrity, converges, no_crashes, traffic, recovers_within, serves_clients, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[stale-reads, 339]]

# A drill with TLS and a password switches over to the synchronous standby, without Patroni.
postgres/drill-switchover.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      serves_again, lost_appends, isolation]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]

# Two failovers lose commits, as the manual says. n3 finds a key absent that it had deleted itself, while n2 still leads too.
postgres/failback.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, lost_appends, isolation]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up,
      serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 10], [lost-appends, 81], [isolation, 13]]

# A finding: replication is asynchronous, so the commits of a leader that is cut off are lost.
postgres/failover.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 82]]
  says: ['the failover from n1 to n3']

# Read committed allows lost updates and read skew.
postgres/read-committed.tar.gz:
  exit_code: 0
  checks:
    not-promised: [isolation]
    pass: [linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again, lost_appends]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit]
  anomalies: [[isolation, 3]]

# A finding: Patroni exits in `create_lease` when etcd answers too slowly during its start.
postgres/slow-start.tar.gz:
  exit_code: 3
  checks:
    liveness: [converges, no_crashes, catches_up]
    inconclusive: [faults_effective]
    pass: [linearizable, lost_writes, integrity, traffic, recovers_within, serves_clients, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  says: ['EtcdConnectionFailed']

# The run was interrupted. n2 acknowledges writes again from 32 s on, but no sample shows it as the leader, so the failover that would allow
# the loss is in doubt.
postgres/unseen-failback.tar.gz:
  exit_code: 130
  checks:
    inconclusive: [linearizable, isolation]
    pass: [integrity, no_crashes, faults_effective, traffic]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, lost_appends]
  says: ['does not show which node led']

# Repeatable read is snapshot isolation, which allows write skew.
postgres/write-skew.tar.gz:
  exit_code: 0
  checks:
    not-promised: [isolation]
    pass: [linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again, lost_appends]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit]
  anomalies: [[isolation, 9]]

# Writes are lost in a power cut, and the store file of this run has no `guarantees`. Today's example allows that loss.
# The journal of 0.3.17 is a memory-mapped file, and a node confirms an entry without flushing it. That survives a kill, but not a power
# loss. The library makes no promise about one, and we know of no report. `power-loss-all` with `--strict` repeats it.
pysyncobj/unsynced-journal.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes]
    pass: [adapter, integrity, one_leader_per_term, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      nodes_serve, elections_end, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up]
  anomalies: [[lost-writes, 37]]

# A follower reports a flipped bit, and recovers its log from the others.
raft/damage-repaired.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, exactly_once, operator_answers, integrity, one_leader_per_term,
      log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, no_crashes, damage_noticed,
      faults_effective, traffic, recovers_within, serves_clients, catches_up, elections_end, serves_again]

# With the planted bug M45, a leader that is cut off acknowledges writes, which are lost.
raft/early-acknowledgement.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes, index_order, watches, scans, leader_completeness, same_state]
    liveness: [converges, serves_again]
    pass: [exactly_once, integrity, one_leader_per_term, log_matching, monotonic, applied_within_commit, no_crashes, faults_effective,
      traffic, recovers_within, serves_clients, catches_up, elections_end]
  anomalies: [[lost-writes, 7]]

# The leader is killed, and writes resume within 0.19 s.
raft/leader-killed.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, exactly_once, operator_answers, integrity, one_leader_per_term,
      log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, catches_up, elections_end, serves_again]

# A fourth node joins and leaves, and writes go on.
raft/member-joins.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, exactly_once, operator_answers, integrity, one_leader_per_term,
      log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, requests_finish, catches_up, elections_end, serves_again]

# With M14, followers apply nothing: n3 has the empty state at index 4. The run stops at once, too early for the other checks.
raft/planted-bug.tar.gz:
  exit_code: 1
  checks:
    violation: [same_state, online]
    inconclusive: [linearizable, one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit]
    pass: [watches, integrity, no_crashes]

# The only server is killed without `appendonly`. That explains the lost writes, the lost appends and their order.
redis/appends-lost.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, lost_appends, isolation]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 31], [lost-appends, 224], [isolation, 68]]

# Bits flip in a file without checksums. Redis does not promise to survive that.
redis/corrupt-values.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [linearizable, lost_writes, integrity]
    pass: [converges, no_crashes, faults_effective, traffic, recovers_within, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, damage_noticed,
      elections_end]
  says: ['never written to that key; but disk n1']

# The manual allows this loss, but the scenario demands `lost_writes: none`.
redis/demanded-writes.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 44]]

# A drill with TLS and a password runs `SENTINEL FAILOVER`. The old primary takes writes for 11 s more, which are lost.
redis/drill-sentinel-failover.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[lost-writes, 166]]

# With `appendfsync: everysec`, a power loss takes the writes since the last sync.
redis/every-second.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 2]]

# A finding: after a failed sync and a power loss, it serves a damaged value. The scenario demands that it survives.
redis/failed-sync.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, integrity]
    inconclusive: [serves_again]
    pass: [lost_writes, no_crashes, faults_effective, traffic, recovers_within, nodes_serve]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, converges, elections_end]
  anomalies: [[impossible-reads, 1]]

# A finding: a primary that was cut off takes writes until it is demoted, and loses them.
redis/failover.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 334]]
  says: ['the failover from n1 to n3']

# A finding: a jump forward ends locks early, and the jump back makes the next ones last. Expiry follows the wall clock.
redis/lock-jump.tar.gz:
  exit_code: 0
  checks:
    not-promised: [mutual_exclusion, lock_expiry]
    pass: [linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end,
      fencing_tokens]
  anomalies: [[two-holders, 4], [late-expiry, 4]]

# A jump back by 10 s makes locks last. Expiry follows the wall clock.
redis/locks-expire-late.tar.gz:
  exit_code: 0
  checks:
    not-promised: [lock_expiry]
    pass: [linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      nodes_serve, serves_again, mutual_exclusion]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end, fencing_tokens]
  anomalies: [[late-expiry, 4]]

# The only server forgets its locks in a crash, and grants them again.
redis/locks-lost.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, mutual_exclusion]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again,
      lock_expiry]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end, fencing_tokens]
  anomalies: [[lost-writes, 66], [two-holders, 4]]
  says: ['cause: kill n1']

# With `appendfsync: no`, a power loss takes what the kernel had not written.
redis/never-synced.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 48]]

# A primary that is cut off serves reads of a write that `WAIT` has not confirmed, and its successor lacks it. No acknowledged write is
# lost.
redis/old-primary-reads.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable]
    pass: [lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve,
      catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[not-linearizable, 1]]

# A finding: the primary comes back empty before it is replaced, and its replicas copy it.
redis/restart.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 47]]

# The primary returns on an old copy, and its replicas copy it.
redis/restored-primary.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 43]]

# A kill takes the writes since the last snapshot. Later writes hide that from the final reads, but two reads show it.
redis/snapshot-age.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[reads-of-lost-writes, 2]]

# With `everysec`, syncs stall for 6.5 s before the power fails, so the loss reaches back that far.
redis/stalled-syncs.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 110]]

# With `save ""`, even an orderly stop keeps nothing.
redis/stopped-without-snapshot.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 45]]

# The primary is paused within the `settle_time` after a replica has returned, so no failover is due.
redis/unsettled-failover.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  says: ['no progress was required for 7.01 s']

# Replication is asynchronous, so the shard whose primary is cut off loses writes.
redis-cluster/shard-failover.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [linearizable_writes, integrity, no_crashes, faults_effective, traffic, recovers_within, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, catches_up,
      elections_end]
  anomalies: [[lost-writes, 49]]

# Every node says that it leads, before any fault, so its `status` is in doubt.
shared/all-claim-to-lead.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [one_leader_per_term]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['calls a follower']

# Appends are dropped until 4 s, and reads miss them at once. The kill at 9 s cannot explain that, whatever it may have lost.
shared/appends-dropped-before-a-kill.tar.gz:
  exit_code: 1
  checks:
    violation: [isolation]
    inconclusive: [lost_appends]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[isolation, 57]]
  says: ['lost in any order']

# The client program keeps exiting, which explains the outage.
shared/client-exits.tar.gz:
  exit_code: 5
  checks:
    inconclusive: [recovers_within, serves_clients]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['the client program did not work']

# n2 is killed before the damaged n3 has acknowledged a write again. Nothing shows whether there was a majority.
shared/damaged-node-is-still-recovering.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [recovers_within, serves_clients, nodes_serve]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, damage_noticed,
      catches_up, elections_end]
  says: ['does not show when the nodes had caught up']

# The digests differ, although all nodes return the same values.
shared/digests-drift-apart.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [converges]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['returned the same values']

# Each node has a digest of its own from the start, so digests show nothing.
shared/digests-never-agree.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [converges]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['no two nodes ever had the same digest']

# Reads return the text of an error, which the adapter may have taken for a value.
shared/error-as-value.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable, integrity]
    pass: [lost_writes, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['takes an error for a value']

# The store reports no roles, and may lose writes in a failover. They were acknowledged while a node was down.
shared/loss-without-roles.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [adapter, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[lost-writes, 22]]

# Writes fail while `chaos` itself is suspended again and again, so the deadline never ran undisturbed.
shared/machine-stalls.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [recovers_within, nodes_serve]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['stalled for 1.74 s']

# No write succeeds after all nodes were down, and the store file says that this takes an operator.
shared/needs-operator.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [traffic, recovers_within, nodes_serve, serves_again]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, faults_effective, serves_clients]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, catches_up,
      elections_end]
  says: ['needs an operator']

# One node is damaged while another is down, and no write succeeds again.
shared/no-intact-majority.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [traffic, recovers_within, nodes_serve, serves_again]
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, faults_effective, serves_clients]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges,
      damage_noticed, catches_up, elections_end]
  says: ['no majority with intact files']

# After the kill, every transaction that writes fails, while plain writes succeed.
shared/no-transaction-writes-again.tar.gz:
  exit_code: 3
  checks:
    liveness: [serves_clients]
    inconclusive: [lost_appends, isolation]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, nodes_serve,
      serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  says: ['no transaction that writes committed']

# The client says `ok` for writes to a dead node.
shared/ok-while-down.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  says: ['from a node that was down']

# The final reads see an old snapshot, which serializability allows. They did not write, so they prove no loss.
shared/old-snapshot-is-no-loss.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [lost_appends]
    not-promised: [isolation]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  anomalies: [[isolation, 1]]
  says: ['did not write']

# The store may lose writes if a majority crashes. It loses those of the first 2 s and keeps all later ones, but promises no order.
shared/oldest-writes-lost.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [linearizable, lost_writes]
    pass: [adapter, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  says: ['lost in any order']

# No write succeeds for 10 s. Clients are delayed by 60 ms, which fits into their timeout.
shared/outage-under-a-small-delay.tar.gz:
  exit_code: 3
  checks:
    liveness: [recovers_within, nodes_serve]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, serves_clients, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]

# Swaps read and write in two steps, which may be the client's doing.
shared/raced-swaps.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable]
    pass: [lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['has overwritten a concurrent write']

# The store refuses writes for over 9 s. They are too rare to time a recovery, but n1 has acknowledged none.
shared/rare-writers.tar.gz:
  exit_code: 3
  checks:
    liveness: [nodes_serve]
    inconclusive: [recovers_within]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['write too seldom']

# Refused writes take effect, and the store file does not vouch for its errors.
shared/refused-but-applied.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable]
    pass: [lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['took effect although refused']

# The manual allows a loss in a failover, and names no limit on its age. The last 5 s are lost.
shared/replica-five-seconds-behind.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [adapter, integrity, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, catches_up,
      elections_end]
  anomalies: [[lost-writes, 38]]

# Swaps ignore their condition until 4 s. The kill at 9 s, after which writes may be lost, cannot explain that.
shared/swaps-before-a-kill.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable]
    pass: [adapter, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve,
      serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[lost-updates, 4]]

# n1 and n2 grant locks that are held. Only n3 is suspect, after a flipped bit.
shared/two-holders-after-a-flip.tar.gz:
  exit_code: 1
  checks:
    violation: [mutual_exclusion]
    pass: [adapter, linearizable, lost_writes, integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      nodes_serve, serves_again, fencing_tokens, lock_expiry]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, damage_noticed,
      catches_up, elections_end]
  anomalies: [[two-holders, 54]]

# A key is absent and then has its old value again, so `absent` may stand for an error.
shared/wrong-absent.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable]
    pass: [lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['had its old value again']

# Swaps get `mismatch` although the value fits, so that may stand for an error.
shared/wrong-mismatch.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable]
    pass: [lost_writes, integrity, converges, no_crashes, traffic, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['although its key held the expected value']

# Every node takes writes, so they may differ for good, as its manual says.
tarantool/divergence.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, converges]
    pass: [adapter, linearizable_writes, integrity, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve,
      serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, catches_up,
      elections_end]
  anomalies: [[divergence, 1], [lost-writes, 7]]

# The only master is down for longer than the deadline, and the store has no failover.
tarantool/no-failover.tar.gz:
  exit_code: 0
  checks:
    pass: [adapter, linearizable, lost_writes, integrity, no_crashes, faults_effective, traffic, recovers_within, serves_clients,
      nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, catches_up,
      elections_end]
  says: ['no progress was required for 7.48 s']

# A finding: after a restart, a power loss takes acknowledged writes, although `wal_mode` is `fsync`.
tarantool/unsynced-log.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes]
    pass: [adapter, integrity, no_crashes, faults_effective, traffic, recovers_within, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, converges, elections_end]
  anomalies: [[lost-writes, 123]]

# Writes that got a 503 take effect. The verdict quotes the rule that calls them failed.
tiny/lying-error.tar.gz:
  exit_code: 4
  checks:
    inconclusive: [adapter, linearizable]
    pass: [lost_writes, integrity, one_leader_per_term, converges, no_crashes, traffic, serves_again]
    skipped: [log_matching, leader_completeness, monotonic, applied_within_commit, same_state]
  says: ['`HTTP 503: error: not applied`, which is `fail` by tiny.yaml:29']

# A primary that was cut off commits transactions until it is demoted, and loses them.
valkey/appends-in-failover.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes, lost_appends, isolation]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 319], [lost-appends, 610], [isolation, 244]]

# A finding, as for Redis: a primary that was cut off takes writes until it is demoted, and loses them.
valkey/failover.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, catches_up, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, same_state, elections_end]
  anomalies: [[lost-writes, 332]]

# A finding: a follower that is killed just after it has created a log file never starts again.
zookeeper/empty-log.tar.gz:
  exit_code: 3
  checks:
    liveness: [converges, no_crashes, serves_again]
    inconclusive: [faults_effective]
    pass: [linearizable, lost_writes, index_order, integrity, monotonic, same_state, traffic, recovers_within, serves_clients, nodes_serve,
      catches_up]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, elections_end]
  says: ['EOFException']

# A finding: acknowledged writes are lost when nodes are killed in turn.
zookeeper/interrupted-sync.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes, index_order, same_state]
    liveness: [converges]
    inconclusive: [serves_again]
    pass: [linearizable_writes, monotonic_reads, integrity, monotonic, no_crashes, faults_effective, traffic]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit]
  anomalies: [[lost-writes, 39]]

# A finding: reads are local, and so may be stale, as its manual says.
zookeeper/old-reads.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, index_order]
    pass: [lost_writes, linearizable_writes, monotonic_reads, integrity, monotonic, same_state, converges, no_crashes, traffic,
      serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit]
  anomalies: [[stale-reads, 2]]

# A finding: after a stalled sync and a restart, a follower lacks acknowledged writes for good.
zookeeper/stalled-sync.tar.gz:
  exit_code: 1
  checks:
    violation: [linearizable, lost_writes, index_order, same_state]
    liveness: [converges]
    inconclusive: [serves_again]
    pass: [linearizable_writes, monotonic_reads, integrity, monotonic, no_crashes, faults_effective, traffic, recovers_within,
      serves_clients, nodes_serve, catches_up]
    skipped: [one_leader_per_term, log_matching, leader_completeness, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 27]]

# The findings that have neither a record nor a scenario of their own:
#
# `etcd-old-watch-event`, in 3.4.23, from `chaos hunt --target etcd --for 20m --seed 1`. A watch had received revision 1621 from a member
# that was then partitioned. It resumed on another from 1622, and got 1621 again. That fits https://github.com/etcd-io/etcd/issues/20221:
# restoring a snapshot lowers the start of a watch that is ahead of its member. The member's log names no snapshot, so the cause is not
# proved.
#
# `galera-lost-write`, in MariaDB 10.11.19 with Galera 26.4.23, from a hunt with `wsrep_sync_wait=1` and `innodb_snapshot_isolation=ON`. It
# was seen once and could not be repeated, so it is a hint and no proof. The nodes were cut off in turn, and none was killed. n1
# acknowledged a write as it was cut off, and the next primary component took the state of n2, which lacked it. n1 logged `Reversing
# history: 22649 -> 22648`, and never served again. Jepsen has reported lost commits too, perhaps with another cause:
# https://jepsen.io/blog/2026-03-16-mariadb-galera-cluster-12.1.2
#
# `khepri-ignored-snapshot`, in 0.17.5 with Ra 2.17.2, from `deposed-leaders` with `reads=barrier`. A restarted former leader votes, but
# takes no entries and serves no request. Its log ends with uncommitted entries beyond the leader's snapshot. A follower that waits after a
# conflict accepts only a snapshot beyond the end of its own log (`follower_catchup_cond` in `ra_server`), so it ignores the one that it
# needs.
#
# `zookeeper-full-disk`, in 3.8.0, from `disk-full` with `sync=quorum`. A write to the log ends within a record, and the node later appends
# further records behind the torn one, as it also does on a full `tmpfs` without the tracer. Its next start fails with `CRC check failed` if
# the byte at which the torn record should end happens to be the end marker, `B`. Otherwise it reports `Last transaction was partial`, and
# starts.
#
# `zookeeper-truncation`, in 3.10.0, from `chaos hunt --target zookeeper --for 20m --seed 1`. A leader writes a snapshot with uncommitted
# transactions, and is replaced before it has passed them on. The next leader has it truncate its log. It then loads that snapshot, and
# serves them all the same, so the nodes have different data at the same zxid. Its log has `Truncating log to get in sync with the leader`,
# and right after it `Snapshot loaded` with a higher zxid. This is read from the logs, not from ZooKeeper's source.
#
# `zookeeper-failed-start`, in 3.10.0, from the same hunt. The causes are read from the errors, and from the writes that the crash has
# undone:
# * `The current epoch, b, is older than the last zxid`: there is a snapshot from the leader, without the new epoch (ZOOKEEPER-2354). The
#   fix of ZOOKEEPER-4269 reads `currentEpoch.tmp` then, and fails if that is still empty.
# * `No snapshot found, but there are log entries`: a power cut has left no complete snapshot. The first one is not synced, nor are those
#   that `autopurge` keeps.
# * `Committed proposal cached out of order`: a power cut has left a gap in the log.
#
# `nats-full-disks`, whose record is `chaos/docs/nats-full-disks.tar.gz`.
# In 2.15.3 with default settings, one write to the stream finds no space on each server, and writes that were acknowledged at
# that moment are gone after a restart. No server loses its power. Each logs `Critical write error`, and disables JetStream until it is
# restarted. Afterwards all three lack the same keys, and the replicas differ. We know neither the cause nor a report. The record has the
# scenario.
