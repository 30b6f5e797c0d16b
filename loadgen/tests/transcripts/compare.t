`loadgen compare` on made-up runs, which `runs` of `functions.sh` writes.

A regression is reported, and sets the exit code.

  $ runs base; runs same p50=1001000 p99=5005000; runs slow slower=120
  $ loadgen compare base same
  UNCHANGED  no change beyond noise
    base:   base/0 and 5 more runs
    new:    same/0 and 5 more runs

    Medians of 6 and 6 runs:
    metric                       base      new  ratio  95 % interval   result
    throughput                5,000/s  5,000/s  1.000  1.000 to 1.000  unchanged
    response p50              1.00 ms  1.01 ms  1.001  0.995 to 1.007  unchanged
    response p99              5.03 ms  5.03 ms  1.001  0.995 to 1.007  unchanged
    response p99.9            9.04 ms  9.04 ms  1.000  0.994 to 1.006  unchanged
    service p50               1.00 ms  1.01 ms  1.001  0.995 to 1.007  unchanged
    service p99               5.03 ms  5.03 ms  1.001  0.995 to 1.007  unchanged
    service p99.9             9.04 ms  9.04 ms  1.000  0.994 to 1.006  unchanged
    client CPU per operation  20.0 µs  20.0 µs  1.000  1.000 to 1.000  unchanged
  $ loadgen compare --base "$(echo base/? | tr ' ' ,)" --new slow
  REGRESSED  worse: response p50, response p99, response p99.9, service p50, service p99, service p99.9
    base:   base/0 and 5 more runs
    new:    slow/0 and 5 more runs

    Medians of 6 and 6 runs:
    metric                       base      new  ratio  95 % interval   result
    throughput                5,000/s  5,000/s  1.000  1.000 to 1.000  unchanged
    response p50              1.00 ms  1.21 ms  1.200  1.193 to 1.207  regressed
    response p99              5.03 ms  6.03 ms  1.200  1.193 to 1.207  regressed
    response p99.9            9.04 ms  10.9 ms  1.200  1.193 to 1.207  regressed
    service p50               1.00 ms  1.21 ms  1.200  1.193 to 1.207  regressed
    service p99               5.03 ms  6.03 ms  1.200  1.193 to 1.207  regressed
    service p99.9             9.04 ms  10.9 ms  1.200  1.193 to 1.207  regressed
    client CPU per operation  20.0 µs  20.0 µs  1.000  1.000 to 1.000  unchanged
  [1]
  $ loadgen compare slow base | grep -e '^[A-Z]' -e '^ *response p99'
  IMPROVED  better: response p50, response p99, response p99.9, service p50, service p99, service p99.9
    response p99              6.03 ms  5.03 ms  0.833  0.828 to 0.838  improved
    response p99.9            10.9 ms  9.04 ms  0.833  0.828 to 0.838  improved
  $ loadgen compare base slow --noise 50% | sed -n 1p
  UNCHANGED  no change beyond noise
  $ loadgen compare base slow --json | fields comparison.verdict 'comparison.metrics.2.(metric|change|ratio|interval.low)'
  comparison.metrics.2.change: "regressed"
  comparison.metrics.2.interval.low: 1.19[..]
  comparison.metrics.2.metric: "response p99"
  comparison.metrics.2.ratio: 1.2[..]
  comparison.verdict: "regressed"
  [1]

An improvement does not hide a metric that varies too much to rule out a regression.

  $ runs fast slower=80; loadgen compare base fast --fail-on undecided | sed -n 1p
  IMPROVED  better: response p50, response p99, response p99.9, service p50, service p99, service p99.9
  $ runs fast slower=80 cpu='(7 + n) * 100000000'; loadgen compare base fast --fail-on undecided | grep undecided
  UNDECIDED  better: response p50, response p99, response p99.9, service p50, service p99, service p99.9; undecided: client CPU per operation
    client CPU per operation  20.0 µs  19.0 µs  0.949  0.700 to 1.200  undecided
  [98]
  $ loadgen compare base fast | grep undecided
  UNDECIDED  better: response p50, response p99, response p99.9, service p50, service p99, service p99.9; undecided: client CPU per operation
    client CPU per operation  20.0 µs  19.0 µs  0.949  0.700 to 1.200  undecided

