# shellcheck shell=bash
# Functions for the transcripts.

# runs DIR [SETTING=VALUE…]: writes DIR/0, DIR/1 and so on, each 0.2 % slower than the one before. `slower` is in percent. A number may be
# an expression of `n`, the number of the run. With a `target`, slower runs also have less throughput, and a server that takes longer.
runs() {
    local dir=$1 count=6 slower=100 p50=1000000 p99=5000000 mean='' failed=0 corrupt=0 cpu=1000000000 value_size=256 kind=poisson
    local verdict='"is": "valid"' target='' configuration='' missed='' late='' n factor ok latency reads thresholds
    local results=(pass fail) none='"failed": 0, "unknown": 0, "unsent": 0'
    for n in "${@:2}"; do local "${n?}"; done
    scaled() { if [[ $1 ]]; then echo $(($1 * factor / 100000)); else echo null; fi; }
    for ((n = 0; n < count; n++)); do
        mkdir -p "$dir/$n"
        factor=$((slower * (1000 + 2 * n))) ok=$((50000 - (failed)))
        if [[ $target ]]; then
            ok=$((ok * 100000 / factor))
            echo "{\"processes\": [{\"role\": \"server\", \"cpu_us_per_ok\": $((20 * factor))e-5}]}" >"$dir/$n/resources.json"
        fi
        latency="{\"count\": 50000, \"mean\": $(scaled "$mean"), \"p50\": $(scaled "$p50"), \"p99\": $(scaled "$p99"), \"p999\": $(scaled 9000000)}"
        reads=${missed:+"\"get\": {\"counts\": {\"ok\": 1000, $none}, \"errors\": {},
            \"outcomes\": {\"not_found\": {\"count\": $((missed)), \"latency\": {\"count\": 0}}}}"}
        thresholds=${late:+"{\"expression\": \"response:p99<5ms\", \"verdict\": \"${results[late]}\", \"measured\": 5.1e6, \"limit\": 5e6,
            \"unit\": \"nanoseconds\", \"reason\": \"\"}"}
        cat >"$dir/$n/load.json" <<END
{"kind": "$kind", "rate": 5000, "planned": 50000, "counts": {"ok": $ok, "failed": $((failed)), "unknown": 0, "unsent": 0},
 "operations": {$reads}, "total": {"counts": {"ok": 0, $none}, "errors": {}, "response": $latency, "service": $latency},
 "intervals": [], "phases": [{"name": "steady", "start": 0, "end": 10000000000}], "verdict": {$verdict}, "redirects": 0, "retries": 0,
 "client_cpu": $((cpu)), "integrity_errors": $((corrupt)), "thresholds": [$thresholds]}
END
        cat >"$dir/$n/manifest.json" <<END
{"schema": 1, "kind": "load", "name": "$dir$n", "about": "", "started_at": "2026-01-01T00:00:00Z", "duration": 10000000000, "seed": 7,
 "command": [], "tool_version": "0.1.0", "machine": {}, "nodes": [{"id": "n1", "endpoint": "a:1"}], "partial": false,
 "configuration": {${target:+\"target\": \"$target\", }${configuration:+$configuration, }
     "load": {"workload": {"keys": 1000, "value_size": $value_size}}}}
END
    done
}

# options_of RUN: the recorded command of a run, after the program.
options_of() {
    fields 'command.[1-9][0-9]*' <"$1/manifest.json" | cut -d'"' -f2 | paste -sd' '
}
