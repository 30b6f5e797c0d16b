A site has the reports of all runs, and nothing else. The absolute path of the runs must not get into it.

  $ mkdir -p 'recorded/suite/kill it' recorded/newer; echo '{"schema": 99}' >recorded/newer/manifest.json
  $ cp -r $PACKAGE/tests/fixtures/load recorded/one; cp -r $PACKAGE/tests/fixtures/chaos-violation 'recorded/suite/kill it/1'
  $ touch recorded/suite/results.html recorded/one/comparison.html
  $ reports index $PWD/recorded --site site --criterion none 2>notes
  site/index.html
  $ find site -type f | sort
  site/.nojekyll
  site/index.html
  site/runs/one/index.html
  site/runs/suite/kill it/1/index.html
  site/site.json
  $ grep -ro '<a href="[^#][^"]*"' site | sort
  site/index.html:<a href="./runs/one/index.html"
  site/index.html:<a href="./runs/suite/kill%20it/1/index.html"
  site/runs/one/index.html:<a href="../../index.html"
  site/runs/suite/kill it/1/index.html:<a href="../../../../index.html"
  $ has '1 item could not be read' <site/index.html; ! grep -rl -e $PWD -e 'in history.jsonl' -e 'chaos pack' --include '*.html' site

A directory with other files is refused, and left as it is.

  $ mkdir other; echo mine >other/notes.txt; refusal reports index recorded --site other --criterion none
  error: other/notes.txt is not from an earlier `--site`; choose another folder
  [2]
  $ ls -A other
  notes.txt
  $ rm -r recorded/suite; echo mine >site/notes.txt; find site >before
  $ refusal reports index recorded --site site --criterion none
  error: site/notes.txt is not from an earlier `--site`; choose another folder
  [2]
  $ find site | diff - before; rm site/notes.txt

A site is brought up to date, even if the call before was killed.

  $ cp -r $PACKAGE/tests/fixtures/chaos-pass recorded/two; echo half >site/.index.html.7.tmp
  $ reports index recorded --site site --criterion none 2>notes; find site | sort
  site/index.html
  site
  site/.nojekyll
  site/index.html
  site/runs
  site/runs/one
  site/runs/one/index.html
  site/runs/two
  site/runs/two/index.html
  site/site.json

A checkout for GitHub Pages is left as it is, but only the top level is a checkout.

  $ mkdir -p pages/.git; echo head >pages/.git/HEAD; echo name >pages/CNAME
  $ for _ in 1 2; do reports index recorded --site pages --criterion none 2>notes || exit; cat pages/.git/HEAD pages/CNAME; done
  pages/index.html
  head
  name
  pages/index.html
  head
  name
  $ echo mine >pages/runs/CNAME; refusal reports index recorded --site pages --criterion none
  error: pages/runs/CNAME is not from an earlier `--site`; choose another folder
  [2]
