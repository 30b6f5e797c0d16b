# A node is a PostgreSQL server, the Patroni that starts and promotes it, and a member of the etcd cluster in which the Patronis elect
# a leader. The members belong to the nodes, so that a node that is cut off is also cut off from the majority of etcd.
#
# Everyone who can log in to this machine can use the databases of a run: they listen on 127.0.0.1, and have no passwords.
name: postgres
install: apt-get install postgresql patroni etcd-server python3-etcd
# Its version is that of the server, which Debian keeps outside of the search path.
version: [sh, -c, 'exec "$(command -v initdb || ls -v /usr/lib/postgresql/*/bin/initdb | tail -n 1)" --version']
ports: [server, patroni, etcd, etcd-peer]

# `dcs` is the interface of etcd, by the name of its section in the configuration of Patroni. `isolation` is the level of transactions.
settings: { dcs: etcd3, isolation: '', use_pg_rewind: 'true', remove_data_directory_on_rewind_failure: 'true' }
non_defaults:
  ttl: { is: 8, default: 30, restore: true }
  loop_wait: { is: 2, default: 10, restore: true }
  retry_timeout: { is: 3, default: 10, restore: true }
  use_pg_rewind: { is: 'true', default: 'false' }
  remove_data_directory_on_rewind_failure: { is: 'true', default: 'false' }
  postgresql.max_connections: { is: 200, default: 100 }
  postgresql.shared_buffers: { is: 32MB, default: 128MB }
  postgresql.deadlock_timeout: { is: 50ms, default: 1s, restore: true }
  postgresql.dynamic_shared_memory_type: { is: mmap, default: posix }
allowed: { dcs: [etcd3, etcd] }
options:
  dynamic:
    names: [synchronous_mode, synchronous_mode_strict, synchronous_node_count, failsafe_mode, check_timeline,
      maximum_lag_on_failover, ttl, loop_wait, retry_timeout]
    each: '    {name}: {value.typed}'
    switches: ['true', 'false']
    ignored: 'WARNING: (?:.*Adjusting )?(\w+)(?:=\d+ can.t be smaller| from \d)'
  parameters:
    prefix: postgresql.
    each: '        "{name.json}": {value.typed}'
    ignored: 'WARNING: .*parameter[= `]+([\w.]+)'
# Patroni or this file would override them.
reserved: [postgresql.port, postgresql.listen_addresses, postgresql.cluster_name, postgresql.data_directory, postgresql.config_file,
  postgresql.hba_file, postgresql.unix_socket_directories]

lists:
  members: { each: '{id}=http://{etcd-peer.advertised}' }

choices:
  old-interface: { if: '{with.dcs}', is: etcd, then: [--enable-v2] }

