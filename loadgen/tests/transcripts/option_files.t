Options from `--config` and `--ycsb`. `$STORE` is a node.

A file gives options and thresholds, and the command line takes precedence.

  $ cat >file <<END
  > target: null://
  > rate: 500
  > operations: 20
  > timeout: 1m
  > key_prefix: 007
  > mix: { get: 1, put: 3 }
  > no-report: true
  > strict: false
  > thresholds:
  >   - goodput:count>1m
  > END
  $ loadgen run --config file --seed 1 -o a &>printed
  [99]
  $ options_of a
  run --key-prefix=007 --mix=get=1,put=3 --no-report --operations=20 --rate=500 --target=null:// --threshold=goodput:count>1m --timeout=1m --seed 1
  $ loadgen run --closed -n 30 --config=file -t 'errors:count<1' -o b &>printed
  [99]
  $ options_of b | has --but-not --rate; fields configuration.operations <b/manifest.json
  configuration.operations: 30
  $ loadgen compare --target null:// --target null:// --trials 1 -- --config file &>printed
  [99]

A mistake in a file is refused with its line.

  $ printf 'rate: 5\nduraton: 1s\n' >file; refusal loadgen run --target null:// --config file
  error: `duraton` is not an option of `loadgen run` in a file
    ┌ file:2:10
  2 │ duraton: 1s
    │          ^^
    = did you mean `duration`?
  [2]
  $ echo 'rate: fast' >file; refusal loadgen run --target null:// --config file
  error: `rate` is not valid: `fast` is not a number such as 500, 20k or 1.5m
    ┌ file:1:7
  1 │ rate: fast
    │       ^^^^
  [2]
  $ echo 'overflow: drop' >file; refusal loadgen run --target null:// --config file
  error: `overflow` is not valid: use one of queue, shed, abort
    ┌ file:1:11
  1 │ overflow: drop
    │           ^^^^
  [2]
  $ echo 'closed: 3' >file; refusal loadgen run --target null:// --config file
  error: `closed` takes true or false
    ┌ file:1:9
  1 │ closed: 3
    │         ^
  [2]
  $ echo 'rate: [1, 2]' >file; refusal loadgen run --target null:// --config file
  error: `rate` takes a single value, as on the command line
    ┌ file:1:7
  1 │ rate: [1, 2]
    │       ^
  [2]
  $ echo 'config: file' >file; refusal loadgen run --target null:// --config file
  error: `config` is not an option of `loadgen run` in a file
    ┌ file:1:9
  1 │ config: file
    │         ^^^^
  [2]
  $ printf '# A\nrequestdistribution=bell\n' >file; refusal loadgen run --target null:// --ycsb file
  error: file:2: requestdistribution is `bell`; use uniform or zipfian or latest or sequential or hotspot or exponential
  [2]
  $ echo workload=site.ycsb.workloads.TimeSeriesWorkload >file; refusal loadgen run --target null:// --ycsb file
  error: file:1: workload is `site.ycsb.workloads.TimeSeriesWorkload`; use site.ycsb.workloads.CoreWorkload
  [2]
  $ echo 'rate: 5' >file; refusal loadgen run --target null:// --ycsb file
  error: file has no property of a YCSB workload, such as recordcount=1000
  [2]

A token in a file is in no output.

  $ printf "target: raft://made-up-word@$STORE\nrate: 500\noperations: 20\ntimeout: 1m\n" >file
  $ loadgen run --config file -o c 2>&1 | has 'raft://***@' --but-not made-up-word
  $ ls c; ! grep -r made-up-word c
  history.jsonl
  latency.hlog
  load.json
  manifest.json
  report.html
  resources.json
  $ sed -i s/target/taget/ file; refusal loadgen run --config file
  error: `taget` is not an option of `loadgen run` in a file
    ┌ file:1:8
  1 │ taget: raft://************@$STORE
    │        ^^^^[..]
    = did you mean `target`?
  [2]

