# The texts of `explain.md` and of `chaos explain`. After a change, run `UPDATE_GOLDEN=1 cargo test -p chaos explain::`.
#
# The output of an example is not written here: the test gets it from the program. `record` is a file of `chaos/records`, which `alter` may
# change first. `scenario` runs in the simulator with the planted `bug`, with the first seed from `seed` on that shows the failure.
# `limits` has the exceptions of a check that change how far a user can trust its result. No other page repeats them.

- heading: Verdicts
  sections:
  - name: violation
    meaning: >-
      The verdict names the check that failed, and usually shows a proof of a few operations, which you can verify by hand. A slow or busy
      machine cannot cause a violation: a correct store may answer late, but never wrongly.
    example: { record: etcd/old-reads, about: A leader of etcd 3.4.23 was paused and replaced. It then answered a read from its old state. }
    advice:
    - Look up the check that the verdict names.
    - Follow [After a failure](failures.md), which rules out other causes, and says which files to send.
  - name: liveness-violation
    meaning: >-
      No wrong answer was seen. But enough nodes were up and connected, and the store still did not serve within its deadline. Or a node
      exited although no fault had told it to.
    example: { record: nats/slow-rollback, about: A former leader of NATS stayed behind the other replicas. }
    advice:
    - Look up the check that the verdict names.
    - Open the timeline of the report. If the store never came back, read the logs of its nodes.
    - If the store was only slow, [raise the deadline](verdicts.md#deadlines).
  - name: inconclusive
    meaning: >-
      A run that could not have noticed a bug is never a pass. Usually a fault had no effect, the clients sent too little, or the test
      machine stalled. A run is also inconclusive if a check has found something that may not be the fault of the store, such as a loss
      after its files were damaged on purpose. A hunt (a series of random runs) is inconclusive if its runs decided too little, or never
      reached a required situation.
    example: { record: etcd/fault-without-effect, about: The only fault waited for a term that never came. }
    advice:
    - Read the first lines of the verdict. They name the check that could not decide, and the reason.
    - Change the scenario as [the table of reasons](verdicts.md#inconclusive-runs) says, and run it again. Give [a hunt](hunting.md#the-verdict) more time.
    - If the reason is a stall, stop other work on the machine, or add `--jobs 1`.
  - name: allowed-anomaly
    meaning: >-
      The anomaly is real, and your application would see it. It is no bug of the store, because the manual allows it with the settings of
      this run. The verdict quotes the manual, and for a loss it names the fault that caused it.
    example: { record: redis/appends-lost, about: A single Redis without `appendonly` was killed. }
    advice:
    - If your application cannot live with it, try the [settings that prevent it](verdicts.md#what-the-built-in-stores-allow).
    - To make such a run fail, add `--strict`, or [demand a single guarantee](verdicts.md#demand-more).
  - name: error
    meaning: >-
      The run could not be completed, so it says nothing about the guarantees of the store. The verdict quotes the error. If a node did not
      start, it quotes the last lines of that node's log too.
    example:
      about: The command of a store names a program that is not installed.
      process: "{ name: mine, duration: 5s, cluster: { nodes: 1, target: { command: [my-store, '{port}'] } } }"
    advice:
    - Find the message in [When it cannot run](failures.md#when-it-cannot-run).
    - For your own store, `chaos doctor FILE` tries the store file step by step.
  - name: interrupted
    meaning: >-
      What had happened until then was checked, and the verdict names each fault that may still be in force. The final reads are missing,
      so a lost write may have gone unnoticed. If a violation had been found by then, the verdict would be that violation.
    example: { record: etcd/interrupted, about: Ctrl-C came during a partition. }
    advice:
    - Repeat the run with the command after `rerun:`. A hunt [goes on](hunting.md#long-runs) with `--resume`.

- heading: What clients saw
  sections:
  - name: linearizable
    meaning: >-
      A write of `v2` is acknowledged, and a read that begins afterwards returns the older `v1`. No single copy of the data could have given
      both answers, so the check fails. It also fails if two compare-and-swaps replace the same value, or if a read returns the value of a
      write that was refused. An operation with an unknown outcome may take effect at any later time, or never.
    example: { record: etcd/old-reads, about: A leader of etcd 3.4.23 was paused and replaced. It then answered a read from its old state. }
    advice:
    - Open `report.html` in the run folder; for a packed run, `reports render FILE` makes it. Read the operations of the proof from the top,
      and note which node gave the last answer.
    - Find that node in the timeline of the page. If it was a deposed leader, look at how the store confirms its leadership before a read.
    - If the store does not promise linearizable reads, say so [in its store file](verdicts.md#what-a-store-file-allows).
    - If the search gave up, the check is inconclusive. Give it more steps with `chaos check RUN --budget STEPS`.
    limits:
    - In a store that may return stale values, a read still has to return a value that was written before the read ended, and the final
      reads must not be stale.
    - "On ZooKeeper and Galera, an extra client reads at the store's strongest consistency level, and its reads must never be stale. Redis,
      Valkey and PostgreSQL get such a client with `reads: serializable`."
  - name: linearizable_writes
    meaning: >-
      Even a store that may return stale values has to put its writes into one order. So this check leaves out the reads that may be stale,
      and checks the other operations like [`linearizable`](#linearizable).
    example: { record: nats/lost-updates, about: In NATS 2.9.10 two swaps from the same revision both succeeded. }
    advice:
    - Read the proof. Stale reads do not explain it, so treat it as a bug in the path of writes, and [report it](failures.md).
  - name: monotonic_reads
    meaning: >-
      ZooKeeper and NATS may answer from a node that lags. But one client that stays with one node must not see time go back: after it has
      read `v2`, it must not get `v1`.
    example:
      record: zookeeper/old-reads
      alter: { file: history.jsonl, from: '"value":"v279","time":1484360493', to: '"value":"v12","time":1484360493' }
      about: In a run of ZooKeeper, the value of one read was replaced by an earlier one.
    advice:
    - Look in the timeline whether the node restarted or got a snapshot between the two reads, and read its log at that time.
  - name: lost_writes
    meaning: >-
      A client writes `v2` and gets an acknowledgement. After all faults are healed, every key is read once more, and this one has the older
      `v1`, or no value. No later write explains that, so the store has lost an acknowledged write.
    example:
      record: etcd/early-acknowledgement
      about: A single etcd 3.4.16 acknowledged writes while its sync was stalled. Then the power was cut.
    advice:
    - Compare the time of the first lost write with the faults in the timeline.
    - After a power loss, look for an acknowledgement before the sync. After a failover, look for one before a majority had the write.
    - If the store may lose writes with these settings, say so [in its store file](verdicts.md#what-a-store-file-allows).
    limits:
    - A loss is noticed only if its key is read before it is overwritten. With `fresh_keys` in the workload, a share of the writes goes to
      keys that are never overwritten.
    - If a store reports no index, the run assumes that a node lags for 15 s after its fault. A loss that only this assumption explains is
      inconclusive.
    - If Redis has evicted keys by its `maxmemory-policy`, a loss is inconclusive.
  - name: index_order
    meaning: >-
      Many stores return a log index or a revision with each response. Suppose that a write is acknowledged with index 1404, and a later
      read returns index 1294. The check fails even if the two use different keys, so it finds stale state that the values alone hide.
    example: { record: etcd/old-reads, about: A leader of etcd 3.4.23 was paused and replaced. It then answered a read from its old state. }
    advice:
    - Run `chaos check RUN --evidence history`. If that finds a violation too, report that proof, because it needs no trust in indexes.
    - For your own store, make sure that the field which you return as the index really orders all writes.
  - name: integrity
    meaning: >-
      Each value carries a checksum and the number of its key. So a value that is truncated, altered, or stored under another key is noticed
      when it is read.
    example: { record: redis/failed-sync, about: 'A sync of Redis failed, and the power was cut later. The scenario demands that it survives that.' }
    advice:
    - Look in the timeline for a disk fault at the node that returned the value, and check whether the store verifies checksums of its files.
    - If the check is inconclusive with your own store, its client may take an error page for a value. Run `chaos doctor FILE`.
  - name: adapter
    meaning: >-
      Your store file says that HTTP 503 means "not executed", but a later read returns the value of such a write. Either the store or your
      rule is wrong, and the history cannot tell which. So the run is inconclusive, and this check quotes the rule.
    example: { record: tiny/lying-error, about: A small test store answered with an error and applied the write all the same. }
    advice:
    - If the store may execute a request that it answers in this way, give that rule an unknown outcome.
    - If the rule is right, [write `trust_errors` into the store file](verdicts.md#trust-the-adapter). The finding is then a violation.
    limits:
    - After a violation, the history is checked again without the answers that may have been misread. If the violation remains, it is
      reported.
    - "With `trust_errors`, these answers are trusted: a `fail` or `mismatch` that other operations contradict, an `absent` between two
      reads of the same value, and an `ok` for a compare-and-swap that overwrote a concurrent write without any fault."
    - Three things stay in doubt even then. The first is a value that does not begin like any written value. The second is a response body
      that a fault may have cut short. The third is ten or more writes that a node acknowledged while down or paused, if none was ever read.
    - An error that no rule matches has an unknown outcome. But a rule that takes an error for `ok` looks exactly like a lost write, and the
      verdict can only warn of that.
    - While a client program is broken, an outage is not held against the store.
  - name: watches
    meaning: >-
      A client watches all keys, and resumes at another node when its stream breaks. The check fails if the client misses a change, gets one
      twice, or gets one that other clients contradict. If the client has not received every write by the end of the run, that is a liveness
      violation.
    example:
      record: etcd/early-acknowledgement
      about: A single etcd 3.4.16 acknowledged writes while its sync was stalled. Then the power was cut.
    advice:
    - If [`lost_writes`](#lost_writes) has failed too, begin there, because a lost write also contradicts a watch.
    - Otherwise look whether the watch had just moved to another node, and whether that node was installing a snapshot.
    limits:
    - If the store's manual allows a rollback (a loss of writes in a failover or crash), watches and scans are checked only up to the first
      rollback of the run, because the store may reuse indexes after it.
    - A watch of all keys that has received nothing at all makes the run inconclusive. For etcd, `prev_kv`, `count` and `version` are not
      checked.
  - name: scans
    meaning: >-
      A client reads all keys page by page, each page at another node. The check fails if the result lacks a key, mixes two moments, or is
      older than a write that was acknowledged before the scan began. A scan that may be stale still has to show one moment.
    example:
      record: etcd/early-acknowledgement
      about: A single etcd 3.4.16 acknowledged writes while its sync was stalled. Then the power was cut.
    advice:
    - If [`linearizable`](#linearizable) has failed too, begin there. Otherwise the bug is likely in range reads or in their paging.
    limits:
    - For keys that are not in the history, such as those of locks and transactions, only their range and their order are checked.
  - name: exactly_once
    meaning: >-
      A client gets no answer, and sends the same write again with the same number in its session. The store has to recognise it, and repeat
      its first response. The check also fails if a session vanishes although it was neither closed nor evicted.
    example: { bug: M44, scenario: episodes, flags: --evidence service --rate 200 --duration 15s, seed: 4 }
    advice:
    - Look between the two attempts for a change of the leader, a restart or a snapshot. Sessions have to survive all three.
    limits:
    - In a store without indexes, a write that is applied twice fails `watches` or `linearizable` instead.
  - name: operator_answers
    meaning: >-
      The reference store answers that a member was added, and a later list of members lacks it. The check also fails if a refused request
      takes effect, if the store accepts what it must refuse, or if two lists of one configuration differ.
    example: { bug: M19, scenario: newcomers, flags: --rate 100, seed: 1 }
    advice:
    - Find the two answers in `answers.jsonl` of the run folder, and look for a restart or a change of the leader between them.
    limits:
    - This check is only for the reference store. The `operators` of a store file are judged by their effect alone.

- heading: Locks and transactions
  sections:
  - name: mutual_exclusion
    meaning: >-
      One owner gets a lock for 2 s, and another gets the same lock 1 s later, before the first has released it. Both now believe that they
      hold it. An owner (a client that got the lock) counts as a holder only while it can be sure that the lock has not expired.
    example: { record: etcd/lease-drift, about: The clock of etcd's leader ran three times as fast. Its manual allows the result. }
    advice:
    - Look for a clock fault or a failover between the two grants. Many stores allow a second holder then.
    - If two holders would do harm in your application, let the protected resource check a fencing token.
    limits:
    - An owner holds a lock from the grant until one TTL after its request, less a margin of 1 % and 10 ms, or until it begins the release.
      A request with an unknown outcome gives it nothing.
    - "If the store allows `early-expiry`, a second holder is excused if the TTL had run out on a clock that a fault had set forward. If it
      allows `lost-writes`, a rollback between the two grants excuses it. `checks: { mutual_exclusion: true }` forbids both."
    - The checks of locks are inconclusive if there were fewer than five grants or fewer than five refusals, if five renewals were tried and
      none succeeded, or if the store stopped answering requests for locks early in the run.
  - name: fencing_tokens
    meaning: >-
      A resource refuses a holder whose token is lower than the highest token it has seen. That works only if tokens increase. So if grant A
      completed before grant B was requested, the check fails unless B has the greater token.
    example:
      record: etcd/locks-and-transactions
      alter: { file: locks.jsonl, from: '"token":', to: '"token":99' }
      about: In a run of etcd, the token of the first grant was raised.
    advice:
    - Look for a failover or a restart between the two grants, in which the store may have lost its counter.
  - name: lock_expiry
    meaning: >-
      An owner abandons a lock with a TTL of 4 s, and 6 s later the store still refuses it to others. That is a liveness violation. An
      election or an outage extends the deadline.
    example: { record: etcd/lease-jump, about: The clock of etcd 3.4.23 jumped back by 10 s. }
    advice:
    - Look for a clock fault. A store that measures a TTL by the wall clock keeps locks too long after a jump back.
    - If the store only removes expired locks now and then, raise `locks.grace` in its store file.
    limits:
    - A lock has to be free once its last TTL and the store's `grace` are over. Only time with a quorum counts, and after an election the
      lock gets two TTLs again.
    - Only a refusal of the lock counts as a missed deadline; errors and timeouts never do. A request with an unknown outcome may take
      effect later, and so explain a refusal.
    - If the store allows `late-expiry`, a lock may be late by as much as a fault has set a clock back.
    - The check is inconclusive unless some lock was abandoned and then granted again.
  - name: isolation
    meaning: >-
      Two transactions each read a list that the other appends to, and neither sees the other's append. Each must then come before the
      other, so no serial order exists. The check finds such cycles, and names the anomaly. If the store's isolation level permits that
      anomaly, it is an allowed anomaly.
    example: { record: postgres/write-skew, about: PostgreSQL ran at an isolation level that permits write skew. }
    advice:
    - Open the report, which draws the transactions of the cycle and the dependencies between them.
    - To try another model on the same run, use `chaos check RUN --isolation MODEL`.
    limits:
    - A rollback that the store's manual allows may drop transactions, but only whole ones.
    - PostgreSQL does not promise real-time order, so a stale read is an allowed anomaly unless you demand `strict-serializable`.
    - The check is inconclusive if too few transactions committed, if writing ones stopped committing early, or if none overlapped on a key.
  - name: lost_appends
    meaning: >-
      A transaction appends to a list and commits, and at the end the list lacks that element. Weak models of isolation do not forbid this,
      so it has a check of its own.
    example: { record: redis/appends-lost, about: 'A single Redis without `appendonly` was killed. Its manual allows the loss.' }
    advice:
    - Go on as for [`lost_writes`](#lost_writes), and compare the time of the first lost append with the faults in the timeline.

- heading: What nodes reported
  sections:
  - name: one_leader_per_term
    meaning: >-
      Nodes are polled for their role and their term. Two leaders at once are normal while the older one is cut off, but their terms differ.
      With the same term, both may commit different entries at one index. The check also fails if a node leads the same term again after a
      restart.
    example: { bug: H02, scenario: episodes, seed: 8 }
    advice:
    - Look whether a voter restarted during that election. Its vote has to be on disk before it is sent.
    - For your own store, make sure that `status` returns the role and the term of the same moment.
    limits:
    - A poll may miss a leader that lasts only briefly.
    - The `status` of a store file may be wrong. So two leaders in one term are inconclusive if they appear before any fault, if the term
      never changes, or if the reported term seems to lag behind the reported role.
  - name: log_matching
    meaning: >-
      Two nodes have an entry with the same index and term, but differ at an earlier index. A follower has then accepted entries without
      comparing the previous one, or has kept a part of its log that conflicts with its leader's. The check also fails if two nodes apply
      different entries at one index, as in the example.
    example: { bug: M09, scenario: episodes, seed: 4 }
    advice:
    - Look at what the follower did with its log after the last change of the leader, or when it installed a snapshot.
  - name: leader_completeness
    meaning: >-
      An entry is committed, and a node without it wins a later election. That leader will overwrite the entry on the other nodes. The check
      also fails if any node replaces a committed entry.
    example: { record: raft/early-acknowledgement, about: The reference store ran with a planted bug that acknowledges too early. }
    advice:
    - Either the entry was not on the disks of a majority, or a voter did not compare logs. Look at who voted, and what each had stored.
  - name: monotonic
    meaning: >-
      A node reports term 7, and later term 6. The check also fails if a commit index or an applied index decreases while the node keeps
      running, if a node changes its vote within a term, or if a leader loses entries of its log.
    example: { bug: M04, scenario: torn-connections, flags: --rate 100, seed: 1 }
    advice:
    - Look whether the node restarted between the two samples. If so, it had not synced what it reported. If not, read its log at that time.
  - name: applied_within_commit
    meaning: >-
      A node reports that it has applied entry 120, and that 110 is committed. The entries in between may still be replaced, although clients
      can already see their effect.
    example:
      record: raft/damage-repaired
      alter: { file: timeline.json, from: '"applied": ', to: '"applied": 99' }
      about: In a run of the reference store, the applied index of one sample was raised.
    advice:
    - Make sure that the node reports both indexes of the same moment. If it does, look at how it sets them after a restart or a snapshot.
  - name: same_state
    meaning: >-
      Two nodes report the same applied index, and different digests of their data. So one has skipped an entry, applied one twice, or
      loaded a wrong snapshot. Clients notice that only once they read the affected key at that node.
    example: { record: zookeeper/interrupted-sync, about: Nodes of ZooKeeper 3.8.0 were killed in turn while followers were catching up. }
    advice:
    - Find the node whose digest differs from the majority's, and read its log from its last restart or snapshot on.
    - For your own store, a digest has to depend on the data alone. `chaos doctor FILE` tries that.
    limits:
    - With a store file, different digests are inconclusive if no two nodes ever had the same one, or if all nodes return the same values.
  - name: damage_noticed
    meaning: >-
      A fault flips a bit in the files of a node, and the node starts on them as if nothing had happened. It may now serve wrong data, or
      vote with a log that lacks committed entries.
    example:
      record: raft/damage-repaired
      alter: { file: facts.json, from: '"unreported_damage": [', to: '"unreported_damage": ["n3"' }
      about: In a run of the reference store, the node's report of its damage was removed.
    advice:
    - Read the evidence of the fault in the report, which names the damaged file. Check whether a checksum covers that part of it.
  - name: online
    meaning: >-
      Responses and samples are checked while the load runs. The first violation that nothing can excuse
      [stops the run](verdicts.md#violations), and pauses all nodes, so their files stay as they were. This check only says
      that the run was stopped, and why.
    example: { record: etcd/old-reads, about: A leader of etcd 3.4.23 was paused and replaced. It then answered a read from its old state. }
    advice:
    - Look up the check that the message names, or else the other check that has failed. The data and logs of the nodes are in `nodes` of
      the run folder.
    - To see what else would have gone wrong, repeat the run with `--keep-going`.
    limits:
    - A finding does not stop the run if the store's guarantees may allow it, or if damaged files or a misread answer may explain it. Such a
      finding is judged at the end.
    - A run stops early only with `--evidence all`. The nodes of a cluster that was running already are not paused.

- heading: Liveness
  sections:
  - name: no_crashes
    meaning: >-
      A node is killed, and at its restart it exits with an error. The check also fails if a node exits while it runs, or does not get ready
      in time. A node may exit on purpose after a disk error or after its removal from the cluster, but it must not crash.
    example: { record: zookeeper/empty-log, about: A follower of ZooKeeper 3.8.0 was killed just after it had created a log file. }
    advice:
    - Read the node's last log lines in the verdict. Its whole log is `nodes/NAME/log` in the run folder.
    - If the node was only slow to start, raise `node.starts_within` in the store file.
    limits:
    - If a node starts too late, but the machine stalled for a tenth of the time that the start took, the check is inconclusive.
    - A node that refuses to start on files that a fault has damaged has not crashed. The run repairs its files.
  - name: crash_states
    meaning: >-
      During the run, the files of a node are copied at many moments, each with what was not synced yet. Afterwards the node is started on
      these [crash states](fault-models.md). If it does not start, that is a liveness violation. If a one-node cluster has lost an
      acknowledged write, that is a violation.
    example: { record: etcd/first-start-cut, about: The power was cut during the first start of etcd 3.7.5. }
    advice:
    - Repeat it with the `chaos replay` command in the verdict, which depends on no timing.
    - Start the store by hand on a copy of `crash-states/N/data` in the run folder. If the run has found out which lost unsynced change
      causes the failure, the verdict names it.
  - name: recovers_within
    meaning: >-
      The leader is killed, and the two other nodes can reach each other. If no write is acknowledged within the deadline, the check fails,
      even though the fault is still in force. It also fails if the store barely works: fewer than ten writes succeed in a whole deadline,
      while ten others hang. Time [without a majority](verdicts.md#what-a-fault-can-excuse) does not count.
    example: { record: galera/slow-leave, about: A node of Galera left the cluster while the links were slow. }
    advice:
    - Look in the timeline whether writes ever came back. If not, read the last error in the verdict, and the logs of the nodes.
    - "If the store was only slow, write a longer deadline into the scenario, such as `checks: { recovers_within: 30s }`."
    - To try a deadline without a new run, use `chaos check RUN --recovers-within 30s`.
    limits:
    - An outage counts only while clients keep asking, with pauses of at most a third of the deadline. If they write too seldom or give up
      too soon, the check is inconclusive, and says whether to raise their `rate` or their `timeout`.
    - The store has to serve under delays of up to 50 ms, or of a quarter of the failover time if the scenario has one. Under longer ones, a
      missed deadline may be inconclusive.
    - A store file can demand less under `episodes`, with `survives_delays`, `survives_slow_disks`, `survives_total_outages` and
      `settle_time`.
    - In a sharded store, the deadline applies to each key separately.
  - name: serves_clients
    meaning: >-
      Writes succeed again after an election, but every read hangs. The check fails if one kind of request gets no answer from any node for
      a whole deadline, while a majority is up and connected. The deadline is that of [`recovers_within`](#recovers_within).
    example: { record: galera/slow-leave, about: A node of Galera left the cluster while the links were slow. }
    advice:
    - If `recovers_within` has failed too, begin there. Otherwise look at what this kind of request waits for in the store.
    - If the store was only slow, raise `recovers_within`.
    limits:
    - The kinds of requests are reads, each kind of write, transactions, requests for locks, scans, watches and sessions. For most kinds,
      the deadline is extended by twice the clients' timeout.
    - Scans, watches and sessions have to be served only while no node is affected by a fault, and transactions only if their clients can
      reach the leader.
    - If injected delays exceed a sixteenth of the timeout of a transaction or of a request for a lock, a missed deadline is inconclusive.
  - name: nodes_serve
    meaning: >-
      The cluster works, but the clients of n3 get no answers, although no fault affects n3 any more. Each node has to keep serving the
      kinds of requests that all nodes served before the first fault. The deadline is that of [`recovers_within`](#recovers_within).
    example: { record: postgres/clock-jump, about: The clock of a primary of PostgreSQL jumped. It was then replaced but not demoted. }
    advice:
    - Read the log of the node that the verdict names, from the end of its last fault on.
    - If the node was only slow, raise `recovers_within`.
    limits:
    - The check applies only if every node has clients.
  - name: serves_again
    meaning: >-
      All faults are healed, and the load has ended. Now `chaos` makes one more write, and asks each node for
      each service, such as a read, a watch, or taking over as the leader. The check fails if
      the write or one of these does not succeed. It finds a node that stays broken although the load did not need it.
    example: { record: zookeeper/empty-log, about: A node of ZooKeeper 3.8.0 did not start again after a fault. }
    advice:
    - If [`no_crashes`](#no_crashes) has failed too, begin there, because a node that is down cannot serve.
    - Otherwise read the log of the node that the verdict names, and look for its last error.
    - If the node was only slow, raise `converges` under `checks` in the scenario. For the write after the load, a built-in store has 15 s,
      which no setting changes.
    limits:
    - "`checks.services` says which services are requested, and the check's message names those that were left out. These requests write the
      key `whitewater-services`."
    - >-
      No node is asked for its services with `recovers_within: false`, or if the store shards its keys. A node that may hold damaged files
      is left out.
    - "A restart may cure a node that can no longer lead, and so hide the bug. With `services: before-restarts`, nodes are also asked before
      each episode that may restart them. Use that only for some runs: it keeps logs and terms short, which hides other bugs."
    - For your own store, the deadline of the write after the load is `recovers_within`, but at least 15 s. If the store file assumes
      `exact-samples`, that deadline is always 15 s.
  - name: requests_finish
    meaning: >-
      A fault asks the store to add a member, and the change neither succeeds nor ends within the deadline, although the nodes that it needs
      are healthy.
    example:
      bug: H13
      scenario: >-
        { name: joint, duration: 8s, workload: { rate: 50/s }, checks: { recovers_within: 2s, converges: 3s },
          faults: [latency: { target: all, links: peers, delay: 40ms, jitter: 20ms, at: 1s, for: 3s }, membership: { at: 2s, for: 2s },
            kill: { target: leader, at: 2150ms, for: 300ms }] }
      flags: --evidence service
      seed: 1
    advice:
    - Read the evidence of that fault in the report, which has the store's last answer. An earlier request may still block this one.
    - If the store was only slow, raise `recovers_within` or `converges`.
    limits:
    - Except in the reference store, a membership change has to make progress only while no fault affects a node, and its deadline is
      extended by `recovers_within`.
    - If no request of its kind has succeeded in the run, the command in the store file may be wrong. The check is then inconclusive, unless
      the file assumes `correct-adapter`.
  - name: catches_up
    meaning: >-
      A follower returns from a partition, and stays at its old index while the load goes on. Clients may notice nothing, but the cluster
      now tolerates one failure fewer. In a store that may roll data back, the check also fails if two nodes both stay leader.
    example: { record: postgres/slow-start, about: Patroni exited at its start. Its node never caught up. }
    advice:
    - Read the logs of that node and of the leader, and look for a transfer of a snapshot that fails or never begins.
    - If the node was only slow, raise `converges`, or lower the rate of the load.
    limits:
    - The check is skipped unless the store reports an index and has the assumption `comparable-indexes`.
    - A node that falls behind under the full load, but catches up under a lighter one, passes.
  - name: converges
    meaning: >-
      All faults are healed and nothing is written any more, but the data of one node still differs from that of the rest. Nodes are compared by their
      indexes and digests if they report any, and otherwise by reading each key at each node. The verdict gives the index of each node,
      and in parentheses its digest.
    example: { record: nats/slow-rollback, about: A former leader of NATS stayed behind the other replicas. }
    advice:
    - Read the log of the node that differs, `nodes/NAME/log` in the run folder. If it was still catching up, raise `converges` under `checks` in the scenario.
  - name: elections_end
    meaning: >-
      No fault begins or ends, and still the nodes keep replacing their leader for a whole deadline. Each leader lasts less than a quarter of
      that deadline. Some writes may succeed in between, so [`recovers_within`](#recovers_within) can miss this.
    advice:
    - Look in the timeline which node begins each election, and read in its log why.
    - Compare the election timeout of the store with the delays of its links and disks.
    limits:
    - The check is skipped if the store reports no terms. It does not apply while a fault slows a node or skews a clock.
  - name: latency
    meaning: >-
      The scenario demands a p99 of 50 ms, and an election keeps more than one operation in a hundred waiting for longer. That is a liveness
      violation. An operation that did not succeed counts as infinitely slow.
    example:
      about: The leader of the reference store was killed four times in a simulated run.
      simulated: >-
        { name: fast, duration: 20s, workload: { rate: 100/s }, checks: { latency: { p99: 50ms } },
          faults: [kill: { target: leader, at: 3s, for: 2s, every: 4s, times: 4 }] }
    advice:
    - See in the timeline whether the slow operations belong to a fault. The limit covers the whole load, also during faults.
    - If the check is inconclusive for lack of operations, make the run longer, or limit a lower percentile.
    limits:
    - The check exists only if the scenario limits `p50`, `p90`, `p95`, `p99`, `p99.9` or `max` under `checks.latency`. Auxiliary clients
      and final reads do not count.
    - Response time counts from the scheduled start of an operation. In a closed loop and in groups of clients, it counts from the first
      attempt, so an outage slows down only the few operations that are open.
    - A limit can be judged only if ten operations lie above its percentile, so `p99` needs 1,000 operations. The check is also inconclusive
      if the load generator or a stall of the machine explains the slow responses.
    - In the simulator, response times are simulated too.

- heading: Whether the run was a test
  sections:
  - name: faults_effective
    meaning: >-
      A partition that no traffic crosses tests nothing. So each fault has to prove its effect. If it does
      not, the run is inconclusive. In drawn episodes, a share of the faults is enough.
    example: { record: etcd/fault-without-effect, about: The only fault waited for a term that never came. }
    advice:
    - Read the evidence of the fault in the report, and change its target, its time or its length.
    - If some faults are expected to miss, lower `checks.effective_faults`.
    limits:
    - However low that share is, the run is inconclusive if it had two or more partitions between nodes and none took effect. The same holds
      for each kind of fault that ends or suspends a node.
  - name: traffic
    meaning: >-
      A run with few operations passes almost any store. So it is inconclusive with fewer than 100 acknowledged operations, with fewer than ten
      acknowledged writes before or after the faults, or if no read could have shown a lost write.
    example: { record: etcd/thin-load, about: A scenario on etcd demanded more operations than its load had. }
    advice:
    - Raise `rate` or `duration`, and leave time before the first fault and after the last one.
    - "If no read could have shown a loss, add `fresh_keys: 50%` to the workload. These keys are never overwritten."
  - name: history
    meaning: >-
      Each completion needs its invocation, and a process has only one operation open at a time. Events that break these rules cannot be
      checked, so the run is inconclusive. This says nothing about the store.
    example:
      record: etcd/short-store-file
      alter: { file: history.jsonl, from: '"type":"invoke"', to: '"type":"ok"' }
      about: In a run of etcd, an invocation was turned into a completion.
    advice:
    - If the history is from your own tool, mend the event that the message names. [Files and histories](files.md) has the format.
    - If `chaos` has recorded it and nobody has edited it, that is [a bug of Whitewater](failures.md#if-whitewater-is-wrong).
  - name: complete
    meaning: >-
      A history ends in the middle of an event, because its writer was killed or a copy was cut short. What is there is checked, and a
      violation in it counts. But the missing part might have shown one, so there is no pass.
    example:
      record: etcd/short-store-file
      truncate: history.jsonl
      about: The history of a run of etcd was cut in half.
    advice:
    - Copy the run folder again, or repeat the run.

- heading: Only in the simulator
  sections:
  - name: one_vote_per_term
    meaning: >-
      A node votes for n1, and in the same term for n2. Both may now get a majority. The simulator sees each vote, so it reports this before
      two leaders exist.
    example: { bug: M05, scenario: leader-kill, flags: --rate 100, seed: 1 }
    advice:
    - &replay The same seed gives the same run. Read the last messages in the report, and shrink the run with `chaos shrink RUN`.
  - name: durable_promises
    meaning: >-
      A node sends its vote, or acknowledges an entry, while that is not on its disk yet. A power cut at this moment would make it break its
      word. The check also fails if a node restarts without something that it had acknowledged.
    example: { bug: M03, scenario: leader-kill, flags: --rate 100, seed: 1 }
    advice: [*replay]
  - name: committed_by_majority
    meaning: >-
      A leader commits an entry that is on too few disks. The nodes without it could then elect one of their own, which would overwrite it.
    example: { bug: M45, scenario: leader-isolated, flags: --rate 100, seed: 1 }
    advice: [*replay]
  - name: fresh_reads
    meaning: >-
      A deposed leader answers a read, while its successor has committed further entries. The check fails even if those entries did not
      change the key that was read. So it finds the bug long before a client gets a stale value.
    example: { bug: M37, scenario: leader-isolated, flags: --rate 100, seed: 1 }
    advice: [*replay]
  - name: true_answers
    meaning: >-
      A deposed leader tells a client that its write was not executed, but the entry is in its log, and the next leader commits it. The client
      may then send the write again.
    example: { bug: M13, scenario: flapping-leader, flags: --rate 100, seed: 1 }
    advice: [*replay]
  - name: state_digests
    meaning: >-
      Two nodes have applied the log up to the same entry, and their data or their sessions differ. This is [`same_state`](#same_state),
      without waiting for a sample.
    example: { bug: M14, scenario: leader-kill, flags: --rate 100, seed: 1 }
    advice: [*replay]
  - name: membership
    meaning: >-
      A leader begins a change before the previous one is committed, or a node keeps using a configuration whose entry it has removed from
      its log. Two majorities without a common node may then exist.
    example: { bug: M17, scenario: episodes, seed: 2 }
    advice: [*replay]
  - name: log_kept
    meaning: >-
      A follower receives a snapshot, and meanwhile the leader compacts the entries after it. The follower then needs another snapshot, and
      under load it may never catch up.
    example: { bug: M58, scenario: episodes, seed: 2 }
    advice: [*replay]
  - name: snapshots_taken_in
    meaning: >-
      A follower refuses a snapshot because its own log is longer, although that log conflicts with the leader's. The leader sends it again
      and again, and the follower never catches up.
    example: { bug: M22, scenario: episodes, seed: 2 }
    advice: [*replay]
  - name: message_storm
    meaning: >-
      Two nodes answer each other's messages without end, so simulated time hardly advances. The simulator stops such a run, as a liveness
      violation.
    advice:
    - Read the last messages in the report, and find the request whose answer causes the same request again.
