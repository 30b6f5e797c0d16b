# The first process of a machine with a Podman of its own, which has no containers yet, and an image without programs:
# `empty`. Everything ends with this process, and this process with its standard input. `$1` is a folder for its files.
set -eu
lab=$1
. "$(dirname "$0")/podman.sh"

# `crun` can do without control groups, but not with those of every system in sight.
umount -R /sys/fs/cgroup
mount -t cgroup2 none /sys/fs/cgroup
cat >>"$lab/containers.conf" <<'CONF'
runtime = "crun"
[containers]
cgroups = "disabled"
CONF

mkdir -p "$lab/empty/tmp"
tar --directory "$lab/empty" --create tmp | podman import --quiet - empty >/dev/null
echo 'containers: { image: empty, engine: podman }' >"$lab/lab.yaml"

echo ready
cat
