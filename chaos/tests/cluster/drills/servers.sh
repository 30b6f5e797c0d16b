#!/usr/bin/env bash
# `servers.sh STORE SCRIPT` starts a store as its owner would, with TLS and a password, in the working directory. It then runs the script
# with the URL in $URL, the password in $PASSWORD and the ports in $P1 to $P6, and ends the store. Nothing here needs root.
set -euo pipefail
export PASSWORD=only-for-tests
pids=()
trap 'kill "${pids[@]}" 2>/dev/null || true; [ ! -d pg1 ] || for node in pg1 pg2; do pg_ctl -s -D $node -m immediate stop 2>/dev/null || true; done; wait' EXIT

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
"${new_key[@]}" -keyout key.pem -out cert.pem -subj /CN=store -CA ca.pem -CAkey ca.key -addext basicConstraints=CA:FALSE \
    -addext subjectAltName=IP:127.0.0.1 2>/dev/null
chmod 600 key.pem

start() { "$@" >>"$1.log" 2>&1 </dev/null & pids+=($!); }

# Repeats a command until it succeeds.
wait_for() {
    for _ in $(seq 600); do "$@" >waiting 2>&1 && return; sleep 0.2; done
    { echo "error: \`$*\` still fails"; tail waiting ./*.log; } >&2
    exit 99
}

# Writes a program of the owner from standard input.
script() { { echo '#!/bin/sh -e'; cat; } >"$1"; chmod +x "$1"; }

# Three servers, each with a Sentinel at $P4 to $P6. `./cli PORT …` is redis-cli.
redis() {
    local node common=(--bind 127.0.0.1 --port 0 --tls-cert-file "$PWD/cert.pem" --tls-key-file "$PWD/key.pem" --tls-ca-cert-file "$PWD/ca.pem"
        --tls-auth-clients no --tls-replication yes --requirepass "$PASSWORD")
    script cli <<<"REDISCLI_AUTH=$PASSWORD exec redis-cli --tls --cacert '$PWD/ca.pem' -p \"\$@\""
    for node in 0 1 2; do
        if [ $node = 0 ]; then : >"redis$node.conf"; else echo "replicaof 127.0.0.1 $P1" >"redis$node.conf"; fi
        start redis-server "$PWD/redis$node.conf" "${common[@]}" --tls-port "${ports[node]}" --masterauth "$PASSWORD" --save '' \
            --dbfilename "$node.rdb" --repl-diskless-sync-delay 0
    done
    wait_for sh -c "./cli $P1 info replication | grep -c state=online | grep -x 2"
    for node in 0 1 2; do
        printf 'sentinel monitor main 127.0.0.1 %s 2\nsentinel auth-pass main %s\nsentinel down-after-milliseconds main 3000\n' \
            "$P1" "$PASSWORD" >"sentinel$node.conf"
        start redis-server "$PWD/sentinel$node.conf" --sentinel "${common[@]}" --tls-port "${others[node]}"
    done
    wait_for sh -c "./cli $P4 sentinel ckquorum main | grep 'OK 3' && ./cli $P4 sentinel replicas main | grep -cx ok | grep -x 2"
    URL="rediss://:$PASSWORD@$nodes?sslrootcert=ca.pem"
}

# A primary and a synchronous standby, without Patroni. `./switchover FROM TO` takes the numbers of the nodes. The user of the URL owns
# one database, and is no superuser.
postgres() {
    PATH=$(printf '%s\n' /usr/lib/postgresql/*/bin | tail -n 1):$PATH
    initdb -D pg1 -U owner --auth-local=trust --auth-host=scram-sha-256 --no-sync >initdb.log
    cat >>pg1/postgresql.conf <<END
listen_addresses = '127.0.0.1'
unix_socket_directories = '$PWD'
ssl = on
ssl_cert_file = '$PWD/cert.pem'
ssl_key_file = '$PWD/key.pem'
END
    printf 'local all all trust\nlocal replication all trust\nhostssl shop shop 127.0.0.1/32 scram-sha-256\n' >pg1/pg_hba.conf
    pg_ctl -s -D pg1 -l pg1.log -o "-p $P1" start
    psql -q -h "$PWD" -p "$P1" -U owner postgres -c "CREATE USER shop PASSWORD '$PASSWORD'" -c 'CREATE DATABASE shop OWNER shop'
    echo "synchronous_standby_names = '*'" >>pg1/postgresql.conf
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

# Three servers with JetStream. `./request SUBJECT` prints the answer of its API.
nats() {
    local node
    for node in 0 1 2; do
        cat >"nats$node.conf" <<END
server_name: nats$node
listen: 127.0.0.1:${ports[node]}
tls { cert_file: cert.pem, key_file: key.pem }
authorization { user: shop, password: $PASSWORD }
jetstream { store_dir: nats$node }
cluster { name: shop, listen: 127.0.0.1:${others[node]}, routes: [nats://127.0.0.1:$P4, nats://127.0.0.1:$P5, nats://127.0.0.1:$P6] }
END
        start nats-server -c "nats$node.conf"
    done
    script request <<END
exec python3 - "\$1" <<'PYTHON'
import socket, ssl, sys
plain = socket.create_connection(("127.0.0.1", $P1), timeout=5)
plain.makefile("rb").readline()
server = ssl.create_default_context(cafile="ca.pem").wrap_socket(plain, server_hostname="127.0.0.1")
login = 'CONNECT {"user": "shop", "pass": "$PASSWORD", "verbose": false}'
server.sendall(f"{login}\r\nSUB answer 1\r\nPUB {sys.argv[1]} answer 0\r\n\r\n".encode())
answer = next(line for line in server.makefile() if line.startswith("{"))
print(answer.strip())
sys.exit('"error"' in answer)
PYTHON
END
    # shellcheck disable=SC2016 # the subject begins with a dollar sign
    wait_for ./request '$JS.API.INFO'
    URL="tls://shop:$PASSWORD@$nodes?sslrootcert=ca.pem"
}

# Three members, and a user who may use only the keys that begin with `whitewater`. `./ctl …` is etcdctl as root.
etcd() {
    local node
    for node in 0 1 2; do
        start env etcd --name "e$node" --data-dir "etcd$node" --cert-file cert.pem --key-file key.pem --bcrypt-cost 4 \
            --listen-client-urls "https://127.0.0.1:${ports[node]}" --advertise-client-urls "https://127.0.0.1:${ports[node]}" \
            --listen-peer-urls "http://127.0.0.1:${others[node]}" --initial-advertise-peer-urls "http://127.0.0.1:${others[node]}" \
            --initial-cluster "e0=http://127.0.0.1:$P4,e1=http://127.0.0.1:$P5,e2=http://127.0.0.1:$P6"
    done
    script ctl <<<"exec etcdctl --endpoints '$nodes' --cacert ca.pem \"\$@\""
    wait_for ./ctl user add "root:$PASSWORD"
    {
        ./ctl user add "shop:$PASSWORD" && ./ctl role add shop && ./ctl role grant-permission shop --prefix readwrite whitewater
        ./ctl user grant-role shop shop && ./ctl auth enable
    } >ctl.log 2>&1
    script ctl <<<"exec etcdctl --endpoints '$nodes' --cacert ca.pem --user 'root:$PASSWORD' \"\$@\""
    URL="https://shop:$PASSWORD@$nodes?sslrootcert=ca.pem"
}

# Three primaries of Redis Cluster, each with a replica. The store file is `cluster.yaml`.
redis_cluster() {
    local port all=("${ports[@]}" "${others[@]}")
    script cli <<<"REDISCLI_AUTH=$PASSWORD exec redis-cli -p \"\$@\""
    for port in "${all[@]}"; do
        start redis-server --bind 127.0.0.1 --port "$port" --cluster-enabled yes --cluster-config-file "$port.conf" --save '' \
            --cluster-port "$(free_ports 1)" --requirepass "$PASSWORD" --masterauth "$PASSWORD" --dbfilename "$port.rdb" --repl-diskless-sync-delay 0
        wait_for ./cli "$port" ping
    done
    ./cli "$P1" --cluster create "${all[@]/#/127.0.0.1:}" --cluster-replicas 1 --cluster-yes >cluster.log
    for port in "${all[@]}"; do wait_for sh -c "./cli $port info replication | grep -E 'state=online|link_status:up'"; done
    echo "$PASSWORD" >token
    URL="cluster.yaml@$nodes,127.0.0.1:$P4,127.0.0.1:$P5,127.0.0.1:$P6"
}

# One server of ZooKeeper, without TLS. `./znodes` prints how many it has.
zookeeper() {
    printf 'dataDir=zoo\nclientPort=%s\nclientPortAddress=127.0.0.1\n' "$P1" >zoo.cfg
    start java -Dzookeeper.admin.enableServer=false -cp /usr/share/java/zookeeper.jar org.apache.zookeeper.server.ZooKeeperServerMain zoo.cfg
    script znodes <<<"exec bash -c 'exec 3<>/dev/tcp/127.0.0.1/$P1; printf srvr >&3; grep \"Node count\" <&3'"
    wait_for ./znodes
    URL="zk://127.0.0.1:$P1"
}

# One server of MariaDB.
galera() {
    mariadb-install-db --no-defaults --datadir="$PWD/db" --auth-root-authentication-method=normal --skip-test-db >install.log 2>&1
    start env PATH="$PATH:/usr/sbin" mariadbd --no-defaults --datadir="$PWD/db" --socket="$PWD/socket" --bind-address=127.0.0.1 --port="$P1" \
        --ssl-cert="$PWD/cert.pem" --ssl-key="$PWD/key.pem" --require-secure-transport=ON
    script sql <<<"exec mariadb --no-defaults --socket='$PWD/socket' -u root -N -e \"\$1\""
    wait_for ./sql "CREATE DATABASE shop; CREATE USER shop IDENTIFIED BY '$PASSWORD'; GRANT ALL ON shop.* TO shop"
    URL="mariadb://shop:$PASSWORD@127.0.0.1:$P1/shop?sslmode=verify-full&sslrootcert=ca.pem"
}

"$1"
bash -ec "$2"
