The commands for one run.

  $ cp -r $PACKAGE/tests/fixtures/* .

`render` writes the page, into the run folder by default, and prints its path.

  $ reports render load --out page.html; head -c 15 page.html
  page.html
  <!DOCTYPE html>
  $ reports render load; test -f load/report.html
  load/report.html
  $ refusal reports render load --out absent/page.html
  error: cannot write absent/page.html: No such file or directory (os error 2)
  [5]
  $ refusal reports render
  error: the following required arguments were not provided:
    <RUN>
  [2]

`show` prints a short summary that ends with the command, or a document, or Markdown with the checks that have failed.

  $ reports show chaos-pass
  PASS  Every check passed, all 4 faults had a measured effect, and 16 keys saw enough traffic to tell.
    chaos run leader-kill, 30.0 s, 3 nodes, seed 42, 2026-01-02T03:04:05Z
    pass         linearizable: 11,999 operations on 16 keys, 241 of them unknown; all 16 keys are linearizable.
    pass         lost_writes: 5,871 acknowledged writes, each read back or overwritten by a later one.
    pass         recovers_within: First write 702 ms after the injection at worst; 5 s were allowed.
    load: 378/s ok of 400/s offered; 11,350 ok, 408 failed, 241 unknown, 0 unsent; longest write gap 708 ms from 10.994 s
    get    response time  p50 663 µs  p99 306 ms  p99.9 too few samples  max 673 ms
    put    response time  p50 1.32 ms  p99 266 ms  p99.9 too few samples  max 693 ms
    most frequent error (408 of 649): unavailable: no leader
    #1 kill leader n2 at 5.000 s: effective, new leader 412 ms, first write 455 ms, write gap 449 ms, converged 310 ms
    #2 kill leader n1 at 11.000 s: effective, new leader 618 ms, first write 702 ms, write gap 690 ms, converged 280 ms
    #3 kill leader n3 at 17.000 s: effective, new leader 388 ms, first write 431 ms, write gap 420 ms, converged 350 ms
    #4 isolate leader n2 (drop) at 23.000 s: effective, new leader 590 ms, first write 655 ms, write gap 640 ms, converged 520 ms
    rerun: chaos run scenarios/leader-kill.yaml --seed 42
  $ reports show chaos-violation
  VIOLATION  A read on k7 returned a value that had been overwritten before the read began.
    help:   chaos explain linearizable
    chaos run stale-leader, 15.0 s, 3 nodes, seed 7, 2026-01-02T03:04:05Z
    violation    linearizable: k7 is not linearizable; 15 other keys are.
    inconclusive recovers_within: One fault was never confirmed healed.
    pass         lost_writes: 1,702 acknowledged writes, all found.
    load: 289/s ok of 300/s offered; 4,342 ok, 97 failed, 61 unknown, 0 unsent; longest write gap 654 ms from 6.001 s
    get    response time  p50 604 µs  p99 2.82 ms  p99.9 too few samples  max 625 ms
    put    response time  p50 1.20 ms  p99 29.5 ms  p99.9 too few samples  max 579 ms
    cas    response time  p50 1.23 ms  p99 too few samples  p99.9 too few samples  max 643 ms
    most frequent error (97 of 158): unavailable: no leader
    #2 latency +20 ms to n3 at 7.000 s: NO EFFECT SHOWN (no byte passed the link while it was slowed), never confirmed healed
    #1 isolate leader n2 (drop) at 6.000 s: effective, new leader 590 ms, first write 655 ms, write gap 640 ms, converged 520 ms
    rerun: chaos run scenarios/stale-leader.yaml --seed 7
  $ reports show load
  VALID  These measurements are valid: the load generator kept to its schedule.
    load run steady-2000, 20.0 s, 3 nodes, seed 11, 2026-01-02T03:04:05Z
    load: 1,988/s ok of 1,988/s offered; 39,754 ok, 0 failed, 0 unknown, 0 unsent; longest write gap 21.9 ms from 9.000 s
    get    response time  p50 640 µs  p99 23.8 ms  p99.9 29.6 ms  max 36.4 ms
    put    response time  p50 1.28 ms  p99 25.3 ms  p99.9 too few samples  max 40.9 ms
    delete response time  p50 1.26 ms  p99 24.7 ms  p99.9 too few samples  max 36.4 ms
    rerun: loadgen run --rate 2000/s --mix read=70,write=25,delete=5 --duration 20s --seed 11
  $ reports show partial
  NO VERDICT  The run was interrupted or never checked, so this page does not show whether the store is correct.
    chaos run interrupted-run, 4.00 s, 3 nodes, seed 5, 2026-01-02T03:04:05Z
    note: This run ended early; its record ends there.
    note: load.json is missing: the numbers come from the 479 events in history.jsonl. It has no planned start times, so these are service times, which exclude queueing before the store.
    note: history.jsonl ends inside line 480: its writer was stopped.
    load: 57.2/s ok; 229 ok, 10 failed, 1 unknown, 0 unsent; longest write gap 201 ms from 1.984 s
    get    service time  p50 1.66 ms  p99 too few samples  p99.9 too few samples  max 5.27 ms
    put    service time  p50 1.44 ms  p99 too few samples  p99.9 too few samples  max 8.54 ms
    most frequent error (10 of 10): unavailable: no leader
    rerun: chaos run scenarios/leader-kill.yaml --seed 5
  $ reports show --json chaos-violation | fields schema outcome exit_code checks.0.witness.key faults.1.effective load.counts.ok
  checks.0.witness.key: "k7"
  exit_code: 1
  faults.1.effective: false
  load.counts.ok: 4342
  outcome: "violation"
  schema: 1
  $ reports show --markdown chaos-violation
  ### stale-leader: violation

  A read on k7 returned a value that had been overwritten before the read began.

  **proof:** key k7: Process 11 read “c3-41” from n2 at 8.137 s, but the write of “c5-12” was acknowledged by n1 at 8.120 s, before that read began, and nobody wrote “c3-41” again.

  | invoked | completed | node | operation | index |
  |---|---|---|---|---|
  | 8.101000 s | 8.108000 s | n1 | write “c3-41” → ok | 912 |
  | 8.112000 s | 8.120000 s | n1 | write “c5-12” → ok | 915 |
  | 8.116000 s | 8.150000 s | – | write “c9-2” → unknown | – |
  | 8.124000 s | 8.129000 s | n1 | cas “c3-41” to “c7-9” → failed, found “c5-12” | 915 |
  | 8.131000 s | 8.137000 s | n2 | read → “c3-41” | 912 |

  - **help:** `chaos explain linearizable`

  | | | |
  |---|--:|---|
  | acknowledged | 4,342 | 96.49 % of 4,500 operations |
  | throughput | 289/s | 300/s offered |
  | not acknowledged | 158 | 97 failed, 61 unknown |
  | p99 | 2.82 ms | response time, get |
  | slowest | 625 ms | response time, get |
  | faults | 2 | 1 with a measured effect |
  | longest time to first write | 655 ms | isolate leader n2 (drop) |
  | longest write gap | 654 ms | from 6.001 s |

  | # | fault | effect | new leader | first write |
  |--:|---|---|--:|--:|
  | 1 | isolate leader n2 (drop) | measured | 590 ms | 655 ms |
  | 2 | latency +20 ms to n3 | **not shown** | – | – |

      chaos run scenarios/stale-leader.yaml --seed 7

A pipe is not a terminal.

  $ reports show load --color auto | has --but-not $'\e'
  $ reports show load --color always | sed -n '1s/VALID.*/VALID/p' | cat -v
  ^[[1;32mVALID

A path without a run, and a device in the place of a document.

  $ mkdir empty; refusal reports show empty
  error: empty is not a run: it has no manifest.json, history.jsonl, load.json, timeline.json or verdict.json; use the folder that `loadgen run` or `chaos run` printed
  [2]
  $ echo '{"schema": 99}' >empty/manifest.json; refusal reports show empty
  error: empty/manifest.json has schema version 99, but this tool supports only up to 1; update `reports`
  [2]
  $ ln -sf /dev/null chaos-pass/timeline.json; refusal reports show chaos-pass
  error: cannot read chaos-pass/timeline.json: it is not a regular file
  [5]

A trace has the faults, the nodes, and each invocation of the history. Older viewers merge the rows 0 and 1.

  $ reports trace chaos-violation --out trace.json
  trace.json
  $ grep -o '"ph":"[XC]","pid":[0-9]*' trace.json | sort | uniq -c; has --but-not '"tid":0' <trace.json
       45 "ph":"C","pid":3
        2 "ph":"X","pid":1
        7 "ph":"X","pid":2
       10 "ph":"X","pid":4

A damaged history disables proofs. A trace is written atomically.

  $ reports export chaos-violation -f html 2>notes | has data-proof=
  $ sed -i '1s/{/}/' chaos-violation/history.jsonl
  $ reports render chaos-violation; has 'unreadable from some point on' --but-not data-proof= <chaos-violation/report.html
  chaos-violation/report.html
  $ printf 'no history\n{}\n' >chaos-violation/history.jsonl; echo 'the one before' >chaos-violation/trace.json
  $ refusal reports trace chaos-violation
  error: chaos-violation/history.jsonl line 1 is invalid: expected ident at line 1 column 2
  [2]
  $ cat chaos-violation/trace.json*; ls -A chaos-violation
  the one before
  history.jsonl
  load.json
  manifest.json
  report.html
  timeline.json
  trace.json
  verdict.json

Manuals and completions.

  $ reports man pages >printed; ls pages/reports.1 pages/reports-render.1
  pages/reports-render.1
  pages/reports.1
  $ reports completions bash | has complete --markdown