node:
  files:
    # Of settings that are given twice, the last one counts.
    patroni.yml: |
      scope: whitewater
      name: {id}
      restapi: { listen: "{patroni}", connect_address: "{patroni.advertised}" }
      # It learns of the other members from this one.
      {with.dcs}: { hosts: ["{etcd}"] }
      bootstrap:
        initdb: [{ encoding: UTF8 }, { locale: C }, { auth: trust }]
        dcs:
          # In seconds, for a quick failover. Later versions of Patroni raise the first one to 20.
          ttl: 8
          loop_wait: 2
          retry_timeout: 3
      {dynamic}
          postgresql:
            # So that a former leader can follow again.
            use_pg_rewind: {with.use_pg_rewind}
            # A `pg_rewind` that a fault interrupts leaves data from which the server never starts again.
            remove_data_directory_on_rewind_failure: {with.remove_data_directory_on_rewind_failure}
            parameters:
              wal_log_hints: "on"
              max_connections: 200
              shared_buffers: 32MB
              # Transactions deadlock several times a second.
              deadlock_timeout: 50ms
              # In the data directory: servers that are killed would leave it in /dev/shm.
              dynamic_shared_memory_type: mmap
      {parameters}
      postgresql:
        listen: "{server}"
        connect_address: "{server.advertised}"
        data_dir: "{data.json}/postgresql"
        pgpass: "{data.json}/pgpass"
        authentication: { superuser: { username: postgres }, replication: { username: replicator } }
        parameters:
          unix_socket_directories: ""
        pg_hba: [host all all 127.0.0.1/32 trust, host replication all 127.0.0.1/32 trust]
    with-server.sh: |
      # Runs a command that knows where the programs of the server are. Debian has a directory for each version.
      initdb=$(command -v initdb || ls -v /usr/lib/postgresql/*/bin/initdb 2>/dev/null | tail -n 1)
      if [ -z "$initdb" ]; then
        echo "postgres is not installed, or not on the PATH; install it (Debian and Ubuntu: apt-get install postgresql)" >&2
        exit 5
      fi
      PATRONI_POSTGRESQL_BIN_DIR=$(dirname "$(readlink -f "$initdb")") exec "$@"
    check-etcd.sh: |
      # Fails if the help of etcd lacks the flag. If there is no help, its start will show what is wrong.
      case $(etcd --help 2>&1) in
        *"$1"*) ;;
        *--listen-client-urls*)
          echo 'etcd 3.5 or earlier is not installed, or not on the PATH; `dcs: etcd` needs the v2 interface, which 3.6 no longer has:' \
            'put an older etcd first on the PATH, or use `dcs: etcd3`' >&2
          exit 5
      esac
  prepare: [sh, '{folder}/with-server.sh', sh, '{folder}/check-etcd.sh', '{old-interface}']
  commands:
    - [sh, '{folder}/with-server.sh', patroni, '{folder}/patroni.yml']
    - [etcd, --name, '{id}', --data-dir, '{data}/etcd',
      --listen-client-urls, 'http://{etcd}', --advertise-client-urls, 'http://{etcd.advertised}',
      --listen-peer-urls, 'http://{etcd-peer}', --initial-advertise-peer-urls, 'http://{etcd-peer.advertised}',
      --initial-cluster, '{members}', --initial-cluster-state, new, --initial-cluster-token, '{token}',
      --logger, zap, --log-outputs, stderr, --log-level, warn, '{old-interface}']
  needs: [patroni]
  # PostgreSQL refuses to run as root.
  user: postgres
  withhold: ['PATRONI_*', 'PG*', 'ETCD_*', '!ETCD_UNSUPPORTED_ARCH']
  starts_within: 20s
  network: host
  advertises_on_hosts: true

# The first node runs `initdb`, and the others copy its data.
loadgen: { starts_within: 2m }

client: { builtin: postgres, with: { isolation: '{with.isolation}' } }
observer: postgres
# These make the verdict stricter. In a copy, keep only those that hold for your store.
assume: [correct-adapter, comparable-indexes, term-per-leader, local-reads, exact-samples, suitable-scenarios, short-timeouts,
  own-heartbeats]
guarantees_of: postgres

episodes:
  nodes: [3]
  # Patroni gives up a request to etcd after a third of `retry_timeout`.
  survives_delays: false
  # It promotes only a standby that it has found to be up to date, or has made synchronous.
  settle_time: 8s
  settings:
    checkpoints: [{ postgresql.checkpoint_timeout: 30s }, {}]
    # All runs have the same timeouts, and so the same failover time.
    timeouts: [{}]

operators:
  transfer: { http: { request: POST /switchover, port: patroni, json: { leader: '{id}', candidate: '{target.id}' } } }

chores:
  checkpoint: { command: [psql, -X, -h, '{host}', -p, '{server.port}', -U, postgres, -c, CHECKPOINT] }
  vacuum: { command: [psql, -X, -h, '{host}', -p, '{server.port}', -U, postgres, -c, VACUUM ANALYZE] }
  switch-log: { command: [psql, -X, -h, '{host}', -p, '{server.port}', -U, postgres, -c, 'SELECT pg_switch_wal()'] }
  backup: { command: [pg_dumpall, -h, '{host}', -p, '{server.port}', -U, postgres, --no-sync, -f, /dev/null] }
  reload: { http: { request: POST /reload, port: patroni } }
  members: { http: { request: GET /cluster, port: patroni } }

refuse:
  - faults: [backup-restore]
    when: { synchronous_mode: true }
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
  - faults: [transfer]
    when: { synchronous_mode: true }
    reason: In synchronous mode, Patroni switches over only to the synchronous standby, which a scenario cannot name.
  - faults: [two-nodes-down]
    when: { synchronous_mode: true }
    reason: With one synchronous standby, Patroni tolerates the loss of one node, whatever the size of the cluster.
