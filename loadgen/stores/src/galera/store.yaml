# MariaDB Galera Cluster, as Debian installs it. Nodes that were killed find each other again. If all of them are stopped in order at
# the same time, an operator has to choose the one that starts first: the cluster then stays down.
name: galera
install: apt-get install mariadb-server galera-4 rsync
version: [mariadbd, --version]
# At the last two, a node receives the writes that it has missed, or all data.
ports: [sql, group, ist, sst]

settings: { wsrep_sync_wait: '', cas: '', isolation: '', wsrep_provider_options: '', gcache_size: 32M }
non_defaults:
  gcache_size: { is: 32M, default: 128M }
  innodb_log_file_size: { is: 16M, default: 96M }
  skip_name_resolve: { is: 'ON', default: 'OFF' }
options:
  variables: { each: '{name} = {value}' }
reserved: [datadir, port, bind_address, wsrep_cluster_address, wsrep_node_address, wsrep_sst_receive_address,
  wsrep_on, skip_networking, require_secure_transport]

lists:
  members: { each: '{group}' }

node:
  files:
    # Of settings that are given twice, the last one counts.
    server.cnf: |
      [mysqld]
      datadir = "{data.json}"
      socket =
      port = {sql.port}
      bind_address = {host}
      skip_name_resolve = ON
      binlog_format = ROW
      innodb_autoinc_lock_mode = 2
      innodb_log_file_size = 16M
      wsrep_on = ON
      wsrep_provider = /usr/lib/galera/libgalera_smm.so
      wsrep_cluster_name = {token}
      wsrep_cluster_address = gcomm://{members}
      wsrep_node_name = {id}
      wsrep_node_address = {group}
      wsrep_sst_method = rsync
      wsrep_sst_receive_address = {sst}
      wsrep_provider_options = "gmcast.listen_addr=tcp://{group}; ist.recv_addr={ist}; gcache.size={with.gcache_size}; {with.wsrep_provider_options}"
      {variables}
    start.sh: |
      # Starts a node like the service of Debian. After a crash, the node first finds out from its data how far it had come.
      configuration=$1/server.cnf log=$1/log state=$2/grastate.dat view=$2/gvwstate.dat
      shift 2
      if grep -qs '^seqno: *-1$' "$state"; then
        position=$(mariadbd --defaults-file="$configuration" --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: *//p')
      fi
      # The data may be an old copy, and a partition may hide a running cluster. So the log, which no fault changes, says how many members
      # the node's last primary component had. Only if it was alone can no other one exist.
      members=$(sed -n 's/.*New COMPONENT: primary = yes.*memb_num = \([0-9]*\).*/\1/p' "$log" 2>/dev/null | tail -n 1)
      # From an older view with fewer members, Galera would recover a second primary component.
      if [ -f "$view" ] && [ "$(grep -c '^member:' "$view")" -lt "${members:-1}" ]; then
        rm "$view"
      fi
      # The first node founds the cluster, and so does the last one that was running. During a state transfer, a node has no state file.
      if [ "${members:-1}" = 1 ] && grep -qs '^safe_to_bootstrap: 1$' "$state"; then
        set -- --wsrep-new-cluster "$@"
      fi
      exec mariadbd --defaults-file="$configuration" ${position:+"--wsrep-start-position=$position"} "$@"
    prepare.sh: |
      # The first node founds its cluster, and stops. The others copy its data, and so know a position in its order of writes.
      # Otherwise each of them would fetch everything from another node.
      set -e
      folder=$1 data=$2 first=$3
      shift 3
      if [ "$data" != "$first" ]; then
        cp --archive --no-target-directory "$first" "$data"
        exec sed -i 's/^safe_to_bootstrap: 1$/safe_to_bootstrap: 0/' "$data/grastate.dat"
      fi
      # Any MariaDB that starts deletes the temporary tables in its `tmpdir`, also those of another cluster.
      mariadb-install-db --no-defaults --auth-root-authentication-method=normal --skip-test-db --datadir="$data" --tmpdir="$data" >/dev/null
      sh "$folder/start.sh" "$folder" "$data" --wsrep-new-cluster "$@" &
      until mariadb --no-defaults -h {host} -P {sql.port} -u root -e "SHOW STATUS LIKE 'wsrep_ready'" 2>/dev/null | grep -q ON; do
        kill -0 $! 2>/dev/null
        sleep 0.1
      done
      kill $!
      wait $!
  prepare: [sh, '{folder}/prepare.sh', '{folder}', '{data}', '{first.data}', '{arguments}']
  command: [sh, '{folder}/start.sh', '{folder}', '{data}']
  needs: [mariadbd, mariadb-install-db, mariadb]
  # As root, MariaDB could not copy data to nodes that lag far behind.
  user: mysql

# Scripts compare the state of each node that joins with that of the others.
loadgen: { starts_within: 2m }

client: { builtin: galera, with: { wsrep_sync_wait: '{with.wsrep_sync_wait}', cas: '{with.cas}', isolation: '{with.isolation}' } }
observer: galera
# These make the verdict stricter. In a copy, keep only those that hold for your store.
assume: [correct-adapter, comparable-indexes, term-per-leader, local-reads, exact-samples, suitable-scenarios, short-timeouts,
  own-heartbeats]
# The released seeds of `faults: random` have none for this store.
random_link_faults: false
guarantees_of: galera

episodes:
  nodes: [3]
  # After a crash that leaves no primary component, an operator has to bootstrap one.
  survives_total_outages: false
  # A node syncs each write by itself.
  survives_slow_disks: false
  # Its quorum is a majority of the last primary component, which a node that returns has to join first.
  settle_time: 2s

# No `transfer`: all nodes take writes, and none leads.
# No `snapshot`: a node has no log to compact, and copies its data only for a node that joins.
# No `remove`: no request changes the members; a node leaves when it stops, and joins when it starts.

chores:
  flush-logs: { command: [mariadb, --no-defaults, -h, '{host}', -P, '{sql.port}', -u, root, -e, FLUSH LOCAL LOGS] }
  flush-tables: { command: [mariadb, --no-defaults, -h, '{host}', -P, '{sql.port}', -u, root, -e, FLUSH LOCAL TABLES] }
  engine-status: { command: [mariadb, --no-defaults, -h, '{host}', -P, '{sql.port}', -u, root, -e, SHOW ENGINE INNODB STATUS] }
  status: { command: [mariadb, --no-defaults, -h, '{host}', -P, '{sql.port}', -u, root, -e, SHOW GLOBAL STATUS] }

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
