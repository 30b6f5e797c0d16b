# The first process of a network with five hosts, `h1` to `h5`, each with an `sshd` and with processes, a name and folders
# of its own. Everything ends with this process, and this process with its standard input. `$1` is a folder for its files.
# The hosts see the `/etc` of this machine, but what one of them changes there is only in its own view.
set -eu
lab=$1

# The hosts have other files in `/tmp`, where the lab probably is.
mount -t tmpfs -o mode=755 none /run
mkdir /run/sshd /run/lab
mount --bind "$lab" /run/lab
mkdir "$lab/programs"

ip link set lo up
ip link add hosts type bridge
ip address add 10.77.0.1/24 dev hosts
ip link set hosts up

for key in host user stranger; do ssh-keygen -q -t ed25519 -N '' -f "$lab/$key"; done
cat >"$lab/sshd_config" <<'CONF'
HostKey /run/lab/host
AuthorizedKeysFile /run/lab/user.pub
AuthenticationMethods publickey
UsePAM no
PidFile none
SetEnv PATH=/run/lab/programs:/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
CONF

start_host() {
    mkdir -p "$lab/$1/tmp" "$lab/$1/home"
    ip netns add "$1"
    ip link add "$1" type veth peer name eth0 netns "$1"
    ip link set "$1" master hosts up
    ip -netns "$1" link set lo up
    ip -netns "$1" address add "$2/24" dev eth0
    ip -netns "$1" link set eth0 up
    ip netns exec "$1" unshare --uts --mount --pid --fork --mount-proc sh -euc '
        hostname "$1"
        mount --bind "/run/lab/$1/home" /root
        mount --bind "/run/lab/$1/tmp" /tmp
        mkdir -p "/run/etc/$1/changes" "/run/etc/$1/work"
        mount -t overlay -o "lowerdir=/etc,upperdir=/run/etc/$1/changes,workdir=/run/etc/$1/work" none /etc
        exec /usr/sbin/sshd -D -f /run/lab/sshd_config -E "/run/lab/$1/log" -o "ListenAddress=$2"
    ' sh "$1" "$2" </dev/null >/dev/null &
    echo "$2 $(cat "$lab/host.pub")" >>"$lab/known_hosts"
    printf 'Host %s\n    HostName %s\n' "$1" "$2" >>"$lab/ssh_config"
}
for number in 1 2 3 4 5; do start_host "h$number" "10.77.0.1$number"; done

# No host knows the key of `stranger`. An `sshd` may take a moment to start.
cat >>"$lab/ssh_config" <<CONF
Host stranger
    HostName 10.77.0.12
    IdentityFile $lab/stranger
Host h*
    IdentityFile $lab/user
Host *
    IdentitiesOnly yes
    UserKnownHostsFile $lab/known_hosts
    ConnectionAttempts 5
CONF
mkdir -p "$lab/the nodes/tmp"
# Nothing here is far enough away for compression.
options="options: [-F, $lab/ssh_config, -oCompression=no]"
echo "ssh: { hosts: [h1, h2, h3, h4, h5], $options }" >"$lab/lab.yaml"
echo "ssh: { hosts: [h1, h2, h3], $options, folder: /run/lab/the nodes/tmp }" >"$lab/folder.yaml"
echo "ssh: { hosts: [h1, stranger, h3], $options }" >"$lab/stranger.yaml"

# A cluster on the first three hosts, as soon as somebody puts a script there that starts its members.
echo "ssh: { hosts: [h1, h2, h3], $options, running: { restart: sh /run/lab/store.sh } }" >"$lab/running.yaml"
tls='tls: { ca: ca.pem, cert: client.pem, key: client.key }'
echo "ssh: { hosts: [h1, h2, h3], $options, running: { restart: sh /run/lab/store.sh, $tls } }" >"$lab/encrypted.yaml"

# The same hosts as pods.
mkdir "$lab/bin"
cp "$(dirname "$0")/kubectl.py" "$lab/bin/kubectl"
chmod +x "$lab/bin/kubectl"
echo "kubernetes: { context: lab, namespace: chaos-test, image: none }" >"$lab/pods.yaml"
echo "kubernetes: { context: lab, namespace: chaos-test, image: none, running: app=etcd }" >"$lab/running_pods.yaml"

echo ready
cat
