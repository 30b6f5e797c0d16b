# Khepri, the Raft store in which RabbitMQ 4 keeps its metadata. Nodes and clients speak Erlang's distribution protocol.
name: khepri
install: install Erlang 27 and RabbitMQ 4, and set ERL_LIBS to the directory `plugins` of RabbitMQ
version: [erl, -noshell, -eval, 'application:load(khepri), {ok, V} = application:get_key(khepri, vsn), io:format("~s~n", [V]), halt().']
ports: [dist, epmd]
fixed_ports: { epmd: 4369 }
# Two values of the option `favor`; with `barrier`, the node first applies a write of another key.
settings: { reads: low_latency, cookie: '' }
allowed: { reads: [low_latency, consistency, barrier] }
lists: { peers: { of: others, each: "'{id}@{host}'" } }
node:
  # Each start compiles a module.
  no_data: ['*/once.bea*']
  # After repeated errors, the supervisor of Ra gives up, and this script runs on without it.
  on_disk_error: needs-restart
  files:
    # Khepri repeats a command whose connection breaks, and drops the duplicate only of a transaction. It needs the compiled code of that.
    once.erl: |
      -module(once).
      -export([write/3]).
      write(Function, Arguments, Timeout) ->
          Write = fun() -> execute(Function, Arguments) end,
          case khepri:transaction(khepri, Write, rw, #{timeout => Timeout}) of
              {ok, Result} -> Result;
              Error -> Error
          end.
      execute(put, [Path, Value]) -> khepri_tx:put(Path, Value);
      execute(compare_and_swap, [Path, Expected, Value]) -> khepri_tx:compare_and_swap(Path, Expected, Value);
      execute(create, [Path, Value]) -> khepri_tx:create(Path, Value);
      execute(delete, [Path]) -> khepri_tx:delete(Path).
    node.escript: |
      #!/usr/bin/env escript
      %%! +S 2 +sbwt none +sbwtdcpu none +sbwtdio none -setcookie {token} -kernel net_ticktime 8 prevent_overlapping_partitions false
      main(Seeds) ->
          {ok, once} = compile:file("{folder}/once.erl", [{outdir, "{folder}"}]),
          code:add_patha("{folder}"),
          {ok, Host} = inet:parse_address("{host}"),
          application:set_env([{kernel, [{inet_dist_use_interface, Host}, {inet_dist_listen_min, {dist.port}}]}]),
          os:cmd("epmd -daemon; until epmd -names; do sleep 0.05; done"),
          {ok, _} = net_kernel:start(['{id}@{host}', longnames]),
          {ok, _} = khepri:start("{data}", khepri, infinity),
          [ok = khepri_cluster:join(list_to_atom(Seed)) || Seed <- Seeds],
          io:format("is a member~n"),
          [spawn(fun() -> reconnect(Peer) end) || Peer <- [{peers}]],
          timer:sleep(infinity).
      % Khepri leaves that to its application.
      reconnect(Peer) -> net_adm:ping(Peer), timer:sleep(1000), reconnect(Peer).
  command: [escript, '{folder}/node.escript']
  join: [escript, '{folder}/node.escript', '{first.id}@{first.host}']
  ready: { log: is a member }
# The client needs the cookie too.
setup: { command: [echo, '{token}'], keep: { cookie: {} } }
client:
  command: [escript, '{here}/client.escript']
  operations: [read, write, cas, create, delete, status]
guarantees:
  - when: { reads: low_latency }
    allows: [stale-reads]
    says: such a query runs on the local member, whose data may be out of date
    source: https://rabbitmq.github.io/khepri/khepri.html#type-favor_option

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.

# Ra has a failure detector of its own.
assume: [own-heartbeats]
