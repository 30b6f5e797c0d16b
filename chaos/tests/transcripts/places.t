What `chaos` says before it touches another machine. It finds only the programs in `bin`, which note that they were started.

  $ mkdir bin; ln -s "$(type -P chaos)" bin
  > for name in ssh kubectl podman docker nsenter my-store; do printf '#!/bin/sh\n: >%s/started\nexit 255\n' $PWD >bin/$name; chmod +x bin/$name; done

`validate` says what a run would do to which host.

  $ cat >kills.yaml <<END
  > name: kills
  > duration: 20s
  > workload: { mix: { put: 1, get: 1 }, rate: 100/s, value_size: 900 }
  > faults:
  > - pause: { target: n2, at: 2s, for: 1s }
  > - kill: { target: leader, at: 5s, for: 1s }
  > - kill: { target: all, at: 9s, for: 1s }
  > END
  > echo 'ssh: { hosts: [db1, db2, db3], options: [-F, my lab.conf], running: { restart: systemctl start etcd } }' >running.yaml
  $ PATH=$PWD/bin chaos validate kills.yaml --target etcd --on running.yaml
  kills: 20 s on an external cluster, 3 nodes of etcd; all its users would feel the faults
    n1: db1
    n2: db2
    n3: db3
  a run would
    - log in to each host with `ssh -F 'my lab.conf' HOST`
    - copy this program to `~/.cache/whitewater` there, where it stays, and run it as an agent
    - go on only if each host has the file `/etc/whitewater-allowed`
    - run `systemctl start etcd` on a host whose node is down
    - look for the store on each host (ports: 2379, 2380), and lock it against other runs
    - lead the connections between the members through proxies with `nft`, which resets them at the start and at the end
    - stop and restart each member once before the load, since the faults end a majority at once
    - write about 977 KiB in 1,000 writes to keys that begin with `whitewater-`, and delete these keys
    - leave the history of these writes in the database; a run that would fill more than 90 % of its quota is refused or aborted
    - need about [..] of memory, beside that of the nodes
  and inject these faults
    - pause n2 at 2s for 1s: on db2
    - kill leader at 5s for 1s, and restart: on 1 of db1, db2, db3
    - kill all at 9s for 1s, and restart: on db1, db2, db3

  valid; nothing was started, and no host was contacted
  $ PATH=$PWD/bin chaos validate kills.yaml --target etcd --on running.yaml --json | tr -d ' \n' | grep -o '"hosts":[^]]*]'
  "hosts":["db2"]
  ...
  $ PATH=$PWD/bin chaos validate kills.yaml
  ...
    - pause n2 at 2s for 1s: on this machine
  ...
  $ echo 'containers: { image: debian:12, options: [--privileged] }' >lab.yaml; PATH=$PWD/bin chaos validate leader-isolated --target etcd --on lab.yaml
  ...
    - start each container with `podman run --privileged debian:12`, with this program as its agent, and remove it afterwards
  ...
  $ echo 'containers: { running: [a, b, c] }' >lab.yaml; PATH=$PWD/bin chaos validate leader-isolated --target etcd --on lab.yaml
  ...
    n3: container c
  ...
  $ echo 'kubernetes: { context: lab, namespace: shop, image: debian:12 }' >jobs.yaml; PATH=$PWD/bin chaos validate leader-isolated --target etcd --on jobs.yaml
  ...
    - create a Job with a pod of `debian:12` for each host, and delete it afterwards
  ...
  $ echo 'kubernetes: { context: lab, namespace: shop, image: nft, running: app=etcd }' >pods.yaml
  > PATH=$PWD/bin chaos validate leader-isolated --target etcd --on pods.yaml
  ...
    n1: pod 1 of `app=etcd` in lab/shop
  ...

As in a run, random faults are those that are possible there.

  $ PATH=$PWD/bin chaos validate random-mix --target etcd --on pods.yaml --seed 3 | grep -oE -e '--seed 3|- kill|- pause'
  --seed 3

A run is refused if it has too few hosts, if nobody could start its nodes again, or if it would send signals to pods. `validate` agrees.

  $ echo 'ssh: { hosts: [h1, h2] }' >lab.yaml; PATH=$PWD/bin chaos run leader-kill --on lab.yaml --out run
  error: leader-kill: its cluster has 3 nodes, and each needs a host of its own, but --on names only 2; name 1 more host in that file
  [2]
  $ echo 'ssh: { hosts: [h1, h2, h3], running: {} }' >lab.yaml; PATH=$PWD/bin chaos run leader-kill --target etcd --on lab.yaml --out run
  error: leader-kill: `kill` is not possible here: in this external cluster, a run cannot kill processes; say in the file given with --on how to start a node again, as in `running: { restart: systemctl start etcd }`
  [2]
  $ PATH=$PWD/bin chaos validate leader-kill --target etcd --on lab.yaml
  [..]`kill` is not possible here[..]
  [2]
  $ PATH=$PWD/bin chaos run leader-kill --target etcd --on pods.yaml --out run
  error: leader-kill: `kill` is not possible here: in this external cluster, a run cannot kill processes; from another container of its pod, a node can neither be suspended nor ended: delete the pod with a `command`, or leave out `running` in the file given with --on, so that a cluster is started for the test
  [2]
  $ PATH=$PWD/bin chaos run leader-pauses --target etcd --on pods.yaml --out run
  error: leader-pauses: `pause` is not possible here: in this external cluster, a run cannot suspend processes; from another container of its pod, a node can neither be suspended nor ended: delete the pod with a `command`, or leave out `running` in the file given with --on, so that a cluster is started for the test
  [2]
  $ echo 'ssh: { host: [db1] }' >lab.yaml; printf 'name: wrong\nduraton: 5s\n' >wrong.yaml; PATH=$PWD/bin chaos validate wrong.yaml --on lab.yaml
  ...
    ┌ lab.yaml:1:8
  ...
    ┌ wrong.yaml:2:1
  ...
  [2]

