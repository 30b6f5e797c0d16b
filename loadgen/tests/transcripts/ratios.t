The ratios of two targets are recorded, without addresses and disks. `runs` of `functions.sh` writes the runs.

  $ runs raft count=2 target='raft://: 1 node, data on ext4' slower=200; runs echo count=2 target=echo://far.example:1
  $ loadgen compare raft echo --record ratios/puts.json
  RECORDED  raft / echo in ratios/puts.json
    ratio                     measured  interval
    throughput                   0.500  0.499 to 0.501 (67 %)
    response p50                  2.00  2.00 to 2.00 (67 %)
    response p99                  2.00  2.00 to 2.00 (67 %)
    server CPU per operation      2.00  2.00 to 2.00 (67 %)
    not the same: target: raft://: 1 node, data on ext4 and echo://far.example:1 (in echo/0)
  $ fields schema 'first.*' 'ratios.[0-9]+.quantity' ratios.0.ratio <ratios/puts.json; has --but-not far.example ext4 <ratios/puts.json
  schema: "whitewater-ratios"
  first.target: "raft"
  first.nodes: 1
  ratios.0.quantity: "throughput"
  ratios.0.ratio: 0.5
  ratios.1.quantity: "response p50"
  ratios.2.quantity: "response p99"
  ratios.3.quantity: "server CPU per operation"

A machine that is half as fast has the same ratios. The two targets are not compared with each other.

  $ runs raft count=2 target=raft:// slower=400; runs echo count=2 target=echo:// slower=200
  $ loadgen compare raft echo --recorded ratios/puts.json
  OK  raft / echo against ratios/puts.json (tolerance 25%)
    ratio                     recorded  measured  interval               verdict
    throughput                   0.500     0.500  0.499 to 0.501 (67 %)  ok
    response p50                  2.00      2.00  2.00 to 2.00 (67 %)    ok
    response p99                  2.00      2.00  2.00 to 2.00 (67 %)    ok (only shown)
    server CPU per operation      2.00      2.00  2.00 to 2.00 (67 %)    ok
    not the same: target: raft:// and echo:// (in echo/0)

Later changes are reported.

  $ runs slow count=2 target=raft:// slower=540; loadgen compare slow echo --recorded ratios/puts.json
  REGRESSION  raft / echo against ratios/puts.json (tolerance 25%)
    ratio                     recorded  measured  interval               verdict
    throughput                   0.500     0.370  0.370 to 0.371 (67 %)  regression
    response p50                  2.00      2.70  2.69 to 2.71 (67 %)    regression
    response p99                  2.00      2.70  2.69 to 2.71 (67 %)    regression (only shown)
    server CPU per operation      2.00      2.70  2.69 to 2.71 (67 %)    regression
    not the same: target: raft:// and echo:// (in echo/0)
  [1]
  $ loadgen compare slow echo --recorded ratios/puts.json --tolerance 40% | sed -n 1p
  OK  raft / echo against ratios/puts.json (tolerance 40%)
  $ loadgen compare slow echo --recorded ratios/puts.json --json |
  >   fields 'comparison.*' 'ratios.judgement.(verdict|ratios.0.quantity|ratios.0.verdict|ratios.2.decides)'
  ratios.judgement.ratios.0.quantity: "throughput"
  ratios.judgement.ratios.0.verdict: "regression"
  ratios.judgement.ratios.2.decides: false
  ratios.judgement.verdict: "regression"
  [1]
  $ runs fast count=2 target=raft:// slower=200; loadgen compare fast echo --recorded ratios/puts.json | grep -e ^OK -e throughput
  OK  raft / echo against ratios/puts.json (tolerance 25%)
    throughput                   0.500      1.00  0.998 to 1.00 (67 %)  better
  $ runs tail count=2 target=raft:// slower=400 p99=15000000
  $ loadgen compare tail echo --recorded ratios/puts.json | grep -e ^OK -e p99
  OK  raft / echo against ratios/puts.json (tolerance 25%)
    response p99                  2.00      6.00  5.99 to 6.01 (67 %)    regression (only shown)
  $ loadgen compare tail echo --recorded ratios/puts.json --gate p99 | sed -n 1p
  REGRESSION  raft / echo against ratios/puts.json (tolerance 25%)
  [1]

