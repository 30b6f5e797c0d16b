What people write in their first hour is understood, or gets advice that works.

Mistakes in a scenario are named.

  $ touch a.yaml; chaos validate a.yaml
  error[scenario]: the file is empty, or has only comments
   ┌ a.yaml
   = write its fields as `field: value`, one in a line
  [2]
  $ printf '# name: a\n\n' >a.yaml; chaos validate a.yaml
  error[scenario]: the file is empty, or has only comments
   ┌ a.yaml
   = write its fields as `field: value`, one in a line
  [2]
  $ printf 'name: a\nduration: 9s\nfaults:\n  power-loss: { at: 2s }\n' >a.yaml; chaos validate a.yaml
  error[scenario]: `faults` is a list: begin each fault with a dash and a space, as in `- power-loss:`
    ┌ a.yaml:4:3
  4 │   power-loss: { at: 2s }
    │   ^
  [2]

A store file.

  $ cat >store <<'END'
  > name: a
  > ports: [api]
  > node:
  >   command: [sleep, '{api.port}']
  > client:
  >   http:
  >     write: { request: 'PUT /{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
  >     read: { request: 'GET /{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
  > END
  $ sed "s/status: 200/status: '200'/" store >a.yaml; chaos validate alone --target a.yaml
  alone: 17 s on 1 node of a that the run starts
  ...
  $ sed 's/command: .*/command: sleep {api.port}/' store >a.yaml; chaos validate alone --target a.yaml
  error: found `sleep {api.port}` for `command`, expected a list
    ┌ a.yaml:4:12
  4 │   command: sleep {api.port}
    │            ^^^^^^^^^^^^^^^^
    = write [sleep, '{api.port}'], or each entry on a line of its own after `- `
  [2]
  $ sed "s/port}'/&, '\${data}'/" store >a.yaml; chaos validate alone --target a.yaml
  warning: nothing expands `${data}`, so the store gets it as it is
    ┌ a.yaml:4:34
  4 │   command: [sleep, '{api.port}', '${data}']
    │                                  ^^^^^^^^^
    = for its value, write `{data}` instead

  alone: 17 s on 1 node of a that the run starts
  ...
  $ sed "s/port}'/&, \$HOME/" store >a.yaml; chaos validate alone --target a.yaml
  warning: nothing expands `$HOME`, so the store gets it as it is
    ┌ a.yaml:4:34
  4 │   command: [sleep, '{api.port}', $HOME]
    │                                  ^^^^^
    = for its value, write `{env.HOME}` instead

  alone: 17 s on 1 node of a that the run starts
  ...
  $ sed "s/sleep, .*/sh, -c, 'data=1; sleep {api.port} \${data}']/" store >a.yaml; chaos validate alone --target a.yaml
  alone: 17 s on 1 node of a that the run starts
  ...

Histories of other tools are read: one that Jackson has written, and a register that begins with 0.

  $ event() { printf '{\n  "process" : 0,\n  "type" : "%s",\n  "f" : "read",\n  "value" : null\n}' $1; }
  > echo "[ $(event invoke), $(event ok) ]" >a.json; chaos check a.json
  PASS[..]
  ...
    pass  linearizable: 1 operation on 1 key, 0 of unknown outcome: linearizable
  1 operation read in [..]
  $ printf '0 :invoke :read nil\n0 :ok :read 0\n1 :invoke :write 0\n1 :ok :write 0\n' | tr ' ' '\t' >a.txt
  $ chaos check a.txt
  VIOLATION[..]
    proof:[..]; if it is the initial value, use --initial 0
  ...
    help:   chaos explain linearizable
  2 operations read in [..]
  [1]
  $ chaos check a.txt --initial 0
  PASS[..]
  ...
    pass  linearizable: 2 operations on 1 key, 0 of unknown outcome: linearizable
  2 operations read in [..]

The words of the other programs are understood.

  $ chaos validate alone --target raft:// -d 90s
  alone: 90 s on 1 node of raft that the run starts
  ...
  $ chaos hunt --duration 0s
  error: --for 0s is not between 1s and 720h
  [2]

A whole command in quotes is refused before anything is recorded, also if it names a node.

  $ chaos drill redis://127.0.0.1:1 --allow-faults --out run -- 'curl -H X-Key:WORD {leader.host}/failover' 2>&1 | grep -E '^error|WORD| = '
  error[scenario]: the program of this command has a blank and a placeholder of a node
   = give the program and each argument as a word of its own; no shell splits them
  [2]
  $ test ! -e run
