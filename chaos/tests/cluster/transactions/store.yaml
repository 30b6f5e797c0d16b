name: lists
nodes: 1
ports: [api]
settings: { bug: none }
node:
  command: [python3, '{here}/lists.py', '{api.port}', '{with.bug}']
  network: host
client: { command: [python3, '{here}/lists_client.py'], operations: [read, write, txn] }
guarantees:
  - { allows: [lost-writes], after: restart, source: lists.py }
