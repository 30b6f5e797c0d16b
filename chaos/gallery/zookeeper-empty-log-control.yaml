# The same as `zookeeper-empty-log`, one moment earlier.
name: zookeeper-empty-log-control
about: A follower is killed just before it creates a log file.

# Without `sync`, a read may be stale as well.
cluster: { target: zookeeper, with: { snapCount: 200, preAllocSize: 1024, sync: quorum } }

workload: { mix: { put: 9, get: 1 }, fresh_keys: 50%, rate: 150/s }

duration: 40s

episodes:
  - name: new-log
    steps:
      - kill: { target: follower, on: { before: create, files: '*/log.*' }, within: 20s, for: 1s }

checks:
  recovers_within: 10s
