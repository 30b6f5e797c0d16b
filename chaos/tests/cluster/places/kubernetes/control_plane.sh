# Part of `cluster.sh`: the API server with RBAC and its etcd, the scheduler, the controllers and the name server.
openssl req -x509 -newkey rsa:2048 -nodes -days 2 -subj /CN=lab -addext "subjectAltName=IP:$address" \
    -keyout server.key -out server.pem 2>openssl.log
token=$(openssl rand -hex 16)
echo "$token,admin,admin,system:masters" >tokens.csv
cat >admin.conf <<CONF
apiVersion: v1
kind: Config
clusters: [{ name: lab, cluster: { server: "https://$address:6443", certificate-authority: "$lab/server.pem" } }]
users: [{ name: lab, user: { token: "$token" } }]
contexts: [{ name: lab, context: { cluster: lab, user: lab } }]
current-context: lab
CONF

start etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address="$address" --bind-address="$address" \
    --tls-cert-file=server.pem --tls-private-key-file=server.key --token-auth-file=tokens.csv --authorization-mode=RBAC \
    --service-account-issuer=https://lab --service-account-key-file=server.pem --service-account-signing-key-file=server.key \
    --service-cluster-ip-range=10.79.0.0/24 --kubelet-preferred-address-types=InternalIP
wait_for kubectl get --raw /readyz

start kube-scheduler --kubeconfig=admin.conf --leader-elect=false --secure-port=0
start kube-controller-manager --kubeconfig=admin.conf --leader-elect=false --secure-port=0 --root-ca-file=server.pem \
    --service-account-private-key-file=server.key --flex-volume-plugin-dir=/run/volume-plugins
cat >Corefile <<CONF
. {
    bind $address
    kubernetes cluster.local {
        kubeconfig $lab/admin.conf lab
    }
}
CONF
start coredns -conf Corefile
