`chaos controls`, with a store whose nodes exit at once: its verdict does not depend on the machine.
`table` writes a table whose store is a program, with the entries that follow. `cell` tries one cell, and lists its runs.

  $ cat >table <<'END'
  > echo "{ name: mine, ports: [api], node: { command: ['$1', '{api}'], network: host }, client: { builtin: redis } }" >mine.yaml
  > entry=${2:+"{ scenarios: [stopped-in-order], verdicts: [$2], reason: It exits. }"}
  > echo "stores: [{ target: mine.yaml, except: [$entry] }, { target: raft }]" >table.yaml
  > END
  > cat >cell <<'END'
  > chaos controls --table table.yaml --out run --store mine --scenario stopped-in-order "$@"; code=$?
  > echo runs: $(ls run/mine/stopped-in-order/*/verdict.json 2>/dev/null | wc -l); exit $code
  > END

Results are kept, and held to the table as it is now.

  $ bash table false; bash cell --budget 0s
  [..]0 matched, 0 mismatched, 1 not run
  ...
  runs: 0
  [4]
  $ bash cell
  ...
    expected: pass
  ...
  runs: 1
  [1]
  $ bash cell
  [..]kept[..]
  ...
  runs: 1
  [1]
  $ bash cell --again mismatches
  ...
    run 1:[..]
  ...
  runs: 2
  [1]
  $ bash table false error; bash cell --again mismatches
  ...
  [..]1 matched[..]
  ...
  runs: 2
  $ bash cell --again all --budget 0s
  [..]0 matched[..]
  ...
  runs: 2
  [4]
  $ bash table no-such-store error; bash cell
  [..]there is no program `no-such-store`[..]
  ...
  runs: 2
  [4]
  $ bash table true error; bash cell
  ...
  [..]1 matched[..]
  ...
  runs: 3
  $ cd run/mine/stopped-in-order; grep '"format"' cell.json; echo '{ "format": 2 }' >cell.json
    "format": 1,
  $ bash cell
  not run   mine       stopped-in-order    cannot use run/mine/stopped-in-order: cell.json has format 2, and this version of `chaos` reads format 1; remove it, or name another --out
  ERROR  1 cell: 0 matched, 0 mismatched, 1 not run
    results: run
  runs: 3
  [5]
  $ echo { >run/mine/stopped-in-order/cell.json; bash cell
  not run   mine       stopped-in-order    cannot use run/mine/stopped-in-order: EOF while parsing an object at line 2 column 0; remove it, or name another --out
  ERROR  1 cell: 0 matched, 0 mismatched, 1 not run
    results: run
  runs: 3
  [5]

Kept records are judged again without their store.

  $ rm -r run; ln -s /bin/false node; bash table $PWD/node 'error, pass'; chaos controls --table table.yaml --out run --rejudge
  error: run has no run of these cells; name the directory of earlier controls with --out
  [2]
  $ bash cell >/dev/null 2>&1 && rm -r run/mine/stopped-in-order/1 node && chaos controls --table table.yaml --out run --rejudge
  AS EXPECTED  1 run: 1 unchanged, 0 changed, 0 not judged; 0 cells mismatched
  $ bash table $PWD/node; chaos controls --table table.yaml --out run --rejudge
  ...
  NOT AS EXPECTED  1 run: 1 unchanged, 0 changed, 0 not judged; 1 cell mismatched
  [1]
  $ bash table another; chaos controls --table table.yaml --out run --rejudge
  [..]not held to the table[..]
  ...
  [4]

A change counts even if the table accepts both verdicts.

  $ bash table $PWD/node 'error, pass'; cp "$PACKAGE/records/raft/leader-killed.tar.gz" run/mine/stopped-in-order/1.tar.gz
  > chaos controls --table table.yaml --out run --rejudge
  CHANGED   mine       stopped-in-order    pass
    was:      error
  ...
  NOT AS EXPECTED  1 run: 0 unchanged, 1 changed, 0 not judged; 0 cells mismatched
  [1]
  $ echo no archive >run/mine/stopped-in-order/1.tar.gz; chaos controls --table table.yaml --out run --rejudge
  [..]damaged[..]
  ...
  [5]
  $ rm run/mine/stopped-in-order/1.tar.gz; chaos controls --table table.yaml --out run --rejudge
  no record[..]
  ...
  [4]

Shards cover all cells, and a seed decides a sample.

  $ bash table false; some=alone,leader-kill,leader-pauses,slow-links,stopped-in-order,two-of-five,handovers
  > list() { chaos controls --table table.yaml --out run --scenario $some --list "$@"; }
  > list | sort >all; for shard in 1 2 3; do list --shard $shard/3; done | sort | diff - all
  > list --sample 4 --seed a >a; wc -l <a; list --sample 4 --seed a | diff - a; ! list --sample 4 --seed b | cmp -s - a
  4
  $ for flags in '--shard 0/3' '--shard 4/3' '--store etcd' '--scenario nope' '--store mine --scenario '{new-address,leader-isolated}; do
  >   chaos controls --table table.yaml --out run $flags >/dev/null 2>&1; echo $? $flags
  > done
  2 --shard 0/3
  2 --shard 4/3
  2 --store etcd
  2 --scenario nope
  2 --store mine --scenario new-address
  2 --store mine --scenario leader-isolated

A refused cell does not start, and is not sampled.

  $ echo '{ format: 2, stores: [{ target: raft, refuse: [{ scenarios: [alone], reason: It needs two nodes. }] }] }' >table.yaml
  > chaos controls --table table.yaml --out refused --scenario alone && test ! -e refused/raft
  [..]It needs two nodes.
  ...
    1 refused[..]
  ...
  $ chaos controls --table table.yaml --out refused --scenario alone --sample 1 --seed a
  error: this part has no cell; `chaos controls --list` shows which scenarios each store admits
  [2]
