# Runs a command for which aliases are mounts instead of symbolic links, so that they also lead past a directory that its user cannot
# enter. Nothing else sees these mounts, and they end with the command. Arguments: the directory of the aliases, the working directory, the command.
if ! unshare --mount true 2>/dev/null; then
    shift 2
    exec "$@"
fi
exec unshare --mount sh -c '
    aliases=$1 directory=$2
    shift 2
    bind() { mkdir "$aliases/$1" && mount --no-mtab --no-canonicalize --rbind "/proc/self/fd/$2" "$aliases/$1"; }
    here=
    exec 8<"$aliases/nodes"
    [ ! -e "$aliases/here" ] || { exec 9<"$aliases/here"; here=yes; }
    mount --no-mtab -t tmpfs -o mode=755 aliases "$aliases" && bind nodes 8 || exit 5
    [ -z "$here" ] || bind here 9 || exit 5
    cd -P "$directory" || exit 5
    exec "$@" 8<&- 9<&-
' mount-aliases "$@"
