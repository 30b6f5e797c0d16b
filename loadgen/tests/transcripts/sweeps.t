A sweep may have a directory whose name is not Unicode.

  $ loadgen sweep --target null:// --rates 1k --repetitions 1 --duration 200ms --warmup 10ms --json --out $'caf\xe9' 2>warned |
  >   fields sweep.probes.0.folder | iconv -f utf-8
  sweep.probes.0.folder: "caf�/01-1000"
  $ test -f $'caf\xe9'/sweep.json

One with too few operations for its objective still gives a curve.

  $ loadgen sweep --endpoints $STORE --rates 10,50 --repetitions 1 --duration 400ms --warmup 100ms --slo 'p99<20ms' --json 2>warned |
  >   fields 'sweep.points.[0-9]+.rate'
  sweep.points.0.rate: 10.0
  sweep.points.1.rate: 50.0

The result begins with the ending and the store, and each probe leads back to the curve.

  $ loadgen sweep --target null:// --rates 1k --repetitions 1 --duration 200ms --warmup 10ms --out curve 2>warned | sed -n 1,2p
  MEASURED  no knee can be found[..]
    store:[..]null[..]
  $ has 'href="./../results.html"' <curve/01-1000/report.html
