# One node, which writes to its disk now and then.
name: buffer
nodes: 1
ports: [api]
node: { command: [model, '{api.port}', '{data}', '{with.loses}'] }
client: { command: [model-client], operations: [read, write, delete, cas, create, txn] }
trust_errors: true
locks: { tokens: true, renewals: true }
settings: { loses: never }
guarantees:
  - { when: { loses: restart-of-any }, allows: [lost-writes], after: restart, source: 'https://example.org' }
  - { when: { loses: kill-of-any }, allows: [lost-writes], after: kill, source: 'https://example.org' }
  - { when: { loses: power-loss-of-any }, allows: [lost-writes], after: power-loss, source: 'https://example.org' }
