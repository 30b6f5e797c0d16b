Stores, store files and settings that cannot work are refused before anything starts.

  $ cp "$PACKAGE"/tests/cluster/own_store/{tiny.yaml,store.py,tiers.yaml,tiers.py} .
  $ chaos run alone --target tiny.yaml --with bug=forgets
  [..]did you mean `bugs`?[..]
  ...
  [2]
  $ chaos up --target tiny.yaml --with bug=forgets
  [..]did you mean `bugs`?[..]
  [2]
  $ chaos run alone --target tiny.yaml --engine sim
  error: alone: the simulator supports only the built-in store, but this scenario targets tiny; run it with --engine process
  [2]
  $ chaos run newcomers --target tiny.yaml
  error[scenario]: changes of membership are for `target: raft` only, not for tiny
  ...
  [2]
  $ chaos run tiny.yaml
  error: tiny.yaml is a store file, not a scenario; run one on it, as in `chaos run leader-kill --target tiny.yaml`
  [2]
  $ chaos validate alone --target gone.yaml
  error: cannot read the store file gone.yaml: No such file or directory (os error 2)
  [2]

A store with kinds of nodes.

  $ echo '{ name: a, duration: 25s, faults: [kill: { target: all, of: data, at: 2s, for: 12s }] }' >a.yaml
  $ sed 's/needed: 1/needed: 3/' tiers.yaml >b.yaml; chaos run a.yaml --target b.yaml --out run
  error: `gateway` has only 2 nodes
  ...
  12 │     needed: 3
  ...
  [2]
  $ sed 's/ports: \[peer\]/ports: [per]/' tiers.yaml >b.yaml; chaos run a.yaml --target b.yaml --out run
  error: there is no port `per`
  ...
  [2]
  $ sed "1a install: '{env.HOME}'" tiers.yaml >b.yaml; chaos run a.yaml --target b.yaml --out run
  error: `{env.HOME}` is not replaced in `install`
  ...
  [2]
  $ sed 's/of: data/of: gate/' a.yaml >b.yaml; chaos run b.yaml --target tiers.yaml --out run
  ...
    = allowed: data, gateway
  [2]
  $ echo '{ name: a, duration: 9s, faults: [stop: { target: n1, at: 3s, for: 1s, settings: { relase: 2.0.0 } }] }' >b.yaml
  > chaos run b.yaml --target tiers.yaml --out run
  error[scenario]: tiers has no setting `relase`; did you mean `release`? It has format, release
  ...
  [2]
  $ test ! -e run

A missing store names its package.

  $ env PATH=/nowhere "$(type -P chaos)" run alone --target etcd --out missing
  ...
  [..]apt-get install etcd-server[..]
  ...
  [5]
  $ env PATH=/nowhere "$(type -P chaos)" up --target etcd
  [..]etcd-server[..]
  [5]
  $ env PATH=/nowhere "$(type -P chaos)" hunt --target etcd --out hunt
  ...
  [..]apt-get install etcd-server[..]
  ...
  [5]
  $ grep '"end"' hunt/hunt.json; ls hunt/hunt.html
    "end": "error",
  hunt/hunt.html

A program that cannot be run is named as such.

  $ echo "{ name: a, duration: 4s, cluster: { nodes: 1, target: { command: [./store, '{port}'] } } }" >a.yaml
  $ echo '#!/bin/sh' >store; chaos run a.yaml --out 1
  ...
  [..]is not executable
  ...
  [5]
  $ echo '#!/no/python2' >store; chmod +x store; chaos run a.yaml --out 2
  ...
  [..]/no/python2, does not exist[..]
  ...
  [5]
  $ printf '#!/bin/sh\necho error: no licence; seq 100; exit 1\n' >store; chaos run a.yaml --out 3
  ...
  [..]error: no licence[..]
  ...
  [5]

The log of a node stays text in every output.

  $ cat >store <<'END'
  > #!/bin/sh
  > printf 'marker \033[2J \357\277\276 ##[error]\n::error::marker\n'; exit 3
  > END
  > chaos run a.yaml --out 4 --junit junit.xml --summary summary.md >terminal 2>&1
  [5]
  $ grep -l marker terminal junit.xml summary.md
  terminal
  junit.xml
  summary.md
  $ grep -e $'\e' -e $'\xef\xbf\xbe' terminal junit.xml summary.md || grep -e '##\[' -e '^ *::' terminal
  [1]
