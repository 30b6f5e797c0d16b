# Beside each server runs a Sentinel. They elect a new primary when the old one does not answer, and write the outcome into the
# configuration files of the servers, so that a restarted node knows whom to follow.
name: redis
install: apt-get install redis-server
version: [redis-server, --version]
ports: [server, sentinel]

# The last three are those of the Sentinels.
settings: { wait: '', ask-sentinels: 'no', down-after-milliseconds: 3000, failover-timeout: 10000, parallel-syncs: '' }
non_defaults:
  # The usual drivers do. Clients that do not go on writing to a deposed primary, which shows more anomalies.
  ask-sentinels: { is: 'no', default: 'yes', restore: true }
  down-after-milliseconds: { is: 3000, default: 30000, restore: true }
  failover-timeout: { is: 10000, default: 180000, restore: true }
  parallel-syncs: { is: (all nodes), default: 1 }
  repl-timeout: { is: 5, default: 60, restore: true }
  repl-ping-replica-period: { is: 1, default: 10, restore: true }
  repl-diskless-sync-delay: { is: 0, default: 5 }
  enable-debug-command: { is: local, default: 'no' }
options:
  directives:
    each: '{name} {value}'
    empty: '""'
    arguments: ['--{name}', '{value.words}']
    switches: ['yes', 'no']
    texts: [syslog-ident, dbfilename, appendfilename, appenddirname, logfile, pidfile, masteruser, masterauth, requirepass]
reserved: [port, bind, dir, replicaof, slaveof, requirepass, daemonize,
  replica-announce-ip, replica-announce-port, slave-announce-ip, slave-announce-port]

choices:
  # The first node begins as the primary.
  follow: { if: '{number}', is: '1', else: ['replicaof {host} {first.server.advertised.port}'] }
  follow-flag: { if: '{number}', is: '1', else: [--replicaof, '{host}', '{first.server.advertised.port}'] }
  parallel-syncs: { if: '{with.parallel-syncs}', then: ['{with.parallel-syncs}'], else: ['{nodes}'] }

node:
  # A Sentinel syncs what it has learnt of the others, and keeps no key.
  no_data: ['*/sentinel.conf*']
  files:
    # Replicas join at once instead of after five seconds, and notice soon that their primary is gone. DEBUG is for the digest of the data.
    # Of settings that are given twice, the last one counts.
    server.conf: |
      port {server.port}
      bind {host}
      dir "{data.json}"
      repl-diskless-sync-delay 0
      {follow}
      replica-announce-ip {host}
      replica-announce-port {server.advertised.port}
      repl-timeout 5
      repl-ping-replica-period 1
      enable-debug-command local
      {directives}
    # The observer asks the Sentinels about `whitewater`.
    sentinel.conf: |
      port {sentinel.port}
      bind {host}
      dir "{data.json}"
      sentinel announce-ip {host}
      sentinel announce-port {sentinel.advertised.port}
      sentinel monitor whitewater {host} {first.server.advertised.port} {majority}
      sentinel down-after-milliseconds whitewater {with.down-after-milliseconds}
      sentinel failover-timeout whitewater {with.failover-timeout}
      sentinel parallel-syncs whitewater {parallel-syncs}
  commands:
    - [redis-server, '{folder}/server.conf']
    - [redis-server, '{folder}/sentinel.conf', --sentinel]
  needs: [redis-server]
  directory: .
  starts_within: 20s
  network: host
  advertises_on_hosts: true

# Without faults, no Sentinel is needed.
loadgen:
  ports: [server]
  files: {}
  non_defaults: { repl-diskless-sync-delay: { is: 0, default: 5 } }
  command: [redis-server, --port, '{server.port}', --bind, '{host}', --dir, '{data}', --repl-diskless-sync-delay, '0',
    '{follow-flag}', '{directives}']
  single_process: true
  starts_within: 30s

client: { builtin: redis, with: { wait: '{with.wait}', ask-sentinels: '{with.ask-sentinels}' } }
locks: { renewals: true }
observer: redis
# These make the verdict stricter. In a copy, keep only those that hold for your store.
assume: [correct-adapter, comparable-indexes, term-per-leader, local-reads, exact-samples, suitable-scenarios, short-timeouts,
  own-heartbeats]
guarantees_of: redis

episodes:
  value_size_max: 1048576
  key_size_max: 4096
  # A Sentinel asks the primary for its replicas every ten seconds, and promotes only one that it knows.
  settle_time: 10s
  settings:
    # A replica that lags gets the missing writes, or all data.
    backlog: [{ repl-backlog-size: 16kb }, {}]
    transfers: [{ repl-diskless-sync: 'no' }, {}]

operators:
  snapshot: { command: [redis-cli, -h, '{host}', -p, '{server.port}', bgsave] }
  snapshot_file: '^dump\.rdb$'

chores:
  rewrite-log: { tcp: { send: "BGREWRITEAOF\r\n", expect: '^\+' } }
  purge-memory: { tcp: { send: "MEMORY PURGE\r\n", expect: '^\+' } }
  info: { tcp: { send: "INFO everything\r\n", expect: '# Keyspace' } }
  clients: { tcp: { send: "CLIENT LIST\r\n", expect: ' addr=' } }
  scan: { tcp: { send: "SCAN 0 COUNT 1000\r\n", expect: '^\*2' } }

refuse:
  - faults: [bit-flip]
    reason: Its append-only file has no checksums, so it cannot notice a damaged value.
