# The reference store, as any store with gRPC is described. Its types come from a node, by reflection.
name: raft-grpc
install: put the directory with `server` on PATH
ports: [api]
lists: { peers: { each: '{id}={api.advertised}', of: others } }
node: { command: [server, '--node-id={id}', '--port={api.port}', '--data-dir={data}', '--peers={peers}'] }
client:
  grpc:
    write: { request: raft.KeyValueService/Put, json: { key: '{key}', value: '{value}' }, answers: [{ status: OK, is: ok }] }
    read:
      request: raft.KeyValueService/Get
      json: { key: '{key}' }
      answers: [{ value: { json: /found }, equals: 'false', is: absent }, { status: OK, value: { json: /value }, is: ok }]
    cas:
      request: raft.KeyValueService/CompareAndSwap
      json: { key: '{key}', expected: '{expected}', value: '{value}' }
      answers: &swapped [{ value: { json: /swapped }, equals: 'true', is: ok }, { status: OK, is: mismatch }]
    create: { request: raft.KeyValueService/CompareAndSwap, json: { key: '{key}', value: '{value}' }, answers: *swapped }
    delete: { request: raft.KeyValueService/Delete, json: { key: '{key}' }, answers: [{ status: OK, is: ok }] }
    status:
      request: raft.KeyValueService/GetClusterStatus
      answers:
        - { value: { json: /role }, equals: LEADER, is: leader, term: { json: /header/term } }
        - { status: OK, is: follower, term: { json: /header/term } }
    answers:
      - { value: { header: raft-outcome }, equals: not-executed, is: fail, leader: { header: raft-leader-id } }
      - { value: { header: raft-outcome }, equals: unknown, is: unknown }
