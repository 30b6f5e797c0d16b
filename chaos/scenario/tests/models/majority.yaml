# A leader acknowledges what a majority has.
name: majority
nodes: [3, 5]
ports: [api]
lists: { peers: { of: others, each: '{api.advertised}', join: ',' } }
node: { command: [model, '{api.port}', '{data}', '{peers}', '{with.loses}', '{with.reads}', '{with.level}', '{with.leases}'] }
client: { command: [model-client], operations: [read, write, delete, cas, create, txn, status] }
trust_errors: true
locks: { tokens: true, renewals: true }
settings: { loses: never, reads: strong, level: strong, leases: monotonic }
guarantees:
  - { when: { loses: kill-of-any }, allows: [lost-writes], after: kill, source: 'https://example.org' }
  - { when: { loses: kill-of-all }, allows: [lost-writes], after: kill, of: all, source: 'https://example.org' }
  - { when: { loses: power-loss-of-majority }, allows: [lost-writes], after: power-loss, of: majority, source: 'https://example.org' }
  - { when: { reads: weak }, allows: [stale-reads], source: 'https://example.org' }
  - { when: { leases: wall-clock }, allows: [early-expiry], after: clock-jump, source: 'https://example.org' }
isolation:
  - { when: { level: weak }, holds: serializable, source: 'https://example.org' }
  - { when: { level: strong }, holds: strict-serializable, source: 'https://example.org' }
