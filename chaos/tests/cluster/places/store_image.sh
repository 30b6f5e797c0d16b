# Makes an image as `.ci/package` does, but with nothing except the server, in a lab that `pods.sh` has built. `$1` is
# the folder of the lab, `$2` a static server, and `$3` the name of the image.
set -eu
image=$1/image

# Nodes do not run as root.
umask 022
mkdir -p "$image/usr/bin"
mkdir -m 1777 "$image/data" "$image/tmp"
cp "$2" "$image/usr/bin/whitewater-server"
tar --directory "$image" --create data tmp usr | podman import --quiet --change 'ENV PATH=/usr/bin' - "$3"