A worse estimate with a wide interval is unsure: one run is as recorded, and one takes twice as long.

  $ runs twice count=1 target=raft:// slower=800; loadgen compare --base raft/0,twice/0 --new echo --recorded ratios/puts.json
  NO CONCLUSION  raft / echo against ratios/puts.json (tolerance 25%)
    ratio                     recorded  measured  interval               verdict
    throughput                   0.500     0.354  0.250 to 0.501 (67 %)  unsure: use more trials
    response p50                  2.00      2.83  2.00 to 4.00 (67 %)    unsure: use more trials
    response p99                  2.00      2.83  2.00 to 4.00 (67 %)    unsure: use more trials (only shown)
    server CPU per operation      2.00      2.83  2.00 to 4.00 (67 %)    unsure: use more trials
    because: throughput looks worse than recorded, but the difference is not certain: use more trials
    because: response p50 looks worse than recorded, but the difference is not certain: use more trials
    because: server CPU per operation looks worse than recorded, but the difference is not certain: use more trials
    not the same: target: raft:// and echo:// (in echo/0)
  [98]
  $ loadgen compare --base raft/0,twice/0 --new echo --recorded ratios/puts.json --json | fields 'ratios.judgement.(ratios.0.)?verdict'
  ratios.judgement.ratios.0.verdict: "unsure"
  ratios.judgement.verdict: "no-conclusion"
  [98]

Missing ratios are reported, and cannot be gated.

  $ runs blind count=2 target=raft:// slower=400 p50= p99=; loadgen compare blind echo --record few.json | grep -e RECORDED -e 'no p50'
  RECORDED  raft / echo in few.json
    note: no p50 was measured in all trials, so --recorded will skip it
  $ loadgen compare blind echo --recorded few.json | grep -e ^OK -e 'no p50'
  OK  raft / echo against few.json (tolerance 25%)
    note: no p50 is recorded: record it again to compare it
  $ refusal loadgen compare blind echo --recorded few.json --gate p99
  error: few.json has no p99 ratio for --gate: record it, or leave it out
  [2]
  $ refusal loadgen compare blind echo --gate p99
  error: the following required arguments were not provided:
    --recorded <FILE>
  [2]
  $ refusal loadgen compare blind echo --tolerance 10%
  error: the following required arguments were not provided:
    --recorded <FILE>
  [2]

Invalid trials do not pass, and are not recorded.

  $ runs thin count=2 target=raft:// slower=400 verdict='"is": "too-thin", "because": "3 operations"'
  $ loadgen compare thin echo --record thin.json | grep -e RECORDED -e thin
  NOT RECORDED  raft / echo, thin.json is unchanged
    because: thin/0 is too thin: 3 operations
    because: thin/1 is too thin: 3 operations
  [98]
  $ test ! -e thin.json
  $ loadgen compare thin echo --recorded ratios/puts.json | grep -e ^NO -e thin
  NO CONCLUSION  raft / echo against ratios/puts.json (tolerance 25%)
    because: thin/0 is too thin: 3 operations
    because: thin/1 is too thin: 3 operations
  [98]
  $ runs bound count=2 target=echo:// slower=200 verdict='"is": "generator-bound", "because": "busy"'
  $ loadgen compare raft bound --recorded ratios/puts.json | grep -e ^NO -e busy
  NO CONCLUSION  raft / echo against ratios/puts.json (tolerance 25%)
    because: bound/0 was limited by the load generator: busy
    because: bound/1 was limited by the load generator: busy
  [98]
  $ runs damaged count=2 target=raft:// slower=400 corrupt=2
  $ loadgen compare damaged echo --recorded ratios/puts.json | grep -e ^DATA -e damaged
  CORRUPT: the store returned values that were never written in 2 of 4 runs, first in damaged/0
  DATA CORRUPTION  raft / echo against ratios/puts.json (tolerance 25%)
    because: damaged/0 returned 2 damaged values
    because: damaged/1 returned 2 damaged values
  [1]

