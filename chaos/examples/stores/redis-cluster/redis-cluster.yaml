# Redis Cluster 7: three or four shards, each with a primary and an asynchronous replica.
name: redis-cluster
install: apt install redis-server
version: [redis-server, --version]
nodes: [6, 8]
shards: { tolerated_failures: 1 }
addresses: per-node
ports: [api, bus]
settings: { appendfsync: always, wait: '' }
lists: { all: { arguments: ['{api}'] } }
node:
  files:
    redis.conf: |
      bind {host}
      bind-source-addr {host}
      protected-mode no
      port {api.port}
      dir {data}
      appendonly yes
      appendfsync {with.appendfsync}
      repl-diskless-sync-delay 0
      cluster-enabled yes
      cluster-port {bus.port}
      cluster-node-timeout 2000
      cluster-require-full-coverage no
      cluster-replica-validity-factor 0
  command: [redis-server, '{folder}/redis.conf']
setup: [redis-cli, --cluster, create, '{all}', --cluster-replicas, '1', --cluster-yes]
client: { builtin: redis, with: { wait: '{with.wait}' } }
# A former primary has to become a replica before its shard can lose a node again.
episodes: { settle_time: 3s }
guarantees:
  - allows: [lost-writes, stale-reads]
    says: replication is asynchronous, and a primary that is cut off goes on serving until the node timeout
    source: https://redis.io/docs/latest/operate/oss_and_stack/reference/cluster-spec/#write-safety

refuse:
  - faults: [bit-flip]
    reason: Its append-only file has no checksums, so it cannot notice a damaged value.
  - faults: [backup-restore]
    reason: Its nodes report no index, so nothing shows what a restore has taken.
