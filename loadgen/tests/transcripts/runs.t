What a run says, and how it ends. `$STORE` is a node, and nobody listens at `$DOWN`.

The summary fits a glance.

  $ loadgen run --endpoints $STORE --mix put=1 --rate 400 --arrival constant --duration 500ms --timeout 1m --out run >printed 2>warned
  $ test $(wc -l <printed) -lt 20 && has --but-not 'The measurement:' 'start delay:' <printed
  $ grep -A1 '^ *rate ' printed | awk 'NR == 2 { print $1, $3, $4, $5 }'; tail -3 printed
  put 200 0 0
    rerun:  loadgen run [..] --seed [..]
    record: run
    page:   run/report.html

JSON is a single document. A closed loop has no start delay.

  $ loadgen run --endpoints $STORE --closed --clients 2 --duration 300ms --seed 7 --json --no-report --no-history --out json 2>warned |
  >   fields seed load.counts.failed generator.lateness
  generator.lateness: null
  load.counts.failed: 0
  seed: 7
  $ ls json
  latency.hlog
  load.json
  manifest.json
  resources.json

Too few operations are reported before the run.

  $ loadgen run --target null:// --rate 0.001 --duration 200ms --seed 1 --no-report >printed
  warning: only about 0 operations are planned, but a valid result needs 100: use a longer run, or a higher rate
  error: the run has sent no operation: use a longer duration, or a higher rate
  [98]

An unreachable node is named, and no directory remains. A node of another store is not unreachable.

  $ refusal loadgen run --endpoints $DOWN --rate 5 --out down
  error: endpoint $DOWN does not answer (cannot connect to $DOWN: Connection refused (os error 111)); start the node, or correct its address or the store in --target
  [5]
  $ refusal loadgen run --endpoints $STORE,$DOWN --rate 100 --duration 300ms --out down
  warning: only about 30 operations are planned, but a valid result needs 100: use a longer run, or a higher rate
  error: endpoint $DOWN does not answer (cannot connect to $DOWN: Connection refused (os error 111)); start the node, or correct its address or the store in --target, or pass --allow-unreachable to start without it
  [5]
  $ test ! -e down
  $ loadgen run --endpoints $STORE,$DOWN --rate 100 --duration 300ms --out down --no-report --allow-unreachable 2>&1 | grep 'warning: endpoint'
  warning: endpoint $DOWN does not answer (cannot connect to $DOWN: Connection refused (os error 111)); starting without it
  $ fields configuration.unreachable_nodes <down/manifest.json
  configuration.unreachable_nodes: 1
  $ refusal loadgen run --target etcd://$STORE --rate 5 | has 'is no etcd:// node (Unimplemented); choose the store with --target' --but-not stdout:
  [5]

The limit of the reference store is not that of others.

  $ loadgen run --target null:// --closed --clients 1 -n 3 --value-size 2000000 --no-sampling --no-report &>printed

Thresholds decide the exit code, and can abort the run.

  $ echo --endpoints $STORE --rate 400 --interval 50ms --mix put=1 --no-report --no-history --quiet >common
  $ timeout 60 loadgen run $(<common) --duration 1h --threshold 'service{op=put}:max<1us abort' &>printed
  [97]
  $ timeout 60 loadgen run $(<common) --duration 1h --threshold 'scheduled{phase=steady}:p50<1us abort' &>printed
  [97]
  $ loadgen run $(<common) --duration 300ms --threshold 'errors{op=put,outcome=transport}:rate<=0%' &>printed
  $ loadgen run $(<common) --duration 300ms --threshold 'response:max<1us' --out broken &>printed
  [99]
  $ fields thresholds.0.verdict <broken/load.json
  thresholds.0.verdict: "fail"

Each run has keys of its own, unless it is given a prefix.

  $ for run in first second 'third --key-prefix mine-'; do
  >   loadgen run --endpoints $STORE --rate 200 -n 20 --key-space 3 --no-report --out $run &>printed || exit
  >   prefix=$(fields configuration.load.workload.key_prefix <${run%% *}/manifest.json | cut -d'"' -f2)
  >   grep -o '"key":"[^"]*' ${run%% *}/history.jsonl | sed "s/\"key\":\"$prefix.*/$prefix/" | sort -u
  > done | uniq
  k[..]-
  k[..]-
  mine-
  $ loadgen run --help | tr -s ' \n' ' ' | has '[default: unique per run]' 'its history cannot be checked'

A record may have a name that is not Unicode.

  $ loadgen run --target null:// --rate 1k --duration 200ms --no-report --json --out $'caf\xe9' 2>warned | fields folder | iconv -f utf-8
  folder: "caf�"
  $ loadgen show --json $'caf\xe9' | fields folder | iconv -f utf-8
  folder: "caf�"
  $ loadgen export --format json $'caf\xe9' 2>warned | fields folder | iconv -f utf-8
  folder: "caf�"

