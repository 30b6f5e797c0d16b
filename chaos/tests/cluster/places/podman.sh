# Gives a machine a Podman of its own, without containers and images. `containers.sh` and `pods.sh` begin with this, and add
# to its settings, which end with the section `engine`. `$lab` is the folder for files.
mount -t tmpfs -o mode=755 none /run
mkdir -p /run/lock /run/networks /var/lib/containers
mount -t tmpfs none /var/lib/containers
mount -t tmpfs none /dev/shm
ip link set lo up

cat >"$lab/containers.conf" <<'CONF'
[network]
network_backend = "netavark"
network_config_dir = "/run/networks"
[engine]
cgroup_manager = "cgroupfs"
events_logger = "file"
CONF
