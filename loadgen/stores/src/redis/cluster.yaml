# A running cluster whose primaries each have a part of the keys.
name: redis-cluster
ports: [server]
shards: { tolerated_failures: 1 }
settings: { wait: '', ask-sentinels: 'no' }
node: { command: ['false', '{server}'] }
client: { builtin: redis, with: { wait: '{with.wait}', ask-sentinels: '{with.ask-sentinels}' } }
locks: { renewals: true }
assume: [correct-adapter]
guarantees:
  - allows: [lost-writes, stale-reads]
    says: replication is asynchronous, and a primary that is cut off goes on serving until the node timeout
    source: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#write-safety