Variables are filled in, and a secret only where it is masked.

  $ cat >file <<END
  > target: 'raft://{env.STORE_TOKEN.url}@$STORE'
  > key-prefix: '{env.JOB}-{env.WHITEWATER_UNSET}{tag}'
  > out: '{env.PWD}/d'
  > END
  $ JOB=nightly STORE_TOKEN=made-up-word loadgen run --config file -r 500 -n 20 --timeout 1m --seed 1 2>&1 |
  >   has 'WHITEWATER_UNSET is not set' --but-not made-up-word
  $ options_of d; ls d; ! grep -r made-up-word d
  run --key-prefix=nightly-{tag} --target=raft://***@$STORE -r 500 -n 20 --timeout 1m --seed 1
  history.jsonl
  latency.hlog
  load.json
  manifest.json
  report.html
  resources.json
  $ echo "key-prefix: '{env.STORE_TOKEN}'" >file; STORE_TOKEN=made-up-word refusal loadgen run --config file
  error: the variable STORE_TOKEN holds a secret, which `key-prefix` would show in the list of processes and in the record; write `{env.STORE_TOKEN.url}` as the password of a URL, or use `token-file`
    ┌ file:1:13
  1 │ key-prefix: '{env.STORE_TOKEN}'
    │             ^^^^^^^^^^^^^^^^^^^
  [2]
  $ echo "name: '{env.STORE_TOKEN.base64}'" >file; STORE_TOKEN=made-up-word refusal loadgen run --config file
  error: the variable STORE_TOKEN holds a secret, which `name` would show in the list of processes and in the record; write `{env.STORE_TOKEN.url}` as the password of a URL, or use `token-file`
    ┌ file:1:7
  1 │ name: '{env.STORE_TOKEN.base64}'
    │       ^^^^^^^^^^^^^^^^^^^^^^^^^^
  [2]
  $ echo "rate: '{env.STORE_TOKEN}'" >file; STORE_TOKEN=made-up-word refusal loadgen run --config file
  error: the variable STORE_TOKEN holds a secret, which `rate` would show in the list of processes and in the record; write `{env.STORE_TOKEN.url}` as the password of a URL, or use `token-file`
    ┌ file:1:7
  1 │ rate: '{env.STORE_TOKEN}'
    │       ^^^^^^^^^^^^^^^^^^^
  [2]
  $ echo "node-arg: [--word, '{env.STORE_TOKEN}']" >file; STORE_TOKEN=made-up-word refusal loadgen run --config file
  error: the variable STORE_TOKEN holds a secret, which `node-arg` would show in the list of processes and in the record; write `{env.STORE_TOKEN.url}` as the password of a URL, or use `token-file`
    ┌ file:1:11
  1 │ node-arg: [--word, '{env.STORE_TOKEN}']
    │           ^
  [2]
  $ echo "target: 'nothing://user:{env.STORE_TOKEN}@$DOWN'" >file
  $ STORE_TOKEN=made-up-word refusal loadgen run --config file | has nothing --but-not made-up-word
  [2]
  $ echo 'name: {env.JOB}' >file; JOB=nightly refusal loadgen run --config file
  error: put the value of `name` in quotes, or YAML takes its braces for a map
    ┌ file:1:7
  1 │ name: {env.JOB}
    │       ^
  [2]

The limits of a file reach the run.

  $ printf 'recordcount=10\ntarget=100\nmaxexecutiontime=1\noperationcount=2000000000' >file
  $ loadgen run --target null:// --timeout 1m --no-report --ycsb file --clients 4 --arrival constant -o e 2>&1 | grep 'time limit first'
  note: the run reached its time limit first, after 100 of 2000000000 operations
  $ fields configuration.load.max_in_flight <e/manifest.json
  configuration.load.max_in_flight: 4
  $ echo 'max-in-flight: 3' >file; loadgen run --target null:// --timeout 1m --no-report --config file --closed -n 50 -o f &>printed
  $ fields configuration.load.arrivals.closed.clients <f/manifest.json
  configuration.load.arrivals.closed.clients: 3

The files of a release keep their meaning. They are never rewritten, and the `.txt` files have the options that it recorded for them.

  $ cp $PACKAGE/tests/fixtures/d67d1d04/* .
  $ loadgen run --config options.yaml --target=null:// --timeout=1m --seed=1 -o g &>printed
  $ diff <(options_of g | tr ' ' '\n' | sort -u) <(sort -u options.txt)
  $ loadgen run --ycsb workload --target=null:// --timeout=1m --seed=1 -o h &>printed
  $ diff <(options_of h | tr ' ' '\n' | sort -u) <(sort -u workload.txt)

A workload of YCSB is that of its preset.

  $ printf '# Read mostly\r\n' >file; cat >>file <<'END'
  > recordcount=1000
  > operationcount = 50
  > workload: site.ycsb.workloads.CoreWorkload
  > maxscanlength 100
  > readproportion=0.95
  > updateproportion=0.05
  > requestdistribution=\
  >     zipfian
  > table=usertable
  > END
  $ echo --target null:// --timeout 1m --no-report --key-prefix k --seed 1 >common
  $ loadgen run $(<common) --ycsb file -o i 2>&1 | grep 'no effect'
  warning: these properties of file have no effect: table
  $ options_of i; fields configuration.operations configuration.load.workload.keys <i/manifest.json
  run --target null:// --timeout 1m --no-report --key-prefix k --seed 1 --closed --operations=50 --clients=1 --mix=get=950000,put=50000 --key-space=1000 --scan-length-max=100 --keys=zipfian-ycsb --value-size=1000 --preload
  configuration.load.workload.keys: 1000
  configuration.operations: 50
  $ loadgen run $(<common) --preset ycsb-b --mix get=950000,put=50000 --closed -c 1 -n 50 -o j &>printed
  $ workload() { fields 'configuration.load.workload.*' <$1/manifest.json | grep -v '\.tag: '; }; diff <(workload i) <(workload j)
  $ loadgen run $(<common) --ycsb file --rate 500 -o k &>printed && options_of k | has --rate --but-not --closed
  $ loadgen load --endpoints $STORE --ycsb file --key-space 20 2>&1 | grep -o '.. records written'
  20 records written
