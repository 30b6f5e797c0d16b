What cannot work is refused with advice, before anything starts. Nobody listens at `$DOWN`, and somebody else at `$TAKEN`.

  $ loadgen 2> >(grep Usage)
  Usage: loadgen <COMMAND>
  [2]

The outputs of a run.

  $ refusal loadgen run --target raft:// --rate 500 --prometheus nowhere:99999
  error: invalid value 'nowhere:99999' for '--prometheus <[HOST]:PORT>': `nowhere:99999` is not a listen address: use a port such as :9100, or an address such as 0.0.0.0:9100
  [2]
  $ refusal loadgen run --target raft:// --rate 500 --prometheus $TAKEN
  error: cannot listen on $TAKEN for Prometheus: Address already in use (os error 98)
  [5]
  $ ls -A
  $ mkdir full; echo x >full/precious; refusal loadgen run --endpoints $DOWN --rate 5 --out full
  error: full is not empty; choose another folder, or move the old run
  [2]
  $ cat full/*
  x

Its pace and its work.

  $ refusal loadgen run --endpoints $DOWN
  error: choose an open or a closed loop:
    --rate 5000
        open loop: operations arrive at a fixed rate, like those of independent
        users. If the store stalls, they keep arriving, and the wait shows in the
        response time. Use it to measure latency.
    --closed --clients 64
        closed loop: each client waits for a response before its next request. If
        the store stalls, so does the load, which hides the stall from the
        percentiles. Use it to find the highest throughput.
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --closed
  error: the argument '--rate <RATE>' cannot be used with '--closed'
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --clients 3
  error: the argument '--rate <RATE>' cannot be used with '--clients <N>'
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate fast
  error: invalid value 'fast' for '--rate <RATE>': `fast` is not a number such as 500, 20k or 1.5m
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 0
  error: invalid value '0' for '--rate <RATE>': a rate must be above zero (the lowest is 0.001/s)
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 2000m
  error: invalid value '2000m' for '--rate <RATE>': `2000m` is above the highest rate, 1000000000/s (m is a million)
  [2]
  $ refusal loadgen run --endpoints $DOWN --closed --clients 5m
  error: 5000000 clients exceed the limit of 1000000
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --duration 30
  error: invalid value '30' for '--duration <DURATION>': `30` has no unit, expected a duration such as 30s, 500ms or 2m
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --timeout 0s
  error: the timeout must be above zero
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --duration 0s --warmup 3s
  error: the warm-up leaves no time to measure: shorten it, or make the run longer
  [2]
  $ refusal loadgen run --endpoints $DOWN --arrival replay:absent
  error: cannot read the plan absent:1: No such file or directory (os error 2)
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --mix swap=1
  error: invalid value 'swap=1' for '--mix <OP=WEIGHT,…>': unknown operation `swap`: use get, put, insert, cas, delete, scan, rmw
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --value-size 8
  error: a value of 8 bytes is too small for its header: use at least 43 (tag, operation number, key and checksum)
  [2]

A number of operations instead of a duration.

  $ refusal loadgen run --target null:// --rate 5 -n 0 --out run
  error: invalid value '0' for '--operations <N>': a run needs at least one operation
  [2]
  $ refusal loadgen run --target null:// --rate 5 -n 10s --out run
  error: invalid value '10s' for '--operations <N>': `10s` is not a number such as 500, 20k or 1.5m
  [2]
  $ refusal loadgen run --target null:// --rate 1 -n 100m --out run
  error: --operations 100000000 may take more than a year at this rate: use fewer, or a higher rate
  [2]
  $ refusal loadgen run --target null:// --closed -n 200 -t 'service:p99.9<1s' --out run
  error: `service:p99.9<1s` cannot be evaluated: p99.9 needs 10000 operations, but only about 200 are planned; use a longer run
  [2]
  $ test ! -e run

Thresholds that the run could not decide.

  $ refusal loadgen run --endpoints $DOWN --rate 5 --threshold 'unavailable:longest<3s abort'
  error: `unavailable:longest<3s abort` cannot be evaluated: `unavailable` is available only after the run; remove `abort`
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --threshold 'response{phase=stage-2}:p99<1s'
  error: `response{phase=stage-2}:p99<1s` cannot be evaluated: the run has no phase `stage-2`; it has steady
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --threshold 'response:p99<1s over 100ms'
  error: `response:p99<1s over 100ms` cannot be evaluated: `over` is shorter than the recorded intervals of 1s; use a longer window, or a shorter --interval
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --threshold 'response{phase=steady}:p99<1s'
  error: `response{phase=steady}:p99<1s` cannot be evaluated: p99 needs 1000 operations, but only about 150 are planned; use a longer run
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --threshold 'response:p99<1s over 10s'
  error: `response:p99<1s over 10s` cannot be evaluated: p99 needs 1000 operations, but only about 50 are planned; use longer windows, and a longer run if they do not fit
  [2]

Its target.

  $ refusal loadgen run --rate 5
  error: the following required arguments were not provided:
    <--endpoints <HOST:PORT,…>|--target <URL>>
  [2]
  $ refusal loadgen run --endpoints nowhere --rate 5
  error: `nowhere` is not a target: write host:port, or begin with one of raft://, [..], or name a store file that ends with .yaml
  [2]
  $ refusal loadgen run --endpoints $DOWN --rate 5 --node-arg=--lease-reads
  error: --node-arg is for nodes that are started here, and raft://$DOWN starts none
  [2]
  $ refusal loadgen run --target raft:// --closed --clients 1 -n 300 --value-size 2000000
  error: a value of 2000000 bytes exceeds the limit of raft:// (1048576 bytes): lower --value-size
  [2]
  $ PGSSLMODE=verify-full refusal loadgen run --target postgres://me:made-up-word@$DOWN --rate 50
  error: PGSSLMODE demands TLS, and postgres://$DOWN?user=me has none: add `sslmode=verify-full` to the URL, or `sslmode=disable`
  [2]

Connections beyond the limit of open files. The program may raise a soft limit.

  $ ulimit -n 100; refusal loadgen sweep --rates 10 --connections 50 --endpoints $DOWN
  error: 50 connections exceed the limit of 100 open files, 64 of which are reserved: use at most --connections 36, or raise the limit (`ulimit -Hn`)
  [2]
  $ ulimit -n 100; refusal loadgen sweep --rates 10 --connections 50 --target raft://
  error: 150 connections exceed the limit of 100 open files, 64 of which are reserved: use at most --connections 12, or raise the limit (`ulimit -Hn`)
  [2]
  $ ulimit -S -n 100; refusal loadgen sweep --rates 10 --connections 50 --endpoints $DOWN
  error: endpoint $DOWN does not answer (cannot connect to $DOWN: Connection refused (os error 111)); start the node, or correct its address or the store in --target
  [5]

Searches and sweeps.

  $ refusal loadgen search --endpoints $DOWN
  error: the following required arguments were not provided:
    --threshold <EXPRESSION>
  [2]
  $ refusal loadgen search --endpoints $DOWN --slo 'p99<20'
  error: invalid value 'p99<20' for '--threshold <EXPRESSION>': `20` has no unit: expected a time, such as 500us, 20ms or 3s
    p99<20
        ^^
  [2]
  $ refusal loadgen search --endpoints $DOWN --slo 'p99<20ms' --precision 0%
  error: the precision must be above 0 and at most 100 %
  [2]
  $ refusal loadgen search --endpoints $DOWN --slo 'p99<20ms'
  error: endpoint $DOWN does not answer (cannot connect to $DOWN: Connection refused (os error 111)); start the node, or correct its address or the store in --target
  [5]
  $ refusal loadgen search --endpoints $DOWN --slo 'response{op=delete}:p99<1s'
  error: `response{op=delete}:p99<1s` cannot be evaluated: the mix has no delete, only get, put
  [2]
  $ refusal loadgen sweep --endpoints $DOWN
  error: the following required arguments were not provided:
    --rates <RATES>
  [2]
  $ refusal loadgen sweep --endpoints $DOWN --rates 1k --slo 'errors{op=delete}:rate<1%'
  error: `errors{op=delete}:rate<1%` cannot be evaluated: the mix has no delete, only get, put
  [2]
  $ refusal loadgen sweep --endpoints $DOWN --rates 2000m
  error: invalid value '2000m' for '--rates <RATES>': `2000m` is above the highest rate, 1000000000/s (m is a million)
  [2]
  $ refusal loadgen sweep --endpoints $DOWN --rates 1k --max-in-flight 5m
  error: 5000000 operations in flight exceed the limit of 1000000
  [2]
  $ refusal loadgen sweep --endpoints $DOWN --rates 8k..1k:3
  error: invalid value '8k..1k:3' for '--rates <RATES>': `8k..1k:3` is not a range: write the lower rate first
  [2]
  $ refusal loadgen sweep --endpoints $DOWN --rates 1k --repetitions 0
  error: invalid value '0' for '--repeat <N>': 0 is not in 1..=1000
  [2]
  $ refusal loadgen sweep --endpoints $DOWN --rates 1k --out full
  error: full is not empty; choose another folder, or move the old run
  [2]

Cleanups.

  $ refusal loadgen cleanup --target raft://
  error: raft:// would start a new cluster, which has no keys: name the nodes of the one that was loaded
  [2]
  $ refusal loadgen cleanup nowhere --target null://
  error: nowhere is not a run: it has no manifest.json, history.jsonl, load.json, timeline.json or verdict.json; use the folder that `loadgen run` or `chaos run` printed
  [2]
  $ refusal loadgen cleanup latest --key-prefix a --target null://
  error: the argument '[RUN]...' cannot be used with '--key-prefix <TEXT>'
  [2]
  $ refusal loadgen run --target null:// --rate 5 --no-preload --cleanup
  error: the argument '--no-preload' cannot be used with '--cleanup'
  [2]
  $ printf "name: a\nports: [api]\nnode: { command: [a, '{api}'] }\nclient: { command: [a] }\n" >a.yaml
  $ refusal loadgen cleanup --target a.yaml@$DOWN
  error: a cleanup needs delete, which a.yaml@$DOWN does not support: delete the keys with the store's own tools
  [2]
  $ refusal loadgen run --rate 5 --cleanup --target a.yaml@$DOWN
  error: a cleanup needs delete, which a.yaml@$DOWN does not support: delete the keys with the store's own tools
  [2]

Schemas, and the programs of nodes.

  $ refusal loadgen schema house
  error: invalid value 'house' for '[DOCUMENT]'
    [possible values: load, manifest, stream]
  [2]
  $ refusal loadgen node-exec --parent 1 -- echo started
  error: process 1 is not the parent of this one, or has ended
  [5]
