A comparison does not pass a build that is worse, in whatever way. `runs` of `functions.sh` writes the runs.

More errors are a regression.

  $ runs sound; runs rare failed=n; runs some failed=500+n; runs many failed=2000+n; runs once failed='n == 3 ? 2000 : 0'
  $ loadgen compare sound rare | grep -e '^[A-Z]' -e 'error rate'
  UNCHANGED  no change beyond noise
  $ loadgen compare sound many | grep -e '^[A-Z]' -e 'error rate'
  REGRESSED  worse: error rate
    error rate                    0 %   4.00 %      ∞  n/a             regressed
  [1]
  $ loadgen compare some many | sed -n 1p
  REGRESSED  worse: error rate
  [1]
  $ loadgen compare many sound | sed -n 1p
  UNDECIDED  better: error rate; undecided: throughput, response p50, response p99, response p99.9, service p50, service p99, service p99.9, client CPU per operation
  $ loadgen compare sound/0 many/0 | sed -n 1p
  REGRESSED  worse: error rate
  [1]
  $ loadgen compare sound once | sed -n 1p
  NO CONCLUSION  error rate is up to 4.00 % in the new runs, and at most 0 % in the base. To decide, use at least six valid runs a side, and longer ones
  [98]
  $ loadgen compare once sound | sed -n 1p
  UNDECIDED  the data neither shows nor excludes a change; a run is in doubt, as the notes say
  $ runs below failed=45; runs above failed=55; loadgen compare below/0 above/0 | sed -n 1p
  UNDECIDED  the data neither shows nor excludes a change; a run is in doubt, as the notes say
  $ loadgen compare sound/0 below/0 | sed -n 1p
  UNDECIDED  the data neither shows nor excludes a change; use more runs

So are corrupt values and failed thresholds of the new runs. Two links to one run count once.

  $ runs corrupt corrupt='n == 2'; loadgen compare sound corrupt | sed -n 1p
  CORRUPT  the store returned values that were never written in 1 of 6 runs, first in corrupt/2
  [1]
  $ runs late late='n >= 4'; loadgen compare sound late | sed -n 1p
  FAILED  the threshold `response:p99<5ms` does not hold in 2 of 6 runs, first in late/4
  [99]
  $ loadgen compare late sound | sed -n 1p
  UNCHANGED  no change beyond noise
  $ loadgen compare sound late --page - 2>/dev/null | has '<title>Failed: ' 'the threshold <code>response:p99&lt;5ms</code>'
  [99]
  $ mkdir linked; ln -s ../late/0 linked/a; ln -s ../late/5 linked/b; ln -s ../late/5 linked/c
  $ loadgen compare sound linked | sed -n 1p
  FAILED  the threshold `response:p99<5ms` does not hold in 1 of 2 runs, first in linked/b
  [99]

Reads that miss values, unless a closed loop has only come less far.

  $ runs reading missed=100+n; runs losing missed=200+n; loadgen compare reading losing | sed -n 1p
  MISSING VALUES  at least 20.0 % of the reads found nothing in the new runs, and at most 10.5 % in the base. Look for lost writes and stale reads with `chaos run`
  [1]
  $ runs alike missed=120+n; loadgen compare reading alike | sed -n 1p
  UNCHANGED  no change beyond noise
  $ runs filled missed=100+n kind=closed; runs filling missed=200+n kind=closed; loadgen compare filled filling | sed -n 1p
  UNCHANGED  no change beyond noise

Three runs that are all clearly worse do not pass.

  $ three() { runs $1 count=3 failed=$2 p50=$3 p99=$4 mean=$5; }
  > three base 10 100 500 120; three noise 16 130 1000 240; three errors 40 100 500 120
  > three median 10 200 500 220; three tail 10 100 2000 150; three stalls 10 100 500 900
  $ loadgen compare base noise | sed -n 1p
  UNDECIDED  the data neither shows nor excludes a change; use more runs
  $ loadgen compare base errors | sed -n 1p
  NO CONCLUSION  error rate is at least 0.0800 % in the new runs, and at most 0.0200 % in the base. To decide, use at least six valid runs a side, and longer ones
  [98]
  $ loadgen compare base median | sed -n 1p
  NO CONCLUSION  response p50 is at least 200 ns in the new runs, and at most 100 ns in the base. To decide, use at least six valid runs a side, and longer ones
  [98]
  $ loadgen compare base tail | sed -n 1p
  NO CONCLUSION  response p99 is at least 2.00 µs in the new runs, and at most 502 ns in the base. To decide, use at least six valid runs a side, and longer ones
  [98]
  $ loadgen compare base stalls | sed -n 1p
  NO CONCLUSION  mean latency is at least 900 ns in the new runs, and at most 120 ns in the base. To decide, use at least six valid runs a side, and longer ones
  [98]
  $ for worse in noise errors median tail stalls; do loadgen compare $worse base | sed -n 1p || exit; done | uniq -c
        5 UNDECIDED  the data neither shows nor excludes a change; use more runs

A far slower build does not pass for lack of runs, or of steady ones.

  $ runs crawling slower=1100; loadgen compare sound/0 crawling/0 | sed -n 1p
  NO CONCLUSION  response p50 is at least 11.0 ms in the new runs, and at most 1.00 ms in the base. To decide, use at least six valid runs a side, and longer ones
  [98]
  $ loadgen compare crawling/0 sound/0 | sed -n 1p
  UNDECIDED  the data neither shows nor excludes a change; use more runs
  $ runs slow slower=200; sed -i 's/"valid"/"unsteady", "because": "the backlog grew"/' slow/3/load.json
  $ loadgen compare sound slow | sed -n 1p
  NO CONCLUSION  response p50 is significantly worse, but not all runs are valid: see the notes
  [98]
