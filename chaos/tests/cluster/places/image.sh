# Makes an image of programs of this machine, with their libraries and nothing else, in a lab that `containers.sh` has built.
# From then on, `lab.yaml` names this image. `$1` is the folder of the lab, and the others are names or paths of programs.
set -eu
lab=$1
shift
mkdir -p "$lab/programs/tmp" "$lab/programs/usr/bin" "$lab/programs/usr/lib"
for program; do
    program=$(command -v "$program")
    cp "$program" "$lab/programs/usr/bin"
    # A static program has none. Without `ld.so.cache`, the loader looks only in the usual folders.
    for library in $(ldd "$program" 2>/dev/null | grep -o '/[^ ]*'); do
        case $library in
        /lib* | /usr/lib*) cp --parents "$library" "$lab/programs" ;;
        *) cp "$library" "$lab/programs/usr/lib" ;;
        esac
    done
done
tar --directory "$lab/programs" --create . | podman import --quiet - programs >/dev/null
echo 'containers: { image: programs, engine: podman }' >"$lab/lab.yaml"
