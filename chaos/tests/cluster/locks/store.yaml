name: locker
ports: [api]
settings: { bug: none }
node:
  command: [python3, '{here}/locker.py', '{api.port}', '{with.bug}']
  network: host
client: { command: [python3, '{here}/locker_client.py'] }
locks: { tokens: true, renewals: true, grace: 200ms }
guarantees:
  - { allows: [lost-writes], after: restart, source: locker.py }
