`chaos pack`, and the commands that read its files. None of them leaves a file in `tmp`.

  $ mkdir tmp; echo '{ name: stale, duration: 3s, workload: { reads: serializable } }' >stale.yaml
  > chaos run stale.yaml --engine sim --seed 1 --out run
  ...
  VIOLATION[..]
  ...
  [1]

A packed run has its verdict, and starts nothing.

  $ USER=annabel TMPDIR=$PWD/tmp chaos pack run
  run.tar.gz
  $ TMPDIR=$PWD/tmp chaos check run.tar.gz --json >packed.json; echo $?; chaos check run --json | cmp - packed.json
  1
  [1]
  $ TMPDIR=$PWD/tmp chaos replay run.tar.gz --trust
  error: run.tar.gz is a packed run, from which nothing is started; judge it with `chaos check`
  [2]
  $ TMPDIR=$PWD/tmp chaos shrink run.tar.gz --trust
  error: run.tar.gz is a packed run, from which nothing is started; judge it with `chaos check`
  [2]
  $ TMPDIR=$PWD/tmp chaos pack run.tar.gz
  error: run.tar.gz is packed already
  [2]
  $ TMPDIR=$PWD/tmp chaos check run.tar.gz --report run.tar.gz
  error: --report would overwrite the history, run.tar.gz
  [2]
  $ TMPDIR=$PWD/tmp chaos pack run --out run/facts.json
  error: --out would overwrite a file of the run, run/facts.json
  [2]

The name of a user stays if the record needs it.

  $ USER=leader TMPDIR=$PWD/tmp chaos pack run --out attachment
  [..]a name stays[..]
  ...
  $ TMPDIR=$PWD/tmp chaos check attachment
  VIOLATION[..]
  ...
  [1]

A packed run names no file outside itself.

  $ echo 'private: words' >outside.yaml; cp run/scenario.yaml recorded
  > for target in $PWD/outside.yaml "{ recorded: { path: a.yaml, copy: $PWD/outside.yaml } }"; do
  >   sed "s|target: raft|target: $target|" recorded >run/scenario.yaml; tar -czf sent.tar.gz run
  >   TMPDIR=$PWD/tmp chaos check sent.tar.gz 2>&1 | grep -oE 'outside itself|private'; echo $?
  > done
  outside itself
  2
  outside itself
  2

It has nothing of its machine.

  $ mkdir 'private plans'; cd 'private plans'; cat >dies <<'END'; cat >mine.yaml <<'END'
  > echo "marker: $USER on host=$(uname -n); in $0, /dev/shm/bob/a and /home/bob/lab/file with $DB_PASSWORD"
  > echo stored >"$1/rows"; exit 3
  > END
  > name: mine
  > ports: [api]
  > client: { builtin: redis }
  > node:
  >   command: [sh, '{here}/dies', '{data}', '{api}', --token,
  >     SeCrEt77]
  >   env:
  >     DB_PASSWORD: SeCrEt99
  > settings: { cookie: '' }
  > setup: { command: [echo, a], keep: { cookie: {} } }
  > END
  $ rm -r run run.tar.gz; echo '{ name: a, duration: 5s, cluster: { nodes: 1, target: private plans/mine.yaml } }' >a.yaml
  > USER=annabel TMPDIR=$PWD/tmp "$(type -P chaos)" run a.yaml --out run
  ...
  [..]annabel[..]
  ...
  [5]
  $ USER=annabel TMPDIR=$PWD/tmp chaos pack run && rm -r 'private plans' && TMPDIR=$PWD/tmp chaos check run.tar.gz
  ...
  [..]marker[..]
  ...
  [5]
  $ gzip -cd run.tar.gz | sed 's/host=localhost//g' >content; grep -aoE 'run/nodes/n1/log|/masked/chaos' content | sort -u
  /masked/chaos
  run/nodes/n1/log
  $ grep -aoF -e annabel -e bob -e plans -e SeCrEt -e /rows -e "host=$(uname -n);" -e "${PWD##*/}" -e "$(type -P chaos)" content
  [1]

The commands of an earlier release are packed without their arguments and output.

  $ rm -r run run.tar.gz; tar -xzf "$PACKAGE/records/redis/drill-sentinel-failover.tar.gz"; grep -rhoE '36323|sentinel failover|printed: OK' run | sort -u
  36323
  printed: OK
  sentinel failover
  $ USER=annabel TMPDIR=$PWD/tmp chaos pack run && TMPDIR=$PWD/tmp chaos check run.tar.gz >/dev/null
  run.tar.gz
  $ gzip -cd run.tar.gz | grep -aoE '36323|sentinel failover|printed: OK|after command cli at 5.02 s' | sort -u
  after command cli at 5.02 s
  $ ls -A tmp
