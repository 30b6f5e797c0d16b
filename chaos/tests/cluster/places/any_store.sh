# Starts the member of the store `$1` that belongs to this host, `h1`, `h2` or `h3`, on the usual ports, with settings like those of
# its manual. With `-tls` after its name, it accepts only TLS from clients.
# This stands for the service manager of a cluster that somebody else runs.
set -eu
host=$(hostname)
number=${host#h}
address=10.77.0.1$number
chmod 1777 /tmp
[ -d /tmp/store ] && is_new=false || is_new=true
mkdir -p /tmp/store
cd /tmp/store

start() { setsid "$@" </dev/null >>log 2>&1 & }
etcd_member() {
    start etcd --name "$host" --data-dir etcd --listen-client-urls "http://$address:2379" --advertise-client-urls "http://$address:2379" \
        --listen-peer-urls "http://$address:2380" --initial-advertise-peer-urls "http://$address:2380" \
        --initial-cluster h1=http://10.77.0.11:2380,h2=http://10.77.0.12:2380,h3=http://10.77.0.13:2380
}

redis_member() {
    if $is_new; then
        printf '%s\n' 'requirepass secret' 'masterauth secret' >>server.conf
        [ "$number" = 1 ] || echo 'replicaof 10.77.0.11 6379' >>server.conf
        printf 'sentinel %s\n' 'monitor shop 10.77.0.11 6379 2' 'down-after-milliseconds shop 2000' 'failover-timeout shop 5000' \
            'auth-pass shop secret' >>sentinel.conf
    fi
    start "$1-server" /tmp/store/server.conf
    start "$1-server" /tmp/store/sentinel.conf --sentinel
}
nats_member() {
    start nats-server --name "$host" --auth secret --jetstream --store_dir . --http_port 8222 --cluster_name shop \
        --cluster "nats://$address:6222" --routes nats://10.77.0.11:6222,nats://10.77.0.12:6222,nats://10.77.0.13:6222 "$@"
}

case $1 in
etcd) etcd_member ;;
redis | valkey) redis_member "$1" ;;
redis-tls)
    # Its Sentinels speak TLS too. `DEBUG` is off, as it is by default.
    if $is_new; then
        printf '%s\n' 'port 0' 'tls-replication yes' 'tls-auth-clients no' 'tls-ca-cert-file /run/lab/ca.pem' \
            "tls-cert-file /run/lab/$host.pem" "tls-key-file /run/lab/$host.key" | tee server.conf >sentinel.conf
        echo 'tls-port 6379' >>server.conf
        echo 'tls-port 26379' >>sentinel.conf
    fi
    redis_member redis
    ;;
nats-tls) nats_member --tls --tlscert "/run/lab/$host.pem" --tlskey "/run/lab/$host.key" ;;
postgres-tls)
    # A primary with synchronous standbys, and no Patroni.
    PATH=$(dirname "$(ls -v /usr/lib/postgresql/*/bin/initdb | tail -n 1)"):$PATH
    as_owner='setpriv --reuid postgres --regid postgres --clear-groups env HOME=/tmp/store'
    if $is_new; then
        cp "/run/lab/$host.pem" cert.pem
        install -m 600 "/run/lab/$host.key" key.pem
        echo secret >password
        chown -R postgres .
        if [ "$number" = 1 ]; then
            $as_owner initdb --no-sync --locale C --pwfile password data >>log
            printf '%s\n' 'hostssl all all all scram-sha-256' 'host replication all 10.77.0.0/24 trust' >data/pg_hba.conf
            printf '%s\n' "listen_addresses = '*'" "unix_socket_directories = ''" 'dynamic_shared_memory_type = mmap' 'ssl = on' \
                "ssl_cert_file = '/tmp/store/cert.pem'" "ssl_key_file = '/tmp/store/key.pem'" "synchronous_standby_names = 'ANY 1 (*)'" \
                'wal_retrieve_retry_interval = 500' >>data/postgresql.conf
        else
            timeout 120 sh -c 'until pg_isready -q -h 10.77.0.11; do sleep 0.2; done'
            $as_owner pg_basebackup -D data -h 10.77.0.11 -U postgres -R --no-sync --checkpoint fast
        fi
    fi
    start $as_owner postgres -D /tmp/store/data
    ;;
