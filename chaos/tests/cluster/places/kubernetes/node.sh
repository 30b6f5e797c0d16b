# Part of `cluster.sh`: containerd with images made of the programs of this machine, the kubelet, and three volumes.
mkdir -p /run/cni/config
cat >/run/cni/config/pods.conflist <<CONF
{ "cniVersion": "1.0.0", "name": "pods", "plugins": [{
    "type": "bridge", "bridge": "pods",
    "ipam": { "type": "host-local", "subnet": "10.78.0.0/24", "rangeStart": "10.78.0.10" }
}] }
CONF
printf '#!/bin/sh\nexec crun --cgroup-manager=disabled "$@"\n' >runtime
chmod +x runtime
# Root may have no right to protect processes from the OOM killer.
cat >containerd.toml <<CONF
version = 2
disabled_plugins = ["io.containerd.internal.v1.opt", "io.containerd.snapshotter.v1.aufs"]
[plugins."io.containerd.grpc.v1.cri"]
sandbox_image = "localhost/pause:lab"
disable_cgroup = true
disable_apparmor = true
restrict_oom_score_adj = true
cni = { bin_dir = "/usr/lib/cni", conf_dir = "/run/cni/config" }
[plugins."io.containerd.grpc.v1.cri".containerd.runtimes.runc]
runtime_type = "io.containerd.runc.v2"
options = { BinaryName = "$lab/runtime" }
CONF
start containerd --config containerd.toml
wait_for ctr version

# Adds the libraries of these programs to the files of the next image.
add_libraries() {
    for library in $(ldd "$@" 2>/dev/null | grep -o '/[^ ]* (' | tr -d '('); do install -D "$library" "/run/image/root$library"; done
}

# Adds a program under this name.
add() {
    install -D "$2" "/run/image/root/usr/bin/$1"
    add_libraries "$2"
}

# Makes an image of these files, with this name.
import() (
    cd /run/image
    mkdir -p -m 1777 root/tmp
    tar --directory root --create --file layer.tar .
    cat >config.json <<CONF
{ "architecture": "$(dpkg --print-architecture)", "os": "linux", "config": { "Env": ["PATH=/usr/bin"], "Cmd": ["sleep", "inf"] },
  "rootfs": { "type": "layers", "diff_ids": ["sha256:$(sha256sum layer.tar | cut -d ' ' -f 1)"] } }
CONF
    echo "[{ \"Config\": \"config.json\", \"RepoTags\": [\"localhost/$1:lab\"], \"Layers\": [\"layer.tar\"] }]" >manifest.json
    tar --create config.json layer.tar manifest.json | ctr --namespace k8s.io images import - >/dev/null
    rm -r /run/image
)

# Adds a shell, and no more tools than the manual asks for.
add_tools() {
    add busybox "$(command -v busybox)"
    for tool in sh cat chmod sleep wc; do ln -s busybox "/run/image/root/usr/bin/$tool"; done
}

umask 022
add_tools
import pause
add_tools
add nft "$(command -v nft)"
add etcd "$(command -v etcd)"
add_libraries "$programs/chaos" "$programs/loadgen"
import tools
add whitewater-server "$programs/server"
import store
add chaos "$programs/chaos"
import hunt
add_tools
ln -s busybox /run/image/root/usr/bin/tar
import tar

cat >kubelet.yaml <<CONF
apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
authentication: { anonymous: { enabled: true }, webhook: { enabled: false } }
authorization: { mode: AlwaysAllow }
containerRuntimeEndpoint: unix:///run/containerd/containerd.sock
clusterDNS: [$address]
clusterDomain: cluster.local
resolvConf: ""
cgroupsPerQOS: false
enforceNodeAllocatable: []
failSwapOn: false
evictionHard: { memory.available: 0% }
protectKernelDefaults: true
makeIPTablesUtilChains: false
localStorageCapacityIsolation: false
oomScoreAdj: 0
volumePluginDir: /run/volume-plugins
CONF
start kubelet --config=kubelet.yaml --kubeconfig=admin.conf --node-ip="$address"

for number in 1 2 3; do
    mkdir -p "/run/volumes/$number"
    kubectl create --filename=- >/dev/null <<CONF
apiVersion: v1
kind: PersistentVolume
metadata: { name: volume-$number }
spec:
  capacity: { storage: 10Gi }
  accessModes: [ReadWriteOnce, ReadWriteMany]
  local: { path: /run/volumes/$number }
  nodeAffinity: { required: { nodeSelectorTerms: [{ matchExpressions: [{ key: kubernetes.io/hostname, operator: Exists }] }] } }
CONF
done
wait_for kubectl wait --for=condition=Ready node/lab
wait_for kubectl get serviceaccount default
