# Starts a node like the service of Debian. After a crash, the node first finds out from its data how far it had come.
# Arguments: its configuration, its data, and further arguments of the server.
configuration=$1 state=$2/grastate.dat
shift 2
if grep -qs '^seqno: *-1$' "$state"; then
  position=$(mariadbd --defaults-file="$configuration" --wsrep-recover 2>&1 | sed -n 's/.*Recovered position: *//p')
fi
# The first node founds the cluster, and so does the last one that was stopped.
if ! grep -qs '^safe_to_bootstrap: 0$' "$state"; then
  set -- --wsrep-new-cluster "$@"
fi
exec mariadbd --defaults-file="$configuration" ${position:+"--wsrep-start-position=$position"} "$@"
