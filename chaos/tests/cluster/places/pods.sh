# The first process of a machine like that of `containers.sh`, but with a Podman for pods, and without an image. Podman 4.3
# needs control groups for pods, and `runc` is the runtime that understands those of every system. `$1` is a folder for files.
set -eu
lab=$1
. "$(dirname "$0")/podman.sh"

# Root may have no right to raise its limits, as Podman would.
cat >>"$lab/containers.conf" <<'CONF'
runtime = "runc"
[containers]
default_ulimits = ["nofile=20000:20000", "nproc=20000:20000"]
CONF

echo ready
cat
