# The first process of a Kubernetes cluster with one node, in network, mount, process, host name and IPC namespaces of its own. There is no
# route out. Everything ends with this process, and this process with its standard input. `$1` is a folder for its files, where
# `admin.conf` is the login of its owner, and `$2` the folder with `chaos`, `loadgen`, `reports` and `server`.
#
# Needs in PATH: kube-apiserver, kube-controller-manager, kube-scheduler, kubelet, kubectl and coredns (conda-forge: kubernetes-server,
# kubernetes-client, coredns); containerd, crun, etcd, busybox, nft and openssl (Debian: containerd, crun, etcd-server, busybox-static,
# nftables, openssl). And in /usr/lib/cni the plugins of Debian's containernetworking-plugins.
set -eu
[ $$ = 1 ] || { echo "error: start this with \`unshare --net --mount --uts --ipc --pid --fork --mount-proc\`" >&2; exit 2; }
for program in kube-apiserver kube-controller-manager kube-scheduler kubelet kubectl coredns containerd crun etcd busybox nft openssl; do
    command -v "$program" >/dev/null || { echo "error: $program is not in PATH; \`.ci/nightly kubernetes\` installs it" >&2; exit 2; }
done
here=$(cd "$(dirname "$0")" && pwd)
lab=$1
programs=$2
address=10.78.0.1
cd "$lab"
export KUBECONFIG="$lab/admin.conf" KUBECACHEDIR="$lab/cache"

# Runs a program in the background, with a log of its name.
start() {
    "$@" </dev/null >"$1.log" 2>&1 &
}

# Repeats a command until it succeeds, for five minutes at most.
wait_for() {
    deadline=$(($(date +%s) + 300))
    until "$@" >waiting 2>&1; do
        [ "$(date +%s)" -lt "$deadline" ] || { echo "error: \`$*\` still fails:" >&2; tail waiting ./*.log >&2; exit 1; }
        sleep 0.5
    done
}

. "$here/machine.sh"
. "$here/control_plane.sh"
. "$here/node.sh"

echo ready
cat