One run a side is undecided.

  $ runs thrice slower=300; loadgen compare base/0 thrice/0
  UNDECIDED  the data neither shows nor excludes a change; use more runs
    base:   base/0
    new:    thrice/0

    One run on each side:
    metric                       base      new  ratio  95 % interval  result
    throughput                5,000/s  5,000/s  1.000  n/a            undecided
    response p50              1.00 ms  3.00 ms  3.000  n/a            undecided
    response p99              5.00 ms  15.0 ms  3.000  n/a            undecided
    response p99.9            9.00 ms  27.0 ms  3.000  n/a            undecided
    service p50               1.00 ms  3.00 ms  3.000  n/a            undecided
    service p99               5.00 ms  15.0 ms  3.000  n/a            undecided
    service p99.9             9.00 ms  27.0 ms  3.000  n/a            undecided
    client CPU per operation  20.0 µs  20.0 µs  1.000  n/a            undecided

    note: one run a side cannot show run-to-run noise; use at least 6 a side

The checks of the new runs matter more than numbers.

  $ for is in violation inconclusive; do
  >   runs $is count=1
  >   echo '{"outcome": "IS", "reason": "", "checks": [{"name": "linearizable", "status": "IS", "detail": ""}]}' |
  >     sed s/IS/$is/g >$is/0/verdict.json
  > done
  $ loadgen compare base/0 violation/0 --fail-on undecided | sed -n 1p
  BROKEN  the new runs have violations: linearizable in 1 of 1 run (not checked in the base)
  [1]
  $ loadgen compare base/0 inconclusive/0 --fail-on undecided | sed -n 1p
  INCONCLUSIVE  some checks of the new runs are inconclusive: linearizable in 1 of 1 run (not checked in the base)
  [98]

Runs under different conditions need `--force`. An older run does not say whether it had TLS.

  $ runs large value_size=1024; refusal loadgen compare base/0 large/0
  error: the runs have different conditions, so their results are not comparable:
    value_size: 256 and 1024 (in large/0)
  repeat them under the same conditions, or pass --force to compare anyway
  to see two stores, versions or settings next to each other, pass --side-by-side
  [2]
  $ loadgen compare base/0 large/0 --force | grep 'compared anyway'
    value_size  256   1024  large/0  compared anyway
  $ loadgen compare base/0 large/0 --json 2>/dev/null | fields comparison.verdict differences.0.difference.what
  comparison.verdict: "not-comparable"
  differences.0.difference.what: "value_size"
  [2]
  $ runs plain configuration='"tls": false'; runs tls configuration='"tls": true'; refusal loadgen compare plain/0 tls/0
  error: the runs have different conditions, so their results are not comparable:
    tls: false and true (in tls/0)
  repeat them under the same conditions, or pass --force to compare anyway
  to see two stores, versions or settings next to each other, pass --side-by-side
  [2]
  $ loadgen compare base/0 tls/0 | sed -n 1p
  UNDECIDED  the data neither shows nor excludes a change; use more runs

Mistakes on the command line.

  $ refusal loadgen compare
  error: give two runs or directories of runs, `compare BASE NEW`, or several per side, `compare --base a,b,c --new d,e,f`
  [2]
  $ refusal loadgen compare base/0
  error: the following required arguments were not provided:
    <NEW>
  [2]
  $ refusal loadgen compare --base base/0
  error: the following required arguments were not provided:
    --new <RUN,…>...
  [2]
  $ refusal loadgen compare base/0 nowhere
  error: nowhere is not a run: it has no manifest.json, history.jsonl, load.json, timeline.json or verdict.json; use the folder that `loadgen run` or `chaos run` printed
  [2]
  $ refusal loadgen compare base/0 base/0
  error: base/0 is given twice; each run may count once
  [2]
  $ refusal loadgen compare base/0 nowhere --noise 3
  error: invalid value '3' for '--noise <PERCENT>': `3` is not a percentage from 0% to below 100%, such as 1% or 2.5%
  [2]
  $ refusal loadgen compare --target null:// --target null:// --trials 0
  error: invalid value '0' for '--trials <N>': `0` is not a number of trials from 1 to 1000
  [2]
  $ refusal loadgen compare --target null:// --target null:// --trials 1001
  error: invalid value '1001' for '--trials <N>': `1001` is not a number of trials from 1 to 1000
  [2]

