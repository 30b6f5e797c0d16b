# Runs a command as another user, who gets the directory for the data. Arguments: the user, the directory, the command.
user=$1 data=$2
shift 2
chown "$user:" "$data" || exit 5
# The system forgets with the old user that the command must end with its parent.
as_user="setpriv --reuid=$(id -u "$user") --regid=$(id -g "$user") --init-groups --pdeathsig=KILL"
if ! $as_user test -x "$data"; then
    echo "error: the user $user cannot enter $(readlink -f "$data"), and this process may not mount it elsewhere; choose a directory that everybody may enter, with --out for chaos and TMPDIR for loadgen, or do not run as root" >&2
    exit 5
fi
# That user may not be allowed to write to the one of root.
unset TMPDIR
# With a namespace of their own, the system removes the shared memory of killed servers.
ipc=
unshare --ipc true 2>/dev/null && ipc="unshare --ipc"
exec $ipc $as_user "$@"
