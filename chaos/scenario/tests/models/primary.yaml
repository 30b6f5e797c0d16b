# A primary acknowledges a write before its replicas have it.
name: primary
nodes: [3, 5]
ports: [api]
lists: { peers: { of: others, each: '{api.advertised}', join: ',' } }
node: { command: [model, '{api.port}', '{data}', '{peers}', '{with.loses}'] }
client: { command: [model-client], operations: [read, write, delete, cas, create, txn, status] }
trust_errors: true
locks: { tokens: true, renewals: true }
settings: { loses: never }
guarantees:
  - { allows: [lost-writes], after: failover, source: 'https://example.org' }
  - { when: { loses: kill-of-leader }, allows: [lost-writes], after: kill, of: leader, source: 'https://example.org' }
