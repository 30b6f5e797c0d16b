What agents cannot do is refused before one is asked. Nobody listens at `$DOWN`.

  $ refusal loadgen coordinate --agents $DOWN -- run --target null:// --rate 5 --cleanup
  error: agents do not clean up: leave out --cleanup, and run `loadgen cleanup latest --target …` afterwards
  [2]
  $ refusal loadgen coordinate --agents $DOWN -- run --target null:// --rate 5 -n 9
  error: --operations needs a single generator, because agents end together at a fixed time: use --duration
  [2]
  $ refusal loadgen coordinate --agents $DOWN -- run --endpoints $STORE --rate 5 --json
  error: --json is not an agent option: the coordinator writes the record, so pass it before the `--`
  [2]
  $ refusal loadgen coordinate --agents $DOWN --quiet --stream -- run --endpoints $STORE --rate 5
  error: --stream needs measurements during the run, but agents send theirs at the end: leave it out
  [2]
  $ refusal loadgen coordinate --agents $DOWN --quiet --prometheus :0 -- run --endpoints $STORE --rate 5
  error: --prometheus needs measurements during the run, but agents send theirs at the end: leave it out
  [2]
  $ refusal loadgen coordinate --agents $DOWN --quiet --threshold 'errors:rate<1% abort' -- run --endpoints $STORE --rate 5
  error: `abort` in --threshold needs measurements during the run, but agents send theirs at the end: leave it out
  [2]

An agent listens on other interfaces only with a flag, and needs a pipe to serve its standard streams.

  $ refusal loadgen agent --listen 0.0.0.0:0
  error: other machines can reach 0.0.0.0:0, and anyone who reaches an agent can make it send load; pass --allow-remote if the network is private
  [2]
  $ refusal loadgen agent --stdio
  error: --stdio needs pipes as standard input and output ([..]); `loadgen coordinate --on` provides them
  [2]

What cannot run on hosts is refused before anything is started. One script stands in for the programs that would do that.

  $ printf '#!/bin/sh\necho >>started\necho "Permission denied (publickey)." >&2\nexit 255\n' | tee ssh podman >kubectl; chmod +x *
  $ echo 'PATH=$PWD:$PATH HOME=$PWD XDG_CACHE_HOME= refusal loadgen coordinate "${@:2}" -- run --target $1 --rate 5' >coordinate
  $ echo 'ssh: { hosts: [db1, db2] }' >lab.yaml
  $ . ./coordinate null://
  error: the following required arguments were not provided:
    <--on <FILE>|--agents <HOST:PORT,…>>
  [2]
  $ . ./coordinate null:// --hosts 1
  error: the following required arguments were not provided:
    <--on <FILE>|--agents <HOST:PORT,…>>
  [2]
  $ . ./coordinate null:// --agents $DOWN --on lab.yaml
  error: the argument '--agents <HOST:PORT,…>' cannot be used with '--on <FILE>'
  [2]
  $ . ./coordinate null:// --agents $DOWN --hosts 1
  error: the argument '--agents <HOST:PORT,…>' cannot be used with '--hosts <N>'
  [2]
  $ . ./coordinate null:// --on lab.yaml --hosts 3
  error: --hosts 3 needs 1 host more than --on names: add them to that file, or use --hosts 2
  [2]
  $ . ./coordinate raft://$DOWN --on lab.yaml
  error: the hosts of --on send the requests, and on each of them, $DOWN is that host itself: name the nodes by addresses at which all hosts reach them
  [2]
  $ . ./coordinate raft:// --on lab.yaml
  error: agents share one store: name its nodes, as in raft://HOST:PORT
  [2]
  $ . ./coordinate null:// --on nowhere.yaml
  error: cannot read nowhere.yaml: No such file or directory (os error 2)
  [2]
  $ echo 'containers: { image: debian:12, engine: podman }' >a.yaml; . ./coordinate null:// --on a.yaml
  error: --on starts as many containers or pods as you want: add their number, as in --hosts 3
  [2]
  $ echo 'ssh: { host: [db1] }' >a.yaml; . ./coordinate null:// --on a.yaml
  error: unknown field `host`
    ┌ a.yaml:1:8
  1 │ ssh: { host: [db1] }
    │        ^^^^ did you mean `hosts`?
    = allowed: hosts, options, folder, cache, port, sudo, running
  [2]
  $ echo 'ssh: { hosts: [db1], running: {} }' >a.yaml; . ./coordinate null:// --on a.yaml
  error: a.yaml has `running`, so it names the machines of a store, for `chaos run --on`: give --on a file without `running` that says where the load comes from, and name the store with --endpoints
  [2]
  $ echo 'containers: { running: [db1], engine: podman }' >a.yaml; . ./coordinate null:// --on a.yaml
  error: a.yaml has `running`, so it names the machines of a store, for `chaos run --on`: give --on a file without `running` that says where the load comes from, and name the store with --endpoints
  [2]
  $ echo 'kubernetes: { context: lab, namespace: shop, image: nft, running: app=etcd }' >a.yaml
  $ . ./coordinate null:// --on a.yaml --hosts 1
  error: a.yaml has `running`, so it names the machines of a store, for `chaos run --on`: give --on a file without `running` that says where the load comes from, and name the store with --endpoints
  [2]
  $ test ! -e started

A host that refuses the login is named, and nothing is recorded.

  $ . ./coordinate null:// --on lab.yaml --hosts 1 --out run
  error: cannot use db1: Permission denied (publickey); `ssh db1` has to work without a question: `ssh-copy-id db1` installs your key there, and `ssh-add` unlocks a key with a passphrase
  [5]
  $ test -e started -a ! -e run
