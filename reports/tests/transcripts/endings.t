A run has one verdict, wherever it is shown. Here all writes have failed.

  $ mkdir runs; cp -r $PACKAGE/tests/fixtures/load runs/one
  $ sed -i 's/"planned": 39754/"planned": 30029/; s/"ok": 39754,/"ok": 29830,/; 0,/"failed": 0,/s//"failed": 199,/
  >   s/"ok": 9924, "failed": 0/"ok": 0, "failed": 199/' runs/one/load.json
  $ cat >outputs <<'END'
  > set -e
  > reports show runs/one | sed -n 1p
  > reports list runs | sed -n '$s/.*  //p'
  > reports list runs --json | fields 0.verdict
  > for format in csv csv-intervals json; do reports export runs/one -f $format 2>&1 >printed; done | uniq -c
  > reports export runs/one -f prometheus 2>notes | grep ^whitewater_valid
  > has "$1" --but-not Valid <$(reports render runs/one)
  > has "$1" --but-not Valid <$(reports index runs --criterion none)
  > END
  $ . ./outputs Failures
  FAILURES  199 of 199 put operations did not succeed (199 failed, 0 unknown). Latencies cover only the others.
  failures
  0.verdict: "failures"
        3 note: failures: 199 of 199 put operations did not succeed (199 failed, 0 unknown). Latencies cover only the others.
  whitewater_valid{run="steady-2000"} 0

And here the data is corrupt.

  $ sed -i 's/"integrity_errors": 0/"integrity_errors": 7/' runs/one/load.json; . ./outputs 'Impossible values'
  IMPOSSIBLE VALUES  7 reads returned a value never written to that key.
  impossible values
  0.verdict: "impossible-values"
        3 note: impossible values: 7 reads returned a value never written to that key.
  whitewater_valid{run="steady-2000"} 0
