`compare` on the runs of `$SIDES`: a1 to a6, and b1 to b6, which take 1.5 times as long.

  $ cp -r $SIDES/* .; mkdir a b; for n in 1 2 3 4 5 6; do ln -s ../a$n a/$n; ln -s ../b$n b/$n; done

Slower recovery is a regression.

  $ reports compare a b --json --out page.html >result
  $ fields headline 'checks.[0-9]+.new.passed' <result
  checks.0.new.passed: 6
  checks.1.new.passed: 6
  checks.2.new.passed: 6
  headline: "Regressed"
  $ fields 'comparison.metrics.[0-9]+.(change|metric|ratio)' <result | cut -d' ' -f2- | paste - - - |
  >   awk -F'\t' '/leader|write/ { printf "%s %s %.2f\n", $1, $2, $3 }'
  "regressed" "time to new leader" 1.50
  "regressed" "time to first write" 1.50
  "regressed" "longest write gap" 1.50

One run a side is not enough, and runs with different conditions are not compared.

  $ reports compare a1 b1 2>said; has 'id="metrics"' Undecided <b1/comparison.html
  b1/comparison.html
  $ cp -r b1 wide; sed -i 's/"cores": 2/"cores": 64/' wide/manifest.json
  $ reports compare a1 wide 2>said; has 'Not comparable' cores --but-not 'id="metrics"' <wide/comparison.html
  wide/comparison.html
  $ refusal reports compare a1
  error: the following required arguments were not provided:
    <NEW>
  [2]
  $ ln -s a1 latest; refusal reports compare --base a1,latest --new b1,b2
  error: latest is given twice; each run may count once
  [2]

Three runs stand side by side, in the title and in the heading, unless their machines differ.

  $ reports compare a1 a2 b1 &>said; grep -o ' vs\. ' comparison.html | wc -l
  4
  $ refusal reports compare a1 a2 wide
  error: the runs differ in their load or machine, so they are not comparable:
    cores: 2 and 64 (in wide)
  repeat them under the same conditions, as `chaos bench` does
  [2]

The page may have a name that is not Unicode.

  $ reports compare a1 b1 --json --out $'caf\xe9.html' | fields page | iconv -f utf-8
  page: "caf�.html"

Violations come before performance, even if the base has some too, or if the conditions differ. One in the base is no regression.

  $ sed -i '/"outcome"\|linearizable", "status/s/"pass"/"violation"/' b6/verdict.json wide/verdict.json
  $ reports compare a b --out page.html 2>said; has '<title>Broken: ' <page.html
  page.html
  $ reports compare b6 a1 --out page.html >printed 2>said && sed '/^$/,$d' said
  UNDECIDED  the data neither shows nor excludes a change; use more runs
    base:   b6
    new:    a1
  $ cp b6/verdict.json a1; reports compare --base a1,a2,a3 --new b4,b5,b6 --out page.html >printed 2>said && sed '/^$/,$d' said
  BROKEN  the new runs have violations: linearizable in 1 of 3 runs (1 of 3 in the base)
    base:   a1 and 2 more runs
    new:    b4 and 2 more runs
    undecided: the data neither shows nor excludes a change; use more runs
  $ reports compare a1 wide --out page.html >printed 2>said && sed '/^$/,$d' said
  BROKEN  the new runs have violations: linearizable in 1 of 1 run (1 of 1 in the base)
    base:   a1
    new:    wide
    not comparable: the runs have different conditions: cores

An allowed anomaly is a regression only if the base lacks it.

  $ cp -r $SIDES/* .; sed -i '/linearizable", "status/s/"pass"/"not-promised"/' a[12]/verdict.json
  $ reports compare a3 a2 --out page.html >printed 2>said && sed '/^$/,$d' said
  BROKEN  the new runs have violations: linearizable in 1 of 1 run (never in the base)
    base:   a3
    new:    a2
    undecided: the data neither shows nor excludes a change; use more runs
  $ reports compare a1 a2 --out page.html >printed 2>said && sed '/^$/,$d' said
  UNDECIDED  the data neither shows nor excludes a change; use more runs
    base:   a1
    new:    a2

Inconclusive checks make performance inconclusive.

  $ cp -r $SIDES/* .; sed -i '/lost_writes/s/"pass"/"inconclusive"/' a3/verdict.json; reports compare b a --out page.html >printed 2>said && sed '/^$/,$d' said
  INCONCLUSIVE  some checks of the new runs are inconclusive: lost_writes in 1 of 6 runs (never in the base)
    base:   b/1 and 5 more runs
    new:    a/1 and 5 more runs
    improved: better: time to new leader, time to first write, longest write gap

An improvement does not decide a comparison in which another metric may have regressed.

  $ cp -r $SIDES/* .; for n in 1 2 3 4 5 6; do sed -i -E "s/(\"client_cpu\":)[^,]*/\1${n}000000000/" a$n/load.json; done
  $ reports compare b a --out page.html >printed 2>said && sed '/^$/,$d' said
  UNDECIDED  better: time to new leader, time to first write, longest write gap; undecided: client CPU per operation
    base:   b/1 and 5 more runs
    new:    a/1 and 5 more runs

A cluster that never recovers is slower.

  $ cp -r $SIDES/* .; sed -i -E 's/("first_write":)[0-9]+/\1null/g' b?/timeline.json; reports compare a b --out page.html >printed 2>said && sed '/^$/,$d' said
  REGRESSED  worse: time to new leader, time to first write, longest write gap
    base:   a/1 and 5 more runs
    new:    b/1 and 5 more runs

Runs that the generator has limited show no regression.

  $ cp -r $SIDES/* .; sed -i 's/"is":"valid"/"is":"generator-bound","because":"it fell behind"/' b3/load.json
  $ reports compare a b --out page.html >printed 2>said && sed '/^$/,$d' said
  NO CONCLUSION  time to new leader is significantly worse, but not all runs are valid: see the notes
    base:   a/1 and 5 more runs
    new:    b/1 and 5 more runs
    no conclusion: time to first write is significantly worse, but not all runs are valid: see the notes
    no conclusion: longest write gap is significantly worse, but not all runs are valid: see the notes
    undecided: the data neither shows nor excludes a change; a run is in doubt, as the notes say