If the generator is always the limit of a target, the file says so.

  $ loadgen compare raft bound --record bound.json | grep -e RECORDED -e generator
  RECORDED  raft / echo in bound.json
    note: bound/0 was limited by the load generator: busy (the file says so)
    note: bound/1 was limited by the load generator: busy (the file says so)
  $ loadgen compare raft bound --recorded bound.json | grep -e ^OK -e generator
  OK  raft / echo against bound.json (tolerance 25%)
    note: bound/0 was limited by the load generator: busy (as when it was recorded)
    note: bound/1 was limited by the load generator: busy (as when it was recorded)

Ratios are only compared for the same options.

  $ runs raft-1k count=2 target=raft:// slower=200 value_size=1024; runs echo-1k count=2 target=echo:// value_size=1024
  $ refusal loadgen compare raft-1k echo-1k --recorded ratios/puts.json
  error: ratios/puts.json was recorded with other targets or options:
    value_size: 256 recorded, 1024 now
  use the same options, or record new ratios with --record
  [2]
  $ refusal loadgen compare echo raft --recorded ratios/puts.json
  error: ratios/puts.json was recorded with other targets or options:
    first target: raft recorded, echo now
    second target: echo recorded, raft now
  use the same options, or record new ratios with --record
  [2]
  $ refusal loadgen compare raft echo-1k --recorded ratios/puts.json
  error: the runs have different conditions, so their results are not comparable:
    value_size: 256 and 1024 (in echo-1k/0)
  repeat them under the same conditions, or pass --force to compare anyway
  to see two stores, versions or settings next to each other, pass --side-by-side
  [2]
  $ refusal loadgen compare raft/0 echo/0 --recorded ratios/puts.json
  error: ratios need at least 2 trials per side: a single trial cannot show run-to-run variation
  [2]
  $ refusal loadgen compare raft echo --recorded ratios/puts.json --record ratios/puts.json
  error: the argument '--recorded <FILE>' cannot be used with '--record <FILE>'
  [2]
  $ echo '{"schema": "other"}' >other.json; refusal loadgen compare raft echo --recorded other.json
  error: other.json does not contain recorded ratios: its schema is `other`, not `whitewater-ratios`; record them with `loadgen compare --record`
  [2]
  $ refusal loadgen compare raft echo --recorded absent.json
  error: cannot read absent.json: No such file or directory (os error 2)
  [2]

The file is checked before any live trial starts, and no other file is overwritten.

  $ refusal loadgen compare --target raft --target echo --recorded ratios/puts.json |
  >   has 'arrivals.closed.clients: not given recorded, 256 now' 'record new ratios with --record' --but-not 'trial 1 of'
  [2]
  $ refusal loadgen compare --target raft --target echo --recorded ratios/puts.json --trials 1
  error: ratios need at least 2 trials per side: a single trial cannot show run-to-run variation
  [2]
  $ refusal loadgen compare --target raft --target echo --record .
  error: . is not overwritten: it is a directory; choose a new file, or one written by `loadgen compare --record`
  [2]
  $ echo '[package]' >Cargo.toml; refusal loadgen compare --target raft --target echo --record Cargo.toml
  error: Cargo.toml is not overwritten: it does not contain recorded ratios; choose a new file, or one written by `loadgen compare --record`
  [2]
  $ refusal loadgen compare --target raft --target echo --record Cargo.toml/puts.json
  error: cannot write Cargo.toml/puts.json: Not a directory (os error 20)
  [2]
  $ cat Cargo.toml; test ! -e target
  [package]
