# shellcheck shell=bash
# What the script of a test may call. Each drill replaces the folder `run`, and none may leave the password there.
CHAOS=(env --default-signal=INT ./chaos drill --allow-faults --out run)
trap 'kill -KILL $(jobs -p) 2>/dev/null || true; has_no_password' EXIT

has_no_password() { ! grep -rs "$PASSWORD" run || exit 97; }
new_run() { has_no_password; rm -rf run; }

drill() { new_run; "${CHAOS[@]}" "$URL" "$@"; }

# Starts a drill by hand as $!, and waits until its load runs.
begin() {
    local before
    before=$(./left)
    new_run
    rm -f progress
    "${CHAOS[@]}" "$URL" --duration 40s --rate 100 "$@" 2> >(tee progress >&2) &
    # `left` takes a connection, which must be free while the drill counts them.
    until grep -qs 'cluster is up' progress; do kill -0 $!; sleep 0.2; done
    until [ "$(./left)" -gt $((before + 100)) ]; do kill -0 $!; sleep 0.2; done
}

# The drill has left at most so many keys, once the replicas have caught up.
leaves() {
    for _ in $(seq 50); do [ "$(./left)" -gt "$1" ] || return 0; sleep 0.2; done
    echo "the drill has left $(./left) keys"
    exit 96
}

# A drill ends by itself, one is interrupted, and one is killed.
every_ending() {
    drill --duration 3s "$@"; leaves 0
    begin "$@"; kill -INT $!; wait $!; leaves 0
    begin "$@"; kill -KILL $!; wait $! || true
    # Its record does not take the planned duration for the real one.
    grep -q '^  "duration": 0,' run/manifest.json
    new_run
}

# `refused REASON ARGUMENT…`: the drill gives this reason, and ends before its fault.
refused() {
    local code=0
    drill "${@:2}" -- touch injected >refusal 2>&1 || code=$?
    cat refusal
    [[ $code = [25] && ! -e injected ]]
    grep -qiE "$1" refusal
}