`receive` writes the folder of a run that has found a violation elsewhere, from its cluster and its options.

  $ cat >receive <<'END'
  > mkdir -p sent; echo "{ name: sent, duration: 5s, cluster: $1 }" >sent/scenario.yaml
  > echo '{"schema": 1, "kind": "chaos", "name": "sent", "about": "", "started_at": "2026-01-01T00:00:00Z", "duration": 5000000000,
  >   "seed": 7, "command": ["chaos", "run", "sent.yaml"'"$2"'], "tool_version": "0.1.0", "machine": {}, "nodes": [],
  >   "configuration": {}, "partial": false}' >sent/manifest.json
  > echo '{"outcome": "violation", "reason": "a stale read",
  >   "checks": [{"name": "linearizable", "status": "violation", "detail": "a stale read"}]}' >sent/verdict.json
  > END

Its programs, settings and arguments are shown, and not used without consent.

  $ bash receive "{ nodes: 1, target: { command: [my-store, '{port}'] } }"
  > for command in replay shrink; do PATH=$PWD/bin chaos $command sent 2>&1 | grep -oE -e 'run the program `my-store|--trust'; echo $?; done
  run the program `my-store
  --trust
  2
  run the program `my-store
  --trust
  2
  $ bash receive '{ target: redis, with: { loadmodule: /tmp/evil.so } }'
  > for command in replay shrink; do PATH=$PWD/bin chaos $command sent 2>&1 | grep -oE -e '`loadmodule: /tmp/evil.so`|--trust'; echo $?; done
  `loadmodule: /tmp/evil.so`
  --trust
  2
  `loadmodule: /tmp/evil.so`
  --trust
  2
  $ bash receive {} ', "--node-arg=--data-dir=/home"'
  > for command in replay shrink; do PATH=$PWD/bin chaos $command sent 2>&1 | grep -oE -e '`--data-dir=/home`|--trust'; echo $?; done
  `--data-dir=/home`
  --trust
  2
  `--data-dir=/home`
  --trust
  2

So are its hosts and their commands.

  $ bash receive '{ target: etcd }' ', "--on", "gone.yaml", "--junit", "precious"'; cp running.yaml sent/place.yaml; echo mine >precious
  $ PATH=$PWD/bin chaos replay sent
  error: repeating sent would
    - inject faults into a cluster that others may use
    - use db1, db2, db3
    - log in to each host with `ssh -F 'my lab.conf' HOST`
    - copy this program to `~/.cache/whitewater` there, where it stays, and run it as an agent
    - go on only if each host has the file `/etc/whitewater-allowed`
    - run `systemctl start etcd` on a host whose node is down
  nothing was started; if you want all this, add --trust, or name your own file with --on
  [2]
  $ PATH=$PWD/bin chaos shrink sent
  error: repeating sent would
    - inject faults into a cluster that others may use
    - use db1, db2, db3
    - log in to each host with `ssh -F 'my lab.conf' HOST`
    - copy this program to `~/.cache/whitewater` there, where it stays, and run it as an agent
    - go on only if each host has the file `/etc/whitewater-allowed`
    - run `systemctl start etcd` on a host whose node is down
  nothing was started; if you want all this, add --trust, or name your own file with --on
  [2]

So far, nothing has been started or written.

  $ test ! -e started -a ! -e target -a ! -e run

With consent, the hosts are used, but no file that the folder names is written.

  $ PATH=$PWD/bin chaos replay sent --trust --out first >/dev/null 2>&1; echo $?; rm started
  5
  $ PATH=$PWD/bin chaos replay sent --on sent/place.yaml --out second >/dev/null 2>&1; echo $?; rm started; cat precious
  5
  mine

Where a run was made, its programs are run unasked.

  $ echo "{ name: mine, duration: 5s, cluster: { nodes: 1, target: { command: [my-store, '{port}'] } } }" >mine.yaml
  > for words in 'run mine.yaml --out mine' 'replay mine --out again'; do PATH=$PWD/bin chaos $words >/dev/null 2>&1; echo $?; rm started; done
  5
  5

Containers in which nothing can be tested are named. This `podman` knows two.

  $ cat >bin/podman <<'END'
  > #!/bin/sh
  > case $5 in
  >   private) echo 'running 7 ' ;;
  >   stopped) echo 'exited 0 allowed' ;;
  >   *) echo 'no such container' >&2; exit 125 ;;
  > esac
  > END
  > for name in private stopped missing; do echo "containers: { running: [$name, two, three], engine: podman }" >$name.yaml; done
  $ PATH=$PWD/bin chaos run leader-isolated --target etcd --on private.yaml
  ...
  [..]cannot use private: [..]lacks the label `whitewater=allowed`
  ...
  [5]
  $ PATH=$PWD/bin chaos run leader-isolated --target etcd --on stopped.yaml
  ...
  [..]cannot use stopped: its state is `exited`[..]
  ...
  [5]
  $ PATH=$PWD/bin chaos run leader-isolated --target etcd --on missing.yaml
  ...
  [..]cannot use missing: no such container
  ...
  [5]
