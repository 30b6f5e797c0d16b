format: 1
name: files
settings: { kind: shards, token: '' }
ports: [api]
# It is only ever opened in network namespaces.
fixed_ports: { api: 4000 }
lists: { hosts: { each: '{host}' } }
node:
  commands:
    - &node [python3, '{here}/files.py', '{with.kind}', '{host}', '{api.port}', '{data}', '{hosts}']
    - [sh, -c, 'echo side process; exec sleep 600']
  join: *node
  after_start: [bash, -c, 'exec 3<>/dev/tcp/{host}/4000; printf "GET /unlock/{with.token} HTTP/1.0\r\n\r\n" >&3; grep 200 <&3']
setup: { http: [{ request: GET /init/all }], keep: { token: { match: 'is (.*)' } } }
client:
  http:
    headers: { Token: '{with.token}' }
    write: { request: 'PUT /put/{key}', body: '{value}', answers: [{ status: 200, is: ok }] }
    read: { request: 'GET /get/{key}', answers: [{ status: 200, is: ok }, { status: 404, is: absent }] }
    answers: [{ status: 421, is: fail }]
