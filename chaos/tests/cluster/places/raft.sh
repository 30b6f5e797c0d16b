# Starts the node of the reference store that belongs to this host, `h1`, `h2` or `h3`, and returns at once, as `etcd.sh`
# does. The nodes call themselves `n2`, `n3` and `n1`: a run must not mix them up with its own `n1`, `n2` and `n3`.
set -eu
number=$(hostname | tr -d h)
peers=
for other in 1 2 3; do
    [ "$other" = "$number" ] || peers=$peers,10.77.0.1$other:50051
done

cd "/run/lab/h$number"
setsid /run/lab/raft-node node --node-id "n$((number % 3 + 1))" --data-dir raft \
    --listen "10.77.0.1$number" --port 50051 --peers "${peers#,}" --admin-token-file /run/lab/token </dev/null >>raft.log 2>&1 &
