# Each node coordinates its own requests, and has no role.
name: quorums
nodes: [3, 5]
ports: [api]
lists: { peers: { of: others, each: '{api.advertised}', join: ',' } }
node: { command: [model, '{api.port}', '{data}', '{peers}', '{with.failover}', '{with.reads}'] }
client: { command: [model-client], operations: [read, write, delete, cas, create, txn] }
trust_errors: true
locks: { tokens: true, renewals: true }
settings: { failover: safe, reads: strong }
episodes: { survives_total_outages: false }
guarantees:
  - { allows: [partial-writes], source: 'https://example.org' }
  - { when: { failover: lossy }, allows: [lost-writes], after: failover, source: 'https://example.org' }
  - { when: { reads: weak }, allows: [stale-reads], source: 'https://example.org' }
isolation:
  - { holds: strict-serializable, source: 'https://example.org' }
