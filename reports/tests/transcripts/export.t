`export` writes every format.

  $ cp -r $PACKAGE/tests/fixtures/{by-hand,chaos-violation} .
  $ reports export by-hand -f csv | grep ^put,timeout_client
  note: failures: [..]
  put,timeout_client,response,3,,,,,,,,2000000000,failures,0,whitewater,2026-01-02T03:04:05Z,2.000,99.500
  $ reports export by-hand -f csv-intervals 2>notes | wc -l
  3
  $ reports export by-hand -f prometheus 2>notes | has 'outcome="timeout_client"' 'run="by-hand"'
  $ reports export by-hand -f csv-intervals 2>notes | sed 's/.*,//'
  start_utc
  2026-01-02T03:04:05.002Z
  2026-01-02T03:04:06.002Z
  $ reports export by-hand -f prometheus 2>notes | grep -E '^whitewater_(start_time|length|throughput_operations)_'
  whitewater_start_time_seconds{run="by-hand",store="whitewater"} 1767323045
  whitewater_length_seconds{run="by-hand",store="whitewater"} 2
  whitewater_throughput_operations_per_second{run="by-hand",store="whitewater"} 99.5
  $ reports export by-hand -f json 2>notes | fields measured.ok_per_s
  measured.ok_per_s: 99.5
  $ reports export by-hand -f json 2>notes | fields manifest.name 'load.(planned|counts.*)'
  load.counts.failed: 0
  load.counts.ok: 200
  load.counts.unknown: 4
  load.counts.unsent: 2
  load.planned: 206
  manifest.name: "by-hand"
  $ diff <(reports export by-hand -f hlog 2>notes | grep -v '^#') <(grep -v '^#' by-hand/latency.hlog)
  $ refusal reports export by-hand -f bmf
  note: failures: [..]
  error: `bmf` cannot say that a run has failed, and would show its numbers as a result. This one ended with failures: [..]
  `--format json`, `csv` and `prometheus` have the numbers together with the ending
  [5]
  $ refusal reports export chaos-violation -f hgrm
  note: violation: [..]
  error: chaos-violation has no latency.hlog: histograms were not recorded
  [5]
  $ refusal reports export by-hand -f dance | sed -n 1p
  error: invalid value 'dance' for '--format <FORMAT>'
  [2]

The run and each of its checks are test cases.

  $ reports export chaos-violation -f junit -o results.xml 2>notes; grep -o -e '<testcase name="[a-z_]*"' -e '<failure ' results.xml
  <testcase name="run"
  <failure
  <testcase name="linearizable"
  <failure
  <testcase name="lost_writes"
  <testcase name="recovers_within"

Histograms are selected by tag and time.

  $ reports export by-hand -f hgrm 2>notes | grep 'Total count'
  #[Max     =      100.008, Total count    =          200]
  $ reports export by-hand -f hgrm --tag put.timeout_client.response 2>notes | grep 'Total count'
  #[Max     =     2000.683, Total count    =          200]
  $ reports export by-hand -f hgrm --from 1s 2>notes | grep 'Total count'
  #[Max     =      100.008, Total count    =          100]
  $ reports export by-hand -f hgrm --to 1s --tag get.ok.response 2>notes | grep 'Total count'
  #[Max     =      100.008, Total count    =          100]
  $ reports export by-hand -f hlog --tag get.ok.response 2>notes | grep HISTF | cut -d, -f1,2
  Tag=get.ok.response,0.000
  Tag=get.ok.response,1.000
  $ refusal reports export by-hand -f hgrm --tag put.ok
  error: the run has no histograms with the tag `put.ok`; it has: get.ok.response, put.timeout_client.response
  [2]
  $ refusal reports export by-hand -f hgrm --from 1h
  error: no interval starts in the range of --from and --to
  [2]
  $ refusal reports export by-hand -f csv --tag a
  error: --tag, --from and --to select histograms, which this format does not contain; use hgrm, hlog or prometheus
  [2]

Files are written atomically.

  $ echo before >out.csv; reports export by-hand -f csv -o out.csv 2>notes; reports export by-hand -f csv 2>notes | cmp - out.csv
  $ refusal reports export by-hand -f csv -o absent/out.csv
  note: failures: [..]
  error: cannot write absent/out.csv: No such file or directory (os error 2)
  [5]
  $ refusal reports export by-hand -f csv -o by-hand
  note: failures: [..]
  error: cannot write by-hand: it is a directory; name the file to write
  [5]
  $ ls -A
  by-hand
  chaos-violation
  notes
  out.csv
  results.xml

Damage is reported with file and line. A truncated log is used up to its last complete line.

  $ mv by-hand/latency.hlog whole; refusal reports export by-hand -f hlog
  note: failures: [..]
  error: by-hand has no latency.hlog: histograms were not recorded
  [5]
  $ sed '8s/.*/Tag=put.ok.response,0.000,1.000,what,HISTFAAA/' whole >by-hand/latency.hlog; refusal reports export by-hand -f hgrm
  error: by-hand/latency.hlog: line 8 of the interval log is invalid: the largest value `what` is not a number; delete this line to use the rest
  [5]
  $ head -c -20 whole >by-hand/latency.hlog; reports export by-hand -f hgrm 2>&1 >printed | grep truncated
  note: the histogram log was truncated in line 12; the part before it is used
  $ echo { >by-hand/load.json; refusal reports export by-hand -f csv
  note: no verdict: [..]
  error: by-hand: load.json is damaged: EOF while parsing an object at line 2 column 0
  [5]
  $ rm by-hand/load.json; refusal reports export by-hand -f csv
  note: no verdict: [..]
  error: by-hand: it has no load.json: the run was interrupted
  [5]
