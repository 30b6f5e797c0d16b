# A server that ends between the creation of a log file and the write of its header cannot read that file, and never starts again:
# https://issues.apache.org/jira/browse/ZOOKEEPER-2332. Version 3.9.3 has the fix.
name: zookeeper-empty-log
about: A follower is killed just after it has created a log file.

# Without `sync`, a read may be stale as well.
cluster: { target: zookeeper, with: { snapCount: 200, preAllocSize: 1024, sync: quorum } }

workload: { mix: { put: 9, get: 1 }, fresh_keys: 50%, rate: 150/s }

duration: 40s

episodes:
  - name: new-log
    steps:
      - kill: { target: follower, on: { after: create, files: '*/log.*' }, within: 20s, for: 1s }

checks:
  recovers_within: 10s
