What cannot work is refused by name, with exit code 2. Nobody listens at `$DOWN`, and somebody else at `$TAKEN`.

The flags of a node. Nothing is created for a node that cannot be.

  $ refusal node --single-node
  error: the following required arguments were not provided:
    --port <PORT>
  [2]
  $ refusal node --port ${DOWN#*:}
  error: the following required arguments were not provided:
    --peers <[NAME=]HOST:PORT>
  [2]
  $ refusal node --port 70000 --single-node
  error: invalid value '70000' for '--port <PORT>': 70000 is not in 0..=65535
  [2]
  $ refusal node --port 0 --peers localhost
  error: invalid value 'localhost' for '--peers <[NAME=]HOST:PORT>': expected host:port, such as localhost:50052: the port is missing
  [2]
  $ refusal node --port ${DOWN#*:} --peers $DOWN
  error: --peers lists $DOWN, which is this node's own address; list only the other nodes
  [2]
  $ refusal node --port 0 --single-node --election-timeout 1ms
  error: --election-timeout must lie between 50ms and 60s
  [2]
  $ refusal node --port 0 --single-node --no-such-flag
  error: unexpected argument '--no-such-flag' found
  [2]
  $ refusal node --port 0 --listen 0.0.0.0 --peers $DOWN
  error: --listen 0.0.0.0 accepts connections on all addresses, so the others need to know which one to use; name that with --advertise HOST:0
  [2]
  $ ls -A

A mistyped planted bug. The missing file would end a node that has accepted the variable.

  $ WHITEWATER_MUTANT=M37,,m38 refusal node --port 0 --single-node --admin-token-file missing
  error: WHITEWATER_MUTANT: there is no planted bug `m38`; chaos/mutants/cards.yaml lists them
  [2]

A busy port is named with what to do.

  $ refusal node --port ${TAKEN#*:} --single-node | sed "s/${TAKEN#*:}/PORT/"
  error: port PORT on 127.0.0.1 is in use; stop that process or choose another --port
  [5]

Mistakes on the command line of `ctl` are told from nodes that do not answer.

  $ server ctl &>printed
  [2]
  $ refusal server ctl --endpoint $DOWN member add onlyone
  error: the following required arguments were not provided:
    <ADDRESS>
  [2]
  $ refusal server ctl --endpoint nowhere status
  error: invalid value 'nowhere' for '--endpoint <HOST:PORT>': expected host:port, such as localhost:50052: the port is missing
  [2]
  $ refusal server ctl --endpoint $DOWN --token-file absent status
  error: cannot read the token in absent: No such file or directory (os error 2)
  [2]
  $ refusal server ctl --endpoint $DOWN --timeout 200ms status
  error: none of the nodes can be reached: $DOWN: transport error: tcp connect error: Connection refused (os error 111)
  [5]
  $ server ctl --endpoint $DOWN --timeout 200ms status --wait &>printed
  [5]
  $ server ctl --endpoint $DOWN --timeout 200ms backup new &>printed
  [5]

No error repeats a token.

  $ echo made-up-word >token; chmod 644 token; refusal server ctl --endpoint $TAKEN --token-file token status
  error: other users can read the token in token; `chmod 600` it
  [2]
  $ refusal node --port 0 --single-node --admin-token-file token
  error: other users can read the token in token; `chmod 600` it
  [2]
  $ echo made-up-word >>token; chmod 600 token; refusal server ctl --endpoint $TAKEN --token-file token status
  error: token holds no token: one line of visible ASCII characters
  [2]
  $ refusal node --port 0 --single-node --admin-token-file token
  error: token holds no token: one line of visible ASCII characters
  [2]
  $ refusal server ctl --endpoint $TAKEN --token made-up-word status
  error: unexpected argument '--token' found
    tip: a similar argument exists: '--token-file'
  [2]
  $ refusal server ctl --endpoint $TAKEN --token=made-up-word status
  error: unexpected argument '--token' found
    tip: a similar argument exists: '--token-file'
  [2]
  $ refusal server ctl --endpoint raft://made-up-word@$TAKEN status
  error: invalid value 'raft://***@$TAKEN' for '--endpoint <HOST:PORT>': expected host:port, such as localhost:50052: "raft://***@127.0.0.1" is no host
  [2]
  $ refusal server ctl --endpoint raft://made-up-word@$TAKEN,raft://made-up-word@$TAKEN status
  error: invalid value 'raft://***@$TAKEN' for '--endpoint <HOST:PORT>': expected host:port, such as localhost:50052: "raft://***@127.0.0.1" is no host
  [2]
  $ refusal server --admin-token=made-up-word
  error: unexpected argument '--admin-token' found
    tip: a similar argument exists: '--admin-token-file'
  [2]
  $ refusal server --peers $TAKEN,raft://made-up-word@$TAKEN
  error: invalid value 'raft://***@$TAKEN' for '--peers <[NAME=]HOST:PORT>': expected host:port, such as localhost:50052: "raft://***@127.0.0.1" is no host
  [2]
