Runs are found by name in the default root, where the link `latest` is no further run.

  $ reports list
  no runs in target/runs
  $ refusal reports list absent
  error: cannot list absent: No such file or directory (os error 2)
  [5]
  $ mkdir -p target/runs; cp -r $PACKAGE/tests/fixtures/{load,by-hand} target/runs; ln -s load target/runs/latest
  $ reports list
  time                  run      name         kind  target      rate  ok/s      p50  p99  verdict
  2026-01-02T03:04:05Z  load     steady-2000  load  3 nodes     2000  1988        -    -  valid
  2026-01-02T03:04:05Z  by-hand  by-hand      load  whitewater   100   100  75.0 ms    -  failures
  $ for run in '' latest load by-hand; do reports show $run | grep -o '[a-z0-9-]*, load run' || exit; done
  steady-2000, load run
  steady-2000, load run
  steady-2000, load run
  by-hand, load run

The newest run comes first, without its control characters. Those that cannot be read are named.

  $ mkdir -p all/{killed,future,not-a-run}; touch all/killed/history.jsonl; echo '{"schema": 99}' >all/future/manifest.json
  $ cp -r target/runs/by-hand all/older; cp -r all/older all/newer
  $ sed -i 's/by-hand/a,\\"b\\"\\n\\\\ <c>{}\\u001b[2J é/; s/2026-01/2026-02/' all/newer/manifest.json
  $ reports list all
  note: left out: all/future/manifest.json has schema version 99, but this tool supports only up to 1; update `reports`
  time                  run         name                 kind  target      rate  ok/s      p50  p99  verdict
  2026-02-02T03:04:05Z  all/newer   a,"b"�\ <c>{}�[2J é  load  whitewater   100   100  75.0 ms    -  failures
  2026-01-02T03:04:05Z  all/older   by-hand              load  whitewater   100   100  75.0 ms    -  failures
  -                     all/killed  killed               -     -              -     -        -    -  no verdict
  $ reports list all --json 2>notes | fields 0.name '1.(p50|p99|ok_per_second)' 2.started_at
  0.name: "a,\"b\"\n\\ <c>{}\u001b[2J é"
  1.ok_per_second: 99.5
  1.p50: 75000000
  1.p99: null
  2.started_at: null

The list does not contradict itself about damaged runs.

  $ for file in manifest load; do mkdir no-$file; cp -r target/runs/load no-$file; echo { >no-$file/load/$file.json; done
  $ reports list no-manifest --json 2>notes | fields 0.verdict 0.partial
  0.verdict: "valid"
  0.partial: null
  $ reports list no-load --json 2>notes | fields 0.verdict 0.partial
  0.verdict: "partial"
  0.partial: true

An index has every run once, and links to the pages that exist. Two runs with the same name are a trend.

  $ mkdir -p 'runs/suite/kill it'; cp -r target/runs/load runs/one; ln -s one runs/latest
  $ for run in 1 2; do cp -r $PACKAGE/tests/fixtures/chaos-violation "runs/suite/kill it/$run"; done
  $ reports render 'runs/suite/kill it/1'; reports index runs --criterion nowhere
  runs/suite/kill it/1/report.html
  runs/index.html
  $ grep -o -e 'data-words=' -e ' href="[^"]*"' -e 'id="trends"' runs/index.html | sort | uniq -c
        1  href="./suite/kill%20it/1/report.html"
        3 data-words=
        1 id="trends"
  $ refusal reports index all/not-a-run
  error: all/not-a-run contains no runs
  [2]

A hunt of an earlier release is taken like a run.

  $ rm -r target; mkdir -p pages target/runs/hunt-etcd/runs; cd $PACKAGE/tests/fixtures
  > cp hunt-version-1/hunt.json ~-/target/runs/hunt-etcd; cp -r chaos-violation ~-/target/runs/hunt-etcd/runs/4
  > cp -r load ~-/target/runs/older; sed -i s/2026-01-02/2025-01-01/ ~-/target/runs/older/manifest.json
  $ reports show latest | grep -e ^VIOLATION -e resume
  VIOLATION  1 of 9 reads returned a stale value
    resume: chaos hunt --target etcd --jobs 3 --out target/runs/hunt-etcd --resume
  $ reports show --markdown | sed -n 1p
  ### hunt on etcd 3.4.23: violation
  $ reports show --json | fields kind
  kind: "hunt"
  $ reports export --format junit 2>notes | has '<testcase name="linearizable, in the episode frozen"'
  $ reports export --format html 2>notes | has '<title>Violation: hunt' 'on etcd 3.4.23'
  $ reports list
  time                  run        name         kind  target       rate  ok/s  p50  p99  verdict
  2026-01-02T03:04:05Z  hunt-etcd  hunt         hunt  etcd 3.4.23     -     -    -    -  violation
  2025-01-01T03:04:05Z  older      steady-2000  load  3 nodes      2000  1988    -    -  valid
  $ reports render latest
  target/runs/hunt-etcd/hunt.html
  $ reports render target/runs/hunt-etcd/runs/4 >printed
  $ reports render latest --out pages/one.html; has 'href="./../target/runs/hunt-etcd/runs/4/report.html"' <pages/one.html
  pages/one.html
  $ reports index; has 'href="./hunt-etcd/hunt.html"' <target/runs/index.html
  target/runs/index.html
  $ reports index --site site; has 'href="./runs/hunt-etcd/index.html"' <site/index.html
  site/index.html
  $ cd site/runs/hunt-etcd; has 'href="./runs/4/index.html"' <index.html; test -f runs/4/index.html
  $ refusal reports export --format csv
  error: `csv` is a format of single runs; choose one in target/runs/hunt-etcd/runs, or one of these formats: junit, html, json, markdown, text
  [2]
  $ refusal reports trace latest
  error: target/runs/hunt-etcd is a hunt, and this needs a single run; name one of those in target/runs/hunt-etcd/runs, which `reports show` lists with the finds
  [2]
