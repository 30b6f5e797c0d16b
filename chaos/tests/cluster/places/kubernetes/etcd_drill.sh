# Gives the etcd of `etcd.yaml` TLS and users, as its owner would. Then a user without privileges, who may only delete its pods, drills it.
kubectl create namespace demo
new_key='openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 2'
mkdir user
$new_key -keyout etcd-ca.key -out user/ca.pem -subj /CN=authority 2>/dev/null
$new_key -keyout etcd.key -out etcd.pem -subj /CN=store -CA user/ca.pem -CAkey etcd-ca.key -addext basicConstraints=CA:FALSE \
    -addext subjectAltName=DNS:etcd-0.etcd,DNS:etcd-1.etcd,DNS:etcd-2.etcd 2>/dev/null
kubectl --namespace demo create secret tls etcd --cert etcd.pem --key etcd.key
sed -e '/client-urls/s/http:/https:/' \
    -e '/--data-dir/a\            - --cert-file=/tls/tls.crt\n            - --key-file=/tls/tls.key\n            - --bcrypt-cost=4' \
    -e 's/httpGet: { path: .health,/tcpSocket: {/' \
    -e 's|volumeMounts: \[|&{ name: tls, mountPath: /tls }, |' \
    -e '/enableServiceLinks/a\      volumes: [{ name: tls, secret: { secretName: etcd } }]' etcd.yaml | kubectl --namespace demo apply -f -

# A new pod has a new address, which the cluster's name server knows.
printf 'nameserver 10.78.0.1\nsearch demo.svc.cluster.local\n' >resolv.conf
chmod a+r resolv.conf
mount --bind resolv.conf /etc/resolv.conf
nodes=etcd-0.etcd:2379,etcd-1.etcd:2379,etcd-2.etcd:2379 password=only-for-tests
ctl="etcdctl --endpoints $nodes --cacert user/ca.pem"
timeout 300 sh -c "until $ctl endpoint health; do sleep 0.5; done" >/dev/null 2>&1
$ctl user add "root:$password"
$ctl user add "shop:$password"
$ctl role add shop
$ctl role grant-permission shop --prefix readwrite whitewater
$ctl user grant-role shop shop
$ctl auth enable

kubectl --namespace demo create serviceaccount drill
kubectl --namespace demo create role drill --verb get,list,watch,delete --resource pods
kubectl --namespace demo create rolebinding drill --role drill --serviceaccount demo:drill
kubectl config view --flatten >user/kubeconfig
kubectl --kubeconfig user/kubeconfig config set-credentials lab --token "$(kubectl --namespace demo create token drill)"
# The user may be unable to enter the checkout.
cp "$(command -v chaos)" "$(command -v kubectl)" user
chown -R nobody user
chmod a+x .
cd user
setpriv --reuid nobody --regid nogroup --clear-groups env -i HOME="$PWD" PATH="$PWD:/usr/bin:/bin" KUBECONFIG=kubeconfig \
    chaos drill "https://shop:$password@$nodes?sslrootcert=ca.pem" --allow-faults --rate 60 --pause 12s --out drill -- \
    kubectl --namespace demo delete pod 'etcd-{leader.ordinal}'
! grep -r "$password" drill
