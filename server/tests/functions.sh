# shellcheck shell=bash
# Functions for the transcripts.

# node FLAG…: runs `node1` in `data`, and ends it if it should start.
node() {
    timeout 60 server --node-id node1 --data-dir data "$@"
}
