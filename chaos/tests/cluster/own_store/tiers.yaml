name: tiers
version: [echo, 'tiers {with.release}']
settings: { release: 1.0.0, format: old }
ports: [api, peer]
kinds:
  data:
    nodes: 1
    ports: [peer]
    command: [python3, '{here}/tiers.py', data, '{peer.port}', '{data}', '{with.format}', '{with.release}']
  gateway:
    nodes: 2
    needed: 1
    stores_keys: false
    ports: [api]
    command: [python3, '{here}/tiers.py', gateway, '{api.port}', '{first.peer}']
client:
  http:
    write: { request: 'PUT /{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
