# Each of three shards has a leader of its own.
name: shards
nodes: [3, 5]
ports: [api]
lists: { peers: { of: others, each: '{api.advertised}', join: ',' } }
node: { command: [model, '{api.port}', '{data}', '{peers}', '{with.failover}'] }
client: { command: [model-client], operations: [read, write, delete, cas, create, txn, status] }
trust_errors: true
locks: { tokens: true, renewals: true }
shards: { tolerated_failures: 1 }
settings: { failover: safe }
guarantees:
  - { when: { failover: lossy }, allows: [lost-writes], after: failover, source: 'https://example.org' }
