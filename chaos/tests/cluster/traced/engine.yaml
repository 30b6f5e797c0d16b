name: engine
nodes: 1
settings: { engine: sqlite-wal, sync: always }
ports: [api]
node:
  command: [python3, -B, '{here}/engine.py', '{with.engine}', '{with.sync}', '{api.port}', '{data}']
  network: host
client:
  http:
    write: { request: 'PUT /{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
