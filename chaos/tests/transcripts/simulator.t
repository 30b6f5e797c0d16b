A simulated run is recorded, and can be replayed.

  $ cat >short.yaml <<END
  > name: short
  > duration: 6s
  > workload: { rate: 50/s }
  > checks: { recovers_within: 4s }
  > faults: [kill: { target: leader, at: 1s, for: 500ms }]
  > END
  $ chaos run short.yaml --engine sim --seed 7 --out run 2>/dev/null | grep -vE '^  (most frequent|further) error \('
  PASS  none of[..]
    store:  raft[..], simulated
    all[..]
    not tried:[..]
    load:[..]
    faults: 1 of 1 took effect
    cost:[..]
    rerun:[..]
    page:   run/report.html
  $ ls run/messages.json; grep -oE "id=\"faults-lane\"|on raft $(chaos --version | cut -d ' ' -f 2), simulated" run/report.html | sort -u
  ...
  id="faults-lane"
  on raft[..], simulated
  $ chaos replay run --out again --verbose 2>/dev/null && cmp {run,again}/history.jsonl
  PASS  none of 191 acknowledged writes lost: 17 read back, 174 overwritten
    store:  raft 1.1.0, simulated
    short, chaos run, 6.00 s, 3 nodes, seed 7, 2027-01-09T17:35:09Z
    all 21 checks passed
    not tried: power cuts, pauses, partitions, slow or broken links, disk faults, clock faults, membership changes, maintenance
    load:   51.5/s ok; 307 ok
    faults: 1 of 1 took effect
    cost:   0 s without a write, 0 writes lost; by kill leader n3

    What each fault cost:
    #  fault           without a write  writes lost
    1  kill leader n3              0 s            0

    Faults and recovery:
    #  fault              from       to  new leader  first write  converged  effect
    1  kill leader n3  1.000 s  1.550 s      200 ms       167 ms    50.0 ms  effective

    Passed checks:
    pass  linearizable: 381 operations on 17 keys, 0 of unknown outcome: linearizable
    pass  lost_writes: 191 acknowledged writes, all found or overwritten
    pass  index_order: 381 of 381 responses had an index, all consistent
    pass  operator_answers: 9 requests answered as done and 64 lists of members agree with all other answers
    pass  integrity: every value read was intact and had been written to its key
    pass  one_leader_per_term: 404 samples, 5 terms with a leader, never two in one term
    pass  log_matching: 404 samples, 5 terms in the logs, 33 comparisons between nodes without a conflict
    pass  leader_completeness: 404 samples, no committed entry was replaced; all 4 later leaders had them
    pass  monotonic: 404 samples, 1 restart, nothing decreased
    pass  applied_within_commit: 404 samples, no uncommitted entry was applied
    pass  same_state: 404 samples, 487 comparisons between nodes, all states equal
    pass  converges: all 3 nodes reached the same state at index 194, 0.0 s after the load
    pass  no_crashes: no node exited unexpectedly
    pass  faults_effective: 1 fault measurably took effect and was healed
    pass  traffic: 307 operations acknowledged (100 required), 0 failed, 0 unknown, 0 not sent; auxiliary clients and final reads are not counted
    pass  recovers_within: slowest recovery 0.10 s once a majority was available and a write was waiting (limit 4.00 s), after kill leader n3 at 1.00 s; no progress was required for 0.00 s in total
    pass  serves_clients: no kind of client waited in vain for 4.00 s
    pass  requests_finish: 3 of 3 requests finished, the slowest in 0.00 s; none was overdue
    pass  catches_up: no node stayed behind for 10.00 s without a fault
    pass  elections_end: no series of elections without a fault lasted 4.00 s
    pass  serves_again: a write after the run was acknowledged; all 3 nodes showed reads, snapshots, leading; not checked at each node: watches, scans, sessions (the workload has none)

    Operations and their service times:
          ok  failed  unknown     p50  p99  p99.9      max
    get  120       0        0  124 µs    -      -  80.9 ms
    put  156       0        0  806 µs    -      -   122 ms
    cas   31       0        0  796 µs    -      -  1.20 ms
    -  too few samples for this percentile
    The numbers come from the 762 events in history.jsonl. It has no planned start times, so these are service times, which exclude queueing before the store.

    rerun:  chaos run run/scenario.yaml --seed 7 --engine sim
    page:   again/report.html
  recorded: pass; reproduced

A seed gives the same run with any number of threads. Each run has two reigns or more.

  $ chaos run short.yaml --engine sim --seed 7 --repeat 4 --count-only --jobs 1 --json 2>/dev/null | sed -E 's/"took":[0-9]+//' >one
  $ chaos run short.yaml --engine sim --seed 7 --seeds 4 --jobs 3 --json 2>/dev/null | sed -E 's/"took":[0-9]+//' | cmp - one
  $ grep -oE '"(seeds|pass)":[0-9]+' one; test $(grep -oP '"reigns":\K\d+' one) -ge 8
  "pass":4
  "seeds":4

GitHub drops a summary of more than 1 MiB, also the part that was there before. So a full one stays as it is.

  $ head -c $((2 ** 20 - 20)) /dev/zero | tr '\0' x | tee full >summary.md
  > GITHUB_STEP_SUMMARY=summary.md chaos run short.yaml --engine sim --seed 7 >/dev/null && cmp full summary.md
  ...
  [..]the summary of this step[..]
  ...

With this seed, a follower acknowledges older entries after it has installed a snapshot, and gets another one. That is no violation,
since the leader has kept its log.

  $ chaos run disk-stall --engine sim --seed 1960186755 --count-only
  ...

Every output of a failed run names a command that explains it.

  $ echo '{ name: stale, duration: 3s, workload: { reads: serializable } }' >stale.yaml
  > chaos run stale.yaml --engine sim --seed 1 --out stale --junit junit.xml --summary stale.md >terminal 2>&1
  [1]
  $ chaos check stale/history.jsonl >of-history 2>&1
  [1]
  $ for file in junit.xml stale.md stale/report.html terminal of-history; do
  >   words=$(grep -o 'chaos explain [^`<]*' $file | sed -n 1p); echo $file: $($words | sed -n '1p; /What to do/p' | sed -n 1,2p)
  > done
  junit.xml: linearizable What to do
  stale.md: linearizable What to do
  stale/report.html: linearizable What to do
  terminal: linearizable What to do
  of-history: linearizable What to do

A sweep keeps its violation when its output is lost.

  $ chaos run stale.yaml --engine sim --seed 1 --seeds 1 --out sweep >/dev/full
  recorded seed 1[..]
  [..]cannot write to standard output[..]
  [1]

A panic of the suite itself, which `WHITEWATER_PANIC` plants, ends a series of runs with an error, and with no pass.

  $ WHITEWATER_PANIC=thread chaos run alone --engine sim --repeat 3 2>&1 | grep -oE '`chaos` panicked: a planted panic|PASS' | uniq
  `chaos` panicked: a planted panic
  [5]
  $ WHITEWATER_PANIC=caller chaos run alone --engine sim --seeds 3 2>&1 | grep -oE '`chaos` panicked: a planted panic|PASS' | uniq
  `chaos` panicked: a planted panic
  [5]
  $ WHITEWATER_PANIC=caller chaos hunt --engine sim 2>&1 | grep -oE '`chaos` panicked: a planted panic|PASS' | uniq
  `chaos` panicked: a planted panic
  [5]