A full disk does not cost the results. A file that has reached the limit of its size cannot grow either, if the signal is ignored.

  $ trap '' XFSZ; ulimit -f 64
  > loadgen run --endpoints $STORE --rate 1k --arrival constant --duration 600ms --timeout 1m --no-report --out full 2>&1 >printed |
  >   has history.jsonl --no-history
  [5]
  $ has 'response times:' <printed; fields counts.ok <full/load.json | grep -c ': [1-9]'
  1

A recorded run is shown with the details that `run` has printed.

  $ cp -r $PACKAGE/../reports/tests/fixtures/by-hand one
  $ sed -i 's/"thresholds": \[/&{"expression": "response:p99<20ms", "verdict": "fail", "measured": 30e6, "limit": 20e6, \
  >   "unit": "nanoseconds", "reason": "p99 of response was 30 ms"}/' one/load.json
  $ echo '{"processes": [{"name": "loadgen", "role": "client", "cpu": 2500000, "cpu_us_per_ok": 12.5},
  >   {"name": "n1", "role": "server", "cpu": 6000000, "cpu_us_per_ok": 30}],
  >   "bottleneck": {"kind": "cpu", "sentence": "the cores of n1"}}' >one/resources.json
  $ loadgen show one
  FAILURES  4 of 204 operations did not succeed (0 failed, 4 unknown). Threshold failed: response:p99<20ms: p99 of response was 30 ms
    store:  whitewater
    by-hand, load run, 2.00 s, 1 node, seed 11, 2026-01-02T03:04:05Z
    note: The measurement was noisy: two halves differ

    Thresholds:
    failed  response:p99<20ms  p99 of response was 30 ms

    load:              99.5/s ok of 103/s offered; 200 ok, 4 unknown, 2 unsent
    longest write gap: 72.1 ms from 0.625 s, of which the load generator's own backoff was 1.00 ms
    most frequent error (4 of 4): no answer within 2 s, "really"

    Operations and their response times:
           rate   ok  failed  unknown  unsent      p50  p99  p99.9     max
    get  50.0/s  100       0        1       1  50.0 ms    -      -  100 ms
    put  50.0/s  100       0        3       1   100 ms    -      -  200 ms
    -  too few samples for this percentile

    Errors:
    times  operations    error
        4  1 get, 3 put  no answer within 2 s, "really"

    The measurement:
    all operations: p50 75.0 ms; 95 % CI 60.0 ms to 90.0 ms
    start delay:    p99 n/a (scheduler n/a; queue n/a)
    generator:      12 % of a core; 5 redirects, 2 retries
    requests:       n"1 211 (200 ok, 5 redirected to it, 2 retries)

    bottleneck: the cores of n1

    Resource usage:
    process  CPU per operation
    loadgen            12.5 µs
    n1                 30.0 µs
    CPU per operation of the servers together: 30.0 µs

    rerun:  loadgen run
    record: one
  $ loadgen show one --json | fields folder thresholds.0.verdict cpu_us_per_ok.servers
  cpu_us_per_ok.servers: 30.0
  folder: "one"
  thresholds.0.verdict: "fail"
  $ loadgen export one -f json 2>warned | fields resources.processes.0.cpu_us_per_ok
  resources.processes.0.cpu_us_per_ok: 12.5
  $ loadgen show absent
  error: absent is not a run: it has no manifest.json, history.jsonl, load.json, timeline.json or verdict.json; use the folder that `loadgen run` or `chaos run` printed

  Usage: loadgen show [OPTIONS] [RUN]

  For more information, try `loadgen show --help`.
  [2]

`list` and `export` are those of `reports`, with the same exit codes.

  $ loadgen list . | grep -o by-hand
  by-hand
  $ refusal loadgen list absent
  error: cannot list absent: No such file or directory (os error 2)
  [5]
  $ refusal loadgen export one -f hgrm --from 1h
  error: no interval starts in the range of --from and --to
  [2]

The published schemas.

  $ for name in '' load manifest stream; do loadgen schema $name | fields '.id' '.schema' || exit; done
  $id: "urn:whitewater:schema:load:1"
  $schema: "https://json-schema.org/draft/2020-12/schema"
  $id: "urn:whitewater:schema:load:1"
  $schema: "https://json-schema.org/draft/2020-12/schema"
  $id: "urn:whitewater:schema:manifest:1"
  $schema: "https://json-schema.org/draft/2020-12/schema"
  $id: "urn:whitewater:schema:stream:1"
  $schema: "https://json-schema.org/draft/2020-12/schema"
