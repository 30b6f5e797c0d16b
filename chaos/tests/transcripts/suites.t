A folder of scenarios is a suite, with a table and result files.

  $ mkdir nightly; for name in second first; do
  >   echo "{ name: $name, duration: 3s, workload: { rate: 100/s }, checks: { recovers_within: false },
  >     faults: [kill: { target: leader, at: 1s, for: 500ms }] }" >nightly/$name.yaml
  > done; echo from before >page.md
  $ chaos run nightly --engine sim --seed 7 --out suite --junit results.xml --summary page.md 2>/dev/null | grep -E ' 1 of 1$|runs passed'
  PASS  2 of 2 runs passed
    first[..]
    second[..]
  $ grep -E '^(  |      )"(name|planned|seed|outcome|folder)"' suite/suite.json; ls suite/*/report.html
    "name": "nightly",
    "planned": 2,
        "folder": "first",
        "seed": 7,
        "outcome": "pass",
        "folder": "second",
        "seed": 7,
        "outcome": "pass",
  suite/first/report.html
  suite/second/report.html
  $ grep -om 1 'tests="2" failures="0"' results.xml; head -1 page.md; grep -oF '| first | 1 of 1 |' page.md
  tests="2" failures="0"
  from before
  | first | 1 of 1 |

`--fail-fast` stops a suite at its first failure.

  $ chaos run nightly/first.yaml --repeat 3 --fail-fast --json --node-arg=--no-such-flag --out failed 2>/dev/null | tail -1 |
  >   grep -oE '"kind":"suite"|"planned":[0-9]+|"folder":"[^"]*"'
  "kind":"suite"
  "planned":3
  "folder":"1"
  [5]