nats) nats_member ;;
zookeeper)
    echo "$number" >myid
    printf '%s\n' dataDir=/tmp/store clientPort=2181 tickTime=500 initLimit=20 syncLimit=5 admin.enableServer=false >zoo.cfg
    for other in 1 2 3; do echo "server.$other=10.77.0.1$other:2888:3888"; done >>zoo.cfg
    start java -XX:TieredStopAtLevel=1 -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.quorum.QuorumPeerMain zoo.cfg
    ;;
galera)
    set --
    if $is_new; then
        chown mysql .
        mariadb-install-db --no-defaults --user=mysql --auth-root-authentication-method=normal --skip-test-db --datadir="$PWD/data" >/dev/null
        [ "$number" != 1 ] || set -- --wsrep-new-cluster
    fi
    printf '%s\n' '[mysqld]' "datadir=$PWD/data" "socket=$PWD/socket" skip_name_resolve=ON binlog_format=ROW innodb_log_file_size=16M \
        wsrep_on=ON wsrep_provider=/usr/lib/galera/libgalera_smm.so wsrep_provider_options=gcache.size=32M "wsrep_node_address=$address" \
        wsrep_cluster_address=gcomm://10.77.0.11,10.77.0.12,10.77.0.13 >server.cnf
    start setpriv --reuid mysql --regid mysql --clear-groups mariadbd --defaults-file="$PWD/server.cnf" "$@"
    # One after the other, as its manual says.
    if $is_new; then
        timeout 120 sh -c "until mariadb --no-defaults -h 127.0.0.1 -u root -e 'USE mysql; SELECT 1 FROM user'; do sleep 0.2; done" >/dev/null 2>&1
        [ "$number" != 1 ] || mariadb --no-defaults -h 127.0.0.1 -u root -e "GRANT ALL ON test.* TO tester IDENTIFIED BY 'secret'"
    fi
    ;;
postgres)
    chown postgres .
    as_postgres='setpriv --reuid postgres --regid postgres --clear-groups env HOME=/tmp/store'
    # Before 3.1, Patroni does not report the name of its member, and the manual asks for the names of the run.
    case $($as_postgres patroni --version) in
    'patroni 2.'* | 'patroni 3.0.'*) member=n$number ;;
    *) member=$host ;;
    esac
    cat >patroni.yml <<CONF
scope: shop
name: $member
restapi: { listen: "$address:8008", connect_address: "$address:8008" }
etcd3: { hosts: ["$address:2379"] }
bootstrap:
  initdb: [{ locale: C }]
  dcs: { ttl: 8, loop_wait: 2, retry_timeout: 3, postgresql: { use_pg_rewind: true, parameters: { wal_log_hints: "on" } } }
postgresql:
  listen: 0.0.0.0:5432
  connect_address: "$address:5432"
  data_dir: /tmp/store/data
  bin_dir: $(dirname "$(ls -v /usr/lib/postgresql/*/bin/initdb | tail -n 1)")
  pgpass: /tmp/store/pgpass
  authentication: { superuser: { username: postgres, password: secret }, replication: { username: replicator } }
  parameters: { unix_socket_directories: "", dynamic_shared_memory_type: mmap }
  pg_hba: [host all all all scram-sha-256, host replication all samehost trust, host replication all 10.77.0.0/24 trust]
CONF
    etcd_member
    start $as_postgres patroni patroni.yml
    ;;
*)
    echo "this script does not know how to start $1" >&2
    exit 1
    ;;
esac
