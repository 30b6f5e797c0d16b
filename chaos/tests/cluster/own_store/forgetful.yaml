name: forgetful
ports: [api]
settings: { loses: 0, python: python3 }
node:
  command: ['{with.python}', '{here}/forgetful.py', '{api.port}', '{with.loses}', '{data}']
client:
  http:
    write: { request: 'PUT /kv/{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /kv/{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
