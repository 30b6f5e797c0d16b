# PostgreSQL refuses to run as root. Then it runs as the user that its Debian package creates, who gets the directory for the data.
folder=$1
shift
[ "$(id -u)" -ne 0 ] && exec "$@"
chown postgres: "$folder" || exit
as_postgres="setpriv --reuid=postgres --regid=postgres --init-groups --pdeathsig=KILL"
if ! $as_postgres test -x "$folder"; then
    echo "error: the user postgres cannot enter $folder; choose a directory that everybody may enter, with --out for chaos and TMPDIR for loadgen" >&2
    exit 5
fi
# With a namespace of their own, the system removes the shared memory of killed servers.
ipc=
unshare --ipc true 2>/dev/null && ipc="unshare --ipc"
exec $ipc $as_postgres "$@"
