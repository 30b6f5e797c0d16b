#!/usr/bin/env bash
# `servers.sh SET-UP SCRIPT` starts a store in the working directory as its owner would: with TLS, a password, replicas and data, and with
# little room left. The set-up calls the functions below. The script then runs beside the owner's application (`owner.sh`), with the
# functions of `drill.sh`, the URL in $URL and the ports in $P1 to $P6. `./left` counts the keys of drills. Nothing here needs root.
set -euo pipefail
export PASSWORD=only-for-tests
pids=()
stop() {
    kill "${pids[@]}" 2>/dev/null || true
    for node in pg?; do [ ! -d "$node" ] || pg_ctl -s -D "$node" -m immediate stop 2>/dev/null || true; done
    wait
}
trap stop EXIT

free_ports() {
    python3 -c '
import socket, sys
sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(int(sys.argv[1]))]
print(*(one.getsockname()[1] for one in sockets))' "$1"
}

read -r P1 P2 P3 P4 P5 P6 < <(free_ports 6)
export P1 P2 P3 P4 P5 P6 URL
ports=("$P1" "$P2" "$P3") others=("$P4" "$P5" "$P6")
nodes=127.0.0.1:$P1,127.0.0.1:$P2,127.0.0.1:$P3

new_key=(openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2)
"${new_key[@]}" -keyout ca.key -out ca.pem -subj /CN=authority 2>/dev/null
# `certify PREFIX NAMES`
certify() {
    "${new_key[@]}" -keyout "$1key.pem" -out "$1cert.pem" -subj /CN=store -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE \
        -addext "subjectAltName=$2" 2>/dev/null
    chmod 600 "$1key.pem"
}
certify '' IP:127.0.0.1,DNS:localhost

start() { "$@" >>"$1.log" 2>&1 </dev/null & pids+=($!); }