A link in a directory is no further run. The result fits a terminal, and is appended as Markdown.

  $ runs 'n|ew' failed=2000; ln -s 5 base/latest; echo before >summary.md
  $ loadgen compare base 'n|ew' --summary summary.md | awk 'NR == 1 || !/note:/ && /.{81}/'
  REGRESSED  worse: error rate
  [1]
  $ cat summary.md
  before
  ### base vs. new: regressed

  worse: error rate

  - **base:** base/0 and 5 more runs
  - **new:** n\|ew/0 and 5 more runs

  #### Medians of 6 and 6 runs

  | metric | base | new | ratio | 95 % interval | result |
  |---|--:|--:|--:|---|---|
  | throughput | 5,000/s | 4,800/s | 0.960 | 0.960 to 0.960 | **undecided** |
  | response p50 | 1.00 ms | 1.00 ms | 1.000 | 0.994 to 1.006 | **undecided** |
  | response p99 | 5.03 ms | 5.03 ms | 1.000 | 0.994 to 1.006 | **undecided** |
  | response p99.9 | 9.04 ms | 9.04 ms | 1.000 | 0.994 to 1.006 | **undecided** |
  | service p50 | 1.00 ms | 1.00 ms | 1.000 | 0.994 to 1.006 | **undecided** |
  | service p99 | 5.03 ms | 5.03 ms | 1.000 | 0.994 to 1.006 | **undecided** |
  | service p99.9 | 9.04 ms | 9.04 ms | 1.000 | 0.994 to 1.006 | **undecided** |
  | error rate | 0 % | 4.00 % | ∞ | n/a | **regressed** |
  | client CPU per operation | 20.0 µs | 20.8 µs | 1.042 | 1.042 to 1.042 | **undecided** |

  #### Notes

  - n\|ew/0: 2000 of 50000 operations did not succeed; latencies cover only the others
  - n\|ew/1: 2000 of 50000 operations did not succeed; latencies cover only the others
  - n\|ew/2: 2000 of 50000 operations did not succeed; latencies cover only the others
  - n\|ew/3: 2000 of 50000 operations did not succeed; latencies cover only the others
  - n\|ew/4: 2000 of 50000 operations did not succeed; latencies cover only the others
  - n\|ew/5: 2000 of 50000 operations did not succeed; latencies cover only the others
  $ loadgen compare --base base/0 base/1 --new 'n|ew' | sed -n 1p
  REGRESSED  worse: error rate
  [1]

Every option of a live trial counts, or is refused.

  $ echo --target null:// --target null:// --trials 1 -- --rate 100 -n 20 --timeout 1m >live
  $ loadgen compare $(<live) -t 'goodput:count>1m'
  warning: with --trials 1, no change [..]
  ...
  [..]threshold `goodput:count>1000000`[..]
  ...
  [99]
  $ loadgen compare $(<live) --fail-on too-thin
  warning: with --trials 1, no change [..]
  ...
  [..]--fail-on names the verdict in 2 of 2 runs[..]
  ...
  [98]
  $ refusal loadgen compare $(<live) --json
  error: a trial prints no summary: put --json before the `--`
  [2]
  $ refusal loadgen compare $(<live) --verbose
  error: a trial prints no summary: leave out --verbose, and use `loadgen show` on its folder
  [2]
  $ refusal loadgen compare $(<live) --name mine
  error: each trial has its own name: leave out --name
  [2]
