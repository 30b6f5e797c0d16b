# shellcheck shell=bash
# The owner of the servers: an application that has data and open connections, and goes on writing and reading beside a drill.
#
# It knows a store by the ports in `copies`, each of which has all data, and by three programs that take such a port: `./put PORT KEY`,
# `./keys PORT`, which lists its keys, and `./hold PORT`, which keeps a connection open.
#
# From the moment at which a test calls `./fault COMMAND…`, the application may be refused and lose its connections, but never for lack of
# room. It may then also lose new writes if `is_asynchronous` is set, and the copies that the test lists in the file `ended`.
copies=() is_asynchronous='' pool=() loops=()
POOL_SIZE=10
# The pool, and one for each of the loops that write and read.
# shellcheck disable=SC2034 # for the servers
OWNER_CONNECTIONS=$((POOL_SIZE + 2))
NO_ROOM='OOM command|max number of clients|too many|slots are reserved|space exceeded|insufficient'

complain() { echo "the owner: $*" >>complaints; }

# Calls a program at the first node that takes the request, each time with a new connection.
request() {
    local port said refusals=''
    for port in "${copies[@]}"; do
        said=$(timeout 30 "./$1" "$port" "${@:2}" 2>&1) && return
        refusals+=" $said"
        ! grep -qiE "$NO_ROOM" <<<"$said" || complain "no room for \`$*\`: $said"
    done
    [ -e fault.began ] || complain "\`$*\` was refused without a fault:$refusals"
    return 1
}

writes() {
    local number=0
    until [ -e finished ]; do
        if request put "order-$((++number))"; then
            [[ -e fault.began && $is_asynchronous ]] || echo "order-$number" >>owned
        fi
        sleep 0.5
    done
}

reads() { until [ -e finished ]; do request keys || true; sleep 0.5; done; }

# Prints the keys that a copy lacks, and fails if there are any.
has_all() { timeout 30 ./keys "$1" >"keys.$1" && ! grep -vxFf "keys.$1" owned; }

owner_begins() {
    script fault <<<'touch fault.began; exec "$@"'
    ./keys "${copies[0]}" | grep . >owned
    for _ in $(seq $POOL_SIZE); do start ./hold "${copies[0]}"; pool+=($!); done
    start writes; loops+=($!)
    start reads; loops+=($!)
    wait_for grep order- owned
}

# Fails if the application has suffered more than the fault explains. A last write shows that replication goes on.
owner_ends() {
    local pid port
    touch finished ended
    wait "${loops[@]}"
    for pid in "${pool[@]}"; do [ -e fault.began ] || kill -0 "$pid" || complain "a connection was closed: $(tail -n 1 hold.log)"; done
    wait_for request put last-order
    echo last-order >>owned
    for port in "${copies[@]}"; do
        grep -qx "$port" ended || (wait_for has_all "$port") || complain "the node at $port lacks $(wc -l <waiting) keys"
    done
    [ ! -e complaints ] || { head complaints >&2; exit 98; }
}