# Repeats a command until it succeeds.
wait_for() {
    local end=$((SECONDS + 120))
    while [ $SECONDS -lt $end ]; do "$@" >waiting 2>&1 && return; sleep 0.2; done
    { echo "error: \`$*\` still fails"; tail waiting ./*.log; } >&2
    exit 99
}

# Writes a program of the owner from standard input.
script() { { echo '#!/bin/bash -e'; echo 'set -o pipefail'; cat; } >"$1"; chmod +x "$1"; }

# shellcheck source=chaos/tests/cluster/drills/owner.sh
source owner.sh

# One name at $P6 stands for the first two nodes. `./move` switches over to the second one, and the name follows a second later.
name_that_moves() {
    echo "$P1" >leads-to
    start python3 tools.py name "$P6"
    script move <<<"./switchover 1 2; sleep 1; echo $P2 >next; mv next leads-to"
    wait_for bash -c ": </dev/tcp/127.0.0.1/$P6"
    URL=$(sed -E "s/@[^/?]*/@127.0.0.1:$P6/" <<<"$URL")
}

# The application of Redis. Its data takes almost four fifths of the memory of the servers at these ports.
redis_owner() {
    local port used
    for port in a b c; do ./cli "$P1" -c setrange "app:{$port}" 11000000 x; done >>cli.log
    seq -f "set app:stock-%g $(printf %0200d 0) ex 86400" 1000 | ./cli "$P1" -c >>cli.log
    for port in "$@"; do
        wait_for sh -c "./cli $port keys 'app:stock-99?' | grep ."
        used=$(./cli "$port" info memory | sed -n 's/^used_memory:\([0-9]*\).*/\1/p')
        ./cli "$port" config set maxmemory $((used * 5 / 4 + 1000000)) >>cli.log
    done
    script hold <<<"exec ./cli \$1 subscribe news"
    is_asynchronous=yes
}

redis_tls=(--bind 127.0.0.1 --port 0 --tls-ca-cert-file "$PWD/ca.pem" --tls-auth-clients no --tls-replication yes)

# A primary and two replicas. `./cli PORT …` is redis-cli.
redis() {
    local node
    script cli <<<"REDISCLI_AUTH=\${AUTH:-$PASSWORD} exec redis-cli -e --tls --cacert '$PWD/ca.pem' -p \"\$@\""
    for node in 0 1 2; do
        if [ $node = 0 ]; then : >"redis$node.conf"; else echo "replicaof 127.0.0.1 $P1" >"redis$node.conf"; fi
        start redis-server "$PWD/redis$node.conf" "${redis_tls[@]}" --tls-port "${ports[node]}" --tls-cert-file "$PWD/cert.pem" \
            --tls-key-file "$PWD/key.pem" --requirepass "$PASSWORD" --masterauth "$PASSWORD" --save '' --dbfilename "$node.rdb" \
            --repl-diskless-sync-delay 0
    done
    wait_for sh -c "./cli $P1 info replication | grep -c state=online | grep -x 2"
    copies=("${ports[@]}")
    redis_owner "${ports[@]}"
    script put <<<"./cli \$1 set app:\$2 1"
    script keys <<<"./cli \$1 keys 'app:*' | cut -d: -f2"
    script left <<<"for port in ${ports[*]}; do ./cli \$port keys 'whitewater*' 2>/dev/null || true; done | sort -u | grep -c . || true"
    script switchover <<<"./cli $P1 failover to 127.0.0.1 $P2"
    URL="rediss://:$PASSWORD@$nodes?sslrootcert=ca.pem"
}

# Three Sentinels with this password at $P4 to $P6. They announce an IP address, and their certificate has only a name.
sentinels() {
    local node
    certify sentinel- DNS:localhost
    for node in 0 1 2; do
        printf 'sentinel monitor main 127.0.0.1 %s 2\nsentinel auth-pass main %s\n' "$P1" "$PASSWORD" >"sentinel$node.conf"
        start redis-server "$PWD/sentinel$node.conf" --sentinel "${redis_tls[@]}" --tls-port "${others[node]}" --requirepass "$1" \
            --tls-cert-file "$PWD/sentinel-cert.pem" --tls-key-file "$PWD/sentinel-key.pem"
    done
    wait_for env AUTH="$1" sh -c "./cli $P4 sentinel ckquorum main | grep 'OK 3' && ./cli $P4 sentinel replicas main | grep -cx ok | grep -x 2"
    URL=${URL//127.0.0.1/localhost}
}

# Three primaries of Redis Cluster, each with a replica.
redis_cluster() {
    local port all=("${ports[@]}" "${others[@]}")
    script cli <<<"REDISCLI_AUTH=$PASSWORD exec redis-cli -p \"\$@\""
    for port in "${all[@]}"; do
        start redis-server --bind 127.0.0.1 --port "$port" --cluster-enabled yes --cluster-config-file "$port.conf" --save '' \
            --cluster-port "$(free_ports 1)" --requirepass "$PASSWORD" --masterauth "$PASSWORD" --dbfilename "$port.rdb" --repl-diskless-sync-delay 0
        wait_for ./cli "$port" ping
    done
    ./cli "$P1" --cluster create "${all[@]/#/127.0.0.1:}" --cluster-replicas 1 --cluster-yes >cluster.log
    for port in "${all[@]}"; do
        wait_for sh -c "./cli $port info replication | grep -E 'state=online|link_status:up' && ./cli $port cluster info | grep state:ok"
    done
    # The first three servers have one copy of each shard, and the others the second.
    copies=("$P1" "$P4")
    redis_owner "${all[@]}"
    script put <<<"./cli \$1 -c set app:\$2 1 | tee /dev/stderr | grep -x OK"
    script keys <<END
if [ "\$1" = $P1 ]; then set ${ports[*]}; else set ${others[*]}; fi
for port; do ./cli "\$port" -e keys 'app:*'; done | cut -d: -f2
END
    script left <<<"for port in ${all[*]}; do ./cli \$port keys 'whitewater*'; done | sort -u | grep -c . || true"
    URL="redis://:$PASSWORD@127.0.0.1:$P1"
}

# The application of a SQL database, in which `./sql PORT STATEMENT` is its user. A server is started with the number of connections that
# the pool of the application leaves free, of which its requests take two.
sql_owner() {
    copies=("$P1" "$P2")
    ./sql "$P1" "CREATE TABLE orders (id varchar(20) PRIMARY KEY); INSERT INTO orders VALUES $(seq -s, -f "('stock-%g')" 1000)"
    script put <<<"./sql \$1 \"INSERT INTO orders VALUES ('\$2')\""
    script keys <<<"./sql \$1 'SELECT id FROM orders'"
    script hold <<<"exec ./sql \$1 'SELECT $1(3600)'"
    script left <<<"for table in whitewater whitewater_lists; do ./sql $P1 \"SELECT 1 FROM \$table\" 2>/dev/null || true; done | wc -l"
}

# A primary and a synchronous standby, without Patroni. `./switchover FROM TO` takes the numbers of the nodes. The user of the URL owns
# one database, and is no superuser. `./admin PORT …` is psql as the superuser.
postgres() {
    PATH=$(printf '%s\n' /usr/lib/postgresql/*/bin | tail -n 1):$PATH
    initdb -D pg1 -U owner --auth-local=trust --auth-host=scram-sha-256 --no-sync >initdb.log
    cat >>pg1/postgresql.conf <<END
listen_addresses = '127.0.0.1'
unix_socket_directories = '$PWD'
ssl = on
ssl_cert_file = '$PWD/cert.pem'
ssl_key_file = '$PWD/key.pem'
max_connections = $((OWNER_CONNECTIONS + $1 + 3))
wal_level = logical
# Transactions deadlock several times a second, and the drills here are short.
deadlock_timeout = 50ms
END
    printf 'local all all trust\nlocal replication all trust\nhostssl shop shop 127.0.0.1/32 scram-sha-256\n' >pg1/pg_hba.conf
    script admin <<<"exec psql -qX -v ON_ERROR_STOP=1 -h '$PWD' -U owner -p \"\$@\""
    script sql <<<"exec psql -qAtX -h '$PWD' -U shop -p \$1 -c \"\$2\""
    pg_ctl -s -D pg1 -l pg1.log -o "-p $P1" start
    # The password, with 16 iterations: in a build without optimization, the usual 4,096 take a busy machine longer than a timeout.
    # shellcheck disable=SC2016 # the dollar signs are separators
    local verifier='SCRAM-SHA-256$16:c2FsdA==$i9xUngjQlG6osd0Arv7TGQ723cK/wK5ZVoeMpFkqkC0=:q+OdBo9grChv1J6vZVP0PeNixArVEXNx74BYNr385Yo='
    ./admin "$P1" postgres -c "CREATE USER shop PASSWORD '$verifier'" -c 'CREATE DATABASE shop OWNER shop'
    sql_owner pg_sleep
    echo "synchronous_standby_names = 'walreceiver'" >>pg1/postgresql.conf
    pg_basebackup -D pg2 -h "$PWD" -p "$P1" -U owner -R --no-sync --checkpoint fast
    pg_ctl -s -D pg2 -l pg2.log -o "-p $P2" start
    pg_ctl -s -D pg1 reload
    script switchover <<END
port() { [ "\$1" = 1 ] && echo $P1 || echo $P2; }
pg_ctl -s -D "pg\$1" -m fast stop
pg_ctl -s -D "pg\$2" promote
echo "primary_conninfo = 'host=$PWD port=\$(port "\$2") user=owner'" >"pg\$1/postgresql.auto.conf"
touch "pg\$1/standby.signal"
pg_ctl -s -D "pg\$1" -l "pg\$1.log" -o "-p \$(port "\$1")" start
END
    URL="postgres://shop:$PASSWORD@127.0.0.1:$P1,127.0.0.1:$P2/shop?sslmode=verify-full&sslrootcert=ca.pem"
}

# A server at $P3 subscribes to all tables of the database.
subscriber() {
    initdb -D pg3 -U owner --auth=trust --no-sync >>initdb.log
    pg_ctl -s -D pg3 -l pg3.log -o "-p $P3 -h '' -k '$PWD'" start
    ./admin "$P1" shop -c 'CREATE PUBLICATION everything FOR ALL TABLES'
    ./admin "$P3" postgres -c 'CREATE USER shop' -c 'CREATE DATABASE shop'
    ./admin "$P3" shop -c 'CREATE TABLE orders (id varchar(20) PRIMARY KEY); GRANT SELECT ON orders TO shop' \
        -c "CREATE SUBSCRIPTION copy CONNECTION 'host=$PWD port=$P1 user=owner dbname=shop' PUBLICATION everything" 2>>pg3.log
    copies+=("$P3")
}

# A primary of MariaDB and a replica with `read_only`, which does not stop the user `admin`. `./admin PORT STATEMENT` is root.
mariadb() {
    local port
    mariadb-install-db --no-defaults --datadir="$PWD/$P1" --auth-root-authentication-method=normal --skip-test-db --innodb-log-file-size=8M \
        >install.log 2>&1
    cp -r "$P1" "$P2"
    script admin <<<"exec mariadb --no-defaults --socket=\"$PWD/\$1.socket\" -u root -N -e \"\$2\""
    script sql <<<"MYSQL_PWD=$PASSWORD exec mariadb --no-defaults --socket=\"$PWD/\$1.socket\" -u shop -N -e \"\$2\" shop"
    for port in "$P1" "$P2"; do
        start mariadbd --no-defaults --datadir="$PWD/$port" --socket="$PWD/$port.socket" --bind-address=127.0.0.1 --port="$port" \
            --ssl-cert="$PWD/cert.pem" --ssl-key="$PWD/key.pem" --require-secure-transport=ON --max-connections=$((OWNER_CONNECTIONS + $1 + 1)) --server-id="$port" \
            --log-bin=bin --log-slave-updates --gtid-strict-mode --innodb-log-file-size=8M
        wait_for ./admin "$port" 'SELECT 1'
    done
    script follow <<END
./admin "\$1" "CHANGE MASTER TO master_host = '127.0.0.1', master_port = \$2, master_user = 'root',
    master_ssl = 1, master_use_gtid = current_pos; START SLAVE"
END
    script switchover <<END
written=\$(./admin $P1 'SET GLOBAL read_only = 1; SELECT @@gtid_binlog_pos')
./admin $P2 "DO MASTER_GTID_WAIT('\$written'); STOP SLAVE; RESET SLAVE ALL; SET GLOBAL read_only = 0"
./follow $P1 $P2
END
    ./admin "$P2" 'SET GLOBAL read_only = 1'
    ./follow "$P2" "$P1"
    ./admin "$P1" "CREATE DATABASE shop; CREATE USER shop IDENTIFIED BY '$PASSWORD', admin IDENTIFIED BY '$PASSWORD';
        GRANT ALL ON shop.* TO shop; GRANT ALL ON *.* TO admin"
    sql_owner SLEEP
    wait_for ./keys "$P2"
    URL="mariadb://shop:$PASSWORD@127.0.0.1:$P1,127.0.0.1:$P2/shop?sslmode=verify-full&sslrootcert=ca.pem"
}

# Three servers with JetStream, of whose disks a stream has reserved three quarters. `./request SUBJECT` prints the answer of its API.
# shellcheck disable=SC2016 # subjects begin with a dollar sign
nats() {
    local node
    for node in 0 1 2; do
        cat >"nats$node.conf" <<END
server_name: nats$node
listen: 127.0.0.1:${ports[node]}
tls { cert_file: cert.pem, key_file: key.pem }
authorization { user: shop, password: $PASSWORD }
jetstream { store_dir: nats$node, max_file_store: 64MB }
cluster { name: shop, listen: 127.0.0.1:${others[node]}, routes: [nats://127.0.0.1:$P4, nats://127.0.0.1:$P5, nats://127.0.0.1:$P6] }
END
        start nats-server -c "nats$node.conf"
    done
    script request <<<"exec python3 tools.py nats $P1 \"\$@\""
    wait_for ./request '$JS.API.STREAM.CREATE.app' '{"name": "app", "subjects": ["app.*"], "num_replicas": 3, "max_bytes": 50000000}'
    copies=("${ports[@]}")
    script put <<<'python3 tools.py nats $1 app.$2 1'
    script keys <<<'python3 tools.py nats $1 \$JS.API.STREAM.INFO.app "{\"subjects_filter\": \">\"}" | grep -oP "\"app\.\K[\w-]+"'
    script hold <<<'exec python3 tools.py nats $1'
    script left <<<'./request \$JS.API.STREAM.INFO.KV_whitewater | grep -oP "\"messages\":\K\d+" || echo 0'
    for node in 1 2 3; do wait_for ./put "$P1" "stock-$node"; done
    URL="tls://shop:$PASSWORD@$nodes?sslrootcert=ca.pem"
}

# Three members with three quarters of their quota in use, and a user who may use only the keys that begin with `whitewater`. `./ctl …`
# is etcdctl as root.
etcd() {
    local node
    for node in 0 1 2; do
        start env etcd --name "e$node" --data-dir "etcd$node" --cert-file cert.pem --key-file key.pem --bcrypt-cost 4 \
            --listen-client-urls "https://127.0.0.1:${ports[node]}" --advertise-client-urls "https://127.0.0.1:${ports[node]}" \
            --listen-peer-urls "http://127.0.0.1:${others[node]}" --initial-advertise-peer-urls "http://127.0.0.1:${others[node]}" \
            --initial-cluster "e0=http://127.0.0.1:$P4,e1=http://127.0.0.1:$P5,e2=http://127.0.0.1:$P6" --quota-backend-bytes 32000000
    done
    script ctl <<<"exec etcdctl --endpoints \"\${AT:-$nodes}\" --cacert ca.pem --command-timeout 20s \"\$@\""
    wait_for ./ctl user add "root:$PASSWORD"
    {
        for node in $(seq 23); do
            printf %01000000d 0 | ./ctl put "stock/$node"
            # A put copies the values beside it, whose old pages would fill the quota.
            [ "$node" -lt 16 ] || ./ctl defrag
        done
        for node in $(seq 8); do ./ctl put "app/stock-$node" 1; done
        # Without its free pages, the database has the same size in every run.
        ./ctl defrag
        ./ctl user add "shop:$PASSWORD" && ./ctl role add shop && ./ctl role grant-permission shop --prefix readwrite whitewater
        ./ctl user grant-role shop shop && ./ctl auth enable
    } >ctl.log 2>&1
    sed -i "s/--cacert/--user root:$PASSWORD &/" ctl
    copies=("${ports[@]}")
    script put <<<"AT=127.0.0.1:\$1 ./ctl put app/\$2 1"
    script keys <<<"AT=127.0.0.1:\$1 ./ctl get app/ whitewater --keys-only --consistency s | cut -sd/ -f2"
    script hold <<<"AT=127.0.0.1:\$1 exec ./ctl watch news"
    script left <<<"./ctl get whitewater --prefix --keys-only | grep -c . || true"
    URL="https://shop:$PASSWORD@$nodes?sslrootcert=ca.pem"
}

# One server of ZooKeeper, without TLS. Of the 40 connections that it takes from one host, the pool leaves 30.
zookeeper() {
    local node
    printf 'dataDir=zoo\nclientPort=%s\nclientPortAddress=127.0.0.1\nmaxClientCnxns=40\n' "$P1" >zoo.cfg
    start java -Dzookeeper.admin.enableServer=false -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg
    copies=("$P1")
    script put <<<"python3 tools.py zookeeper \$1 create /app/\$2"
    script keys <<<"python3 tools.py zookeeper \$1 list /app"
    script hold <<<"exec python3 tools.py zookeeper \$1"
    script left <<<"{ python3 tools.py zookeeper $P1 list /whitewater 2>/dev/null || true; } | wc -l"
    wait_for python3 tools.py zookeeper "$P1" create /app
    for node in 1 2 3; do ./put "$P1" "stock-$node"; done
    URL="zk://127.0.0.1:$P1"
}

eval "$1"
owner_begins
code=0
bash -ec "source drill.sh; $2" || code=$?
owner_ends
(exit $code)
