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
    leader-kill, chaos run, 30.0 s, 3 nodes, seed 42, 2026-01-02T03:04:05Z
    not tried: power cuts, pauses, slow or broken links, disk faults, clock faults, membership changes, maintenance
    load:              378/s ok of 400/s offered; 11,350 ok, 408 failed, 241 unknown
    longest write gap: 708 ms from 10.994 s
    faults:            4 of 4 took effect
    recovery:          702 ms to the first write; the slowest, after kill leader n1
    most frequent error (408 of 649): unavailable: no leader

    Faults and recovery:
    #  fault                         from        to  new leader  first write  converged  effect
    1  kill leader n2             5.000 s   7.200 s      412 ms       455 ms     310 ms  effective
    2  kill leader n1            11.000 s  13.150 s      618 ms       702 ms     280 ms  effective
    3  kill leader n3            17.000 s  19.190 s      388 ms       431 ms     350 ms  effective
    4  isolate leader n2 (drop)  23.000 s  27.060 s      590 ms       655 ms     520 ms  effective

    Passed checks:
    pass  linearizable: 11,999 operations on 16 keys, 241 of them unknown; all 16 keys are linearizable.
    pass  lost_writes: 5,871 acknowledged writes, each read back or overwritten by a later one.
    pass  recovers_within: First write 702 ms after the injection at worst; 5 s were allowed.

    Operations and their response times:
          rate     ok  failed  unknown      p50     p99  p99.9     max
    get  188/s  5,650     197      129   663 µs  306 ms      -  673 ms
    put  190/s  5,700     211      112  1.32 ms  266 ms      -  693 ms
    -  too few samples for this percentile

    Errors:
    times  operations        error
      408  197 get, 211 put  unavailable: no leader
      241  129 get, 112 put  deadline exceeded after 1 s

    The measurement:
    generator: 11 % of a core, with the proxies; 14 redirects, 31 retries

    rerun:  chaos run scenarios/leader-kill.yaml --seed 42
    record: chaos-pass
  $ reports show chaos-violation
  VIOLATION  A read on k7 returned a value that had been overwritten before the read began.
    stale-leader, chaos run, 15.0 s, 3 nodes, seed 7, 2026-01-02T03:04:05Z
    proof:  key k7: Process 11 read “c3-41” from n2 at 8.137 s, but the write of “c5-12” was acknowledged by n1 at 8.120 s, before that read began, and nobody wrote “c3-41” again.
               invoked   completed  node  operation                                      index
            8.101000 s  8.108000 s  n1    write “c3-41” → ok                               912
            8.112000 s  8.120000 s  n1    write “c5-12” → ok                               915
            8.116000 s  8.150000 s  –     write “c9-2” → unknown                             –
            8.124000 s  8.129000 s  n1    cas “c3-41” to “c7-9” → failed, found “c5-12”    915
            8.131000 s  8.137000 s  n2    read → “c3-41”                                   912
    events: 0.032 s  role       n2 is leader
            6.000 s  fault      isolate leader n2 (drop)
            7.000 s  fault      latency +20 ms to n3
            7.031 s  role       n2 is follower
            7.034 s  role       n1 is leader
            8.129 s  client     n1 in term 2: cas “c3-41” to “c7-9” → failed, found “c5-12”
            8.131 s  client     the read of the violation is invoked
            8.137 s  violation  n2 in term 1: read → “c3-41”
    load:              289/s ok of 300/s offered; 4,342 ok, 97 failed, 61 unknown
    longest write gap: 654 ms from 6.001 s
    faults:            1 of 2 took effect
    recovery:          655 ms to the first write; the slowest, after isolate leader n2 (drop)
    most frequent error (97 of 158): unavailable: no leader

    Faults and recovery:
    #  fault                        from               to  new leader  first write  converged  effect
    1  isolate leader n2 (drop)  6.000 s         10.070 s      590 ms       655 ms     520 ms  effective
    2  latency +20 ms to n3      7.000 s  never confirmed           –            –          –  no effect shown (no byte passed the link while it was slowed)

    Checks:
    violation     linearizable: k7 is not linearizable; 15 other keys are.
    inconclusive  recovers_within: One fault was never confirmed healed.

    Passed checks:
    pass  lost_writes: 1,702 acknowledged writes, all found.

    Operations and their response times:
           rate     ok  failed  unknown      p50      p99  p99.9     max
    get   147/s  2,204      48       33   604 µs  2.82 ms      -  625 ms
    put   116/s  1,742      41       24  1.20 ms  29.5 ms      -  579 ms
    cas  26.4/s    396       8        4  1.23 ms        -      -  643 ms
    -  too few samples for this percentile

    Errors:
    times  operations             error
       97  48 get, 41 put, 8 cas  unavailable: no leader
       61  33 get, 24 put, 4 cas  deadline exceeded after 1 s

    The measurement:
    generator: 11 % of a core, with the proxies; 14 redirects, 31 retries

    help:   chaos explain linearizable
    rerun:  chaos run scenarios/stale-leader.yaml --seed 7
    report: chaos pack chaos-violation
    record: chaos-violation
  $ reports show load
  VALID  These measurements are valid: the load generator kept to its schedule.
    steady-2000, load run, 20.0 s, 3 nodes, seed 11, 2026-01-02T03:04:05Z
    load:              1,988/s ok of 1,988/s offered; 39,754 ok
    longest write gap: 21.9 ms from 9.000 s

    Operations and their response times:
               rate      ok  failed  unknown      p50      p99    p99.9      max
    get     1,395/s  27,902       0        0   640 µs  23.8 ms  29.6 ms  36.4 ms
    put       496/s   9,924       0        0  1.28 ms  25.3 ms        -  40.9 ms
    delete   96.4/s   1,928       0        0  1.26 ms  24.7 ms        -  36.4 ms
    -  too few samples for this percentile

    The measurement:
    generator: 11 % of a core; 14 redirects, 31 retries

    rerun:  loadgen run --rate 2000/s --mix read=70,write=25,delete=5 --duration 20s --seed 11
    record: load
    page:   load/report.html
  $ reports show partial
  NO VERDICT  The run was interrupted or never checked, so its record does not show whether the store is correct.
    interrupted-run, chaos run, 4.00 s, 3 nodes, seed 5, 2026-01-02T03:04:05Z
    note: This run ended early; its record ends there.
    note: load.json is missing: the numbers come from the 479 events in history.jsonl. It has no planned start times, so these are service times, which exclude queueing before the store.
    note: history.jsonl ends inside line 480: its writer was stopped.
    load:              57.2/s ok; 229 ok, 10 failed, 1 unknown
    longest write gap: 201 ms from 1.984 s
    most frequent error (10 of 10): unavailable: no leader

    Operations and their service times:
          ok  failed  unknown      p50  p99  p99.9      max
    get  115       5        0  1.66 ms    -      -  5.27 ms
    put  114       5        1  1.44 ms    -      -  8.54 ms
    -  too few samples for this percentile

    Errors:
    times  operations    error
       10  5 get, 5 put  unavailable: no leader

    rerun:  chaos run scenarios/leader-kill.yaml --seed 5
    record: partial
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

  - **proof:** key k7: Process 11 read “c3-41” from n2 at 8.137 s, but the write of “c5-12” was acknowledged by n1 at 8.120 s, before that read began, and nobody wrote “c3-41” again.

  | invoked | completed | node | operation | index |
  |--:|--:|---|---|--:|
  | 8.101000 s | 8.108000 s | n1 | write “c3-41” → ok | 912 |
  | 8.112000 s | 8.120000 s | n1 | write “c5-12” → ok | 915 |
  | 8.116000 s | 8.150000 s | – | write “c9-2” → unknown | – |
  | 8.124000 s | 8.129000 s | n1 | cas “c3-41” to “c7-9” → failed, found “c5-12” | 915 |
  | 8.131000 s | 8.137000 s | n2 | read → “c3-41” | 912 |

  - **events:**

  |  |  |  |
  |--:|---|---|
  | 0.032 s | role | n2 is leader |
  | 6.000 s | fault | isolate leader n2 (drop) |
  | 7.000 s | fault | latency +20 ms to n3 |
  | 7.031 s | role | n2 is follower |
  | 7.034 s | role | n1 is leader |
  | 8.129 s | client | n1 in term 2: cas “c3-41” to “c7-9” → failed, found “c5-12” |
  | 8.131 s | client | the read of the violation is invoked |
  | 8.137 s | violation | n2 in term 1: read → “c3-41” |

  - **help:** `chaos explain linearizable`
  - **rerun:** `chaos run scenarios/stale-leader.yaml --seed 7`
  - **report:** `chaos pack chaos-violation`

  chaos run, 15.0 s, 3 nodes, seed 7, 2026-01-02T03:04:05Z

  - **load:** 289/s ok of 300/s offered; 4,342 ok, 97 failed, 61 unknown
  - **longest write gap:** 654 ms from 6.001 s
  - **faults:** 1 of 2 took effect
  - **recovery:** 655 ms to the first write; the slowest, after isolate leader n2 (drop)

  most frequent error (97 of 158): unavailable: no leader

  #### Faults and recovery

  | \# | fault | from | to | new leader | first write | converged | effect |
  |--:|---|--:|--:|--:|--:|--:|---|
  | 1 | isolate leader n2 (drop) | 6.000 s | 10.070 s | 590 ms | 655 ms | 520 ms | effective |
  | 2 | latency +20 ms to n3 | 7.000 s | never confirmed | – | – | – | **no effect shown** (no byte passed the link while it was slowed) |

  #### Checks

  |  |  |
  |---|---|
  | **violation** | linearizable: k7 is not linearizable; 15 other keys are. |
  | **inconclusive** | recovers\_within: One fault was never confirmed healed. |

  <details><summary>Passed checks</summary>

  |  |  |
  |---|---|
  | pass | lost\_writes: 1,702 acknowledged writes, all found. |

  </details>

  #### Operations and their response times

  |  | rate | ok | failed | unknown | p50 | p99 | p99.9 | max |
  |---|--:|--:|--:|--:|--:|--:|--:|--:|
  | get | 147/s | 2,204 | 48 | 33 | 604 µs | 2.82 ms | - | 625 ms |
  | put | 116/s | 1,742 | 41 | 24 | 1.20 ms | 29.5 ms | - | 579 ms |
  | cas | 26.4/s | 396 | 8 | 4 | 1.23 ms | - | - | 643 ms |

  \-  too few samples for this percentile

  #### Errors

  | times | operations | error |
  |--:|---|---|
  | 97 | 48 get, 41 put, 8 cas | unavailable: no leader |
  | 61 | 33 get, 24 put, 4 cas | deadline exceeded after 1 s |

  #### The measurement

  - **generator:** 11 % of a core, with the proxies; 14 redirects, 31 retries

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
