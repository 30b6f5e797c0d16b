# Starts the member of etcd that belongs to this host, `h1`, `h2` or `h3`, and returns at once. This stands for the service
# manager of a cluster that somebody else runs. If the lab has certificates, clients and members need one, except at the port
# 2378, which is for the tests themselves. `etcd.flags` in the lab may have one more flag.
set -eu
host=$(hostname)
address=10.77.0.1${host#h}
scheme=http
cd "/run/lab/$host"

set --
if [ -e ../etcd.flags ]; then set -- "$(cat ../etcd.flags)"; fi
if [ -e ../ca.pem ]; then
    scheme=https
    for role in '' peer-; do
        set -- "$@" "--${role}cert-file=../$host.pem" "--${role}key-file=../$host.key" \
            "--${role}trusted-ca-file=../ca.pem" "--${role}client-cert-auth"
    done
fi
setsid etcd --name "$host" --data-dir etcd --initial-cluster-token lab "$@" \
    --listen-client-urls "$scheme://$address:2379,http://$address:2378" \
    --advertise-client-urls "$scheme://$address:2379" \
    --listen-peer-urls "$scheme://$address:2380" --initial-advertise-peer-urls "$scheme://$address:2380" \
    --initial-cluster "h1=$scheme://10.77.0.11:2380,h2=$scheme://10.77.0.12:2380,h3=$scheme://10.77.0.13:2380" \
    </dev/null >>etcd.log 2>&1 &
