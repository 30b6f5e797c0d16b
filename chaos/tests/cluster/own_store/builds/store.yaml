# Each directory beside this file is a build of `node-of-build`.
name: builds
nodes: 1
ports: [api]
node:
  command: [node-of-build, '{api.port}', '{data}']
client:
  http:
    write: { request: 'PUT /kv/{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /kv/{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
