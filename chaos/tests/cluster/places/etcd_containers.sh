# Starts an etcd cluster in the containers `etcd1`, `etcd2` and `etcd3` of a lab that `containers.sh` has built. Its owner
# allows tests there, but not in another container, `private`. `$1` is the folder of the lab, and `$2` a static etcd.
set -eu
lab=$1
etcd=$2

# Runs etcd in a new container with this name and label. The other arguments are for Podman, and those behind the image for
# etcd.
start() {
    name=$1
    label=$2
    shift 2
    mkdir "$lab/$name"
    podman run --detach --name "$name" --label "$label" --log-driver none \
        --volume "$etcd:/etcd:ro" --volume "$lab/$name:/data" --entrypoint /etcd "$@" >/dev/null
}

for number in 1 2 3; do
    ip=10.88.0.1$number
    start "etcd$number" whitewater=allowed --ip "$ip" empty \
        --name "etcd$number" --data-dir /data --initial-cluster-token lab \
        --listen-client-urls http://0.0.0.0:2379,http://0.0.0.0:2378 --advertise-client-urls "http://$ip:2379" \
        --listen-peer-urls http://0.0.0.0:2380 --initial-advertise-peer-urls "http://$ip:2380" \
        --initial-cluster etcd1=http://10.88.0.11:2380,etcd2=http://10.88.0.12:2380,etcd3=http://10.88.0.13:2380
done
start private owner=somebody empty --data-dir /data

echo 'containers: { running: [etcd1, etcd2, etcd3], engine: podman }' >"$lab/running.yaml"
echo 'containers: { running: [etcd1, private, etcd3], engine: podman }' >"$lab/private.yaml"
