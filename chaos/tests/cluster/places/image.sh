# Makes an image of programs of this machine, with their libraries and nothing else, in a lab that `containers.sh` has built.
# From then on, `lab.yaml` names this image. `$1` is the folder of the lab, and the others are names or paths of programs.
set -eu
lab=$1
shift
mkdir -p "$lab/programs/tmp" "$lab/programs/usr/bin"
for program; do
    program=$(command -v "$program")
    cp "$program" "$lab/programs/usr/bin"
    # A static program has none.
    for library in $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*'); do cp --parents "$library" "$lab/programs"; done
done
tar --directory "$lab/programs" --create . | podman import --quiet - programs >/dev/null
echo 'containers: { image: programs, engine: podman }' >"$lab/lab.yaml"
