# The one right verdict of each record. `chaos check FILE` prints it with its sentences and proofs.

# The leader is killed for a second. The clients got 45 grants and 348 commits, so every check had enough to judge.
etcd/locks-and-transactions.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      mutual_exclusion, fencing_tokens, lock_expiry, lost_appends, isolation]
    skipped: [log_matching, leader_completeness, applied_within_commit]

# The same on an overloaded machine. Only one lock was granted, so no two holders could have been seen.
etcd/too-few-grants.tar.gz:
  exit_code: 4
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, integrity, one_leader_per_term, monotonic, same_state, converges,
      no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, catches_up, elections_end, serves_again,
      lost_appends, isolation]
    skipped: [log_matching, leader_completeness, applied_within_commit]
    inconclusive: [mutual_exclusion, fencing_tokens, lock_expiry]

# The leader is killed, and later a follower is cut off. Writes resume within 1.67 s, and the deadline is 10 s.
raft/kill-and-partition.tar.gz:
  exit_code: 0
  checks:
    pass: [linearizable, lost_writes, index_order, watches, scans, exactly_once, operator_answers, integrity, one_leader_per_term,
      log_matching, leader_completeness, monotonic, applied_within_commit, same_state, converges, no_crashes, faults_effective, traffic,
      recovers_within, serves_clients, catches_up, elections_end, serves_again]

# With M14, followers apply nothing: n1 has the empty state at index 4. The run stops after four samples, too few for other invariants.
raft/planted-bug.tar.gz:
  exit_code: 1
  checks:
    pass: [linearizable, integrity, no_crashes]
    inconclusive: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit]
    violation: [same_state, online]

# The only server is killed at 2.05 s, without `appendonly`. All 47 lost writes were acknowledged before, as its manual allows.
redis/allowed-loss.tar.gz:
  exit_code: 0
  checks:
    not-promised: [linearizable, lost_writes]
    pass: [integrity, converges, no_crashes, faults_effective, traffic, recovers_within, serves_clients, nodes_serve, serves_again]
    skipped: [one_leader_per_term, log_matching, leader_completeness, monotonic, applied_within_commit, elections_end]
  anomalies: [[lost-writes, 47]]
