A packed run is read as it is, and its outputs go beside it. None names the temporary directory, and nothing stays there.

  $ mkdir unpacked; cp $PACKAGE/../chaos/records/raft/planted-bug.tar.gz a.tar.gz; cp a.tar.gz b.tar.gz
  $ export TMPDIR=$PWD/unpacked
  > reports show a.tar.gz | has VIOLATION --but-not $TMPDIR 'chaos pack' &&
  >   reports export a.tar.gz --format json 2>notes | has a.tar.gz --but-not $TMPDIR &&
  >   reports render a.tar.gz && reports trace a.tar.gz && reports compare a.tar.gz b.tar.gz 2>notes
  a.report.html
  a.trace.json
  b.comparison.html
  $ ls -A unpacked; ! grep -l $PWD/unpacked a.report.html a.trace.json b.comparison.html

A document that would fill the memory is refused.

  $ mkdir many large; head -c 17M /dev/zero | tr '\0' ' ' >large/manifest.json
  $ { printf '{"configuration": ['; head -c 1M /dev/zero | sed 's/\x0/0,/g'; echo '0]}'; } >many/manifest.json
  $ for run in many large; do tar --format=ustar -czf $run.tar.gz $run; done
  $ TMPDIR=$PWD/unpacked refusal reports show many
  error: cannot read many/manifest.json: it has more than 500000 values, which no run writes; check that this is the right file
  [5]
  $ TMPDIR=$PWD/unpacked refusal reports show many.tar.gz
  error: cannot read [..]many.tar.gz/manifest.json: it has more than 500000 values, which no run writes; check that this is the right file
  [5]
  $ TMPDIR=$PWD/unpacked refusal reports show large
  error: cannot read large/manifest.json: it has more than 16 MiB; check that this is the right file
  [5]
  $ TMPDIR=$PWD/unpacked refusal reports show large.tar.gz
  error: large.tar.gz cannot be read as a packed run: manifest.json: it has more than 16 MiB; check that this is the right file; make it again with `chaos pack`
  [2]
  $ ls -A unpacked
