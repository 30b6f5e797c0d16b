# etcd through gRPC. It has no reflection, so its types come from a .proto file.
name: etcd-grpc
install: apt install etcd-server
settings: { serializable: 'false' }
ports: [client, peer]
lists: { cluster: { each: '{id}=http://{peer.advertised}' } }
node:
  command: [etcd, '--name={id}', '--data-dir={data}', '--initial-cluster={cluster}', --pre-vote, '--listen-peer-urls=http://{peer}',
    '--initial-advertise-peer-urls=http://{peer.advertised}', '--listen-client-urls=http://{client}', '--advertise-client-urls=http://{client}']
client:
  grpc:
    proto: [etcd.proto]
    write: { request: etcdserverpb.KV/Put, json: { key: '{key}', value: '{value}' }, answers: [{ status: OK, is: ok }] }
    read:
      request: etcdserverpb.KV/Range
      json: { key: '{key}', serializable: '{with.serializable}' }
      answers: [{ value: { json: /count }, equals: 0, is: absent }, { status: OK, value: { json: /kvs/0/value }, is: ok }]
    cas:
      request: etcdserverpb.KV/Txn
      json: { compare: [{ key: '{key}', target: VALUE, value: '{expected}' }], success: [{ request_put: { key: '{key}', value: '{value}' } }] }
      answers: [{ value: { json: /succeeded }, equals: 'true', is: ok }, { status: OK, is: mismatch }]
    delete: { request: etcdserverpb.KV/DeleteRange, json: { key: '{key}' }, answers: [{ status: OK, is: ok }] }
    status: # A node leads if it names itself. The first call learns who it is.
      request: etcdserverpb.Maintenance/Status
      answers: [{ status: OK, is: next, keep: { self: { json: /header/member_id } } }]
      next:
        request: etcdserverpb.Maintenance/Status
        answers: [{ value: { json: /leader }, equals: '{kept.self}', is: leader }, { status: OK, is: follower }]
    answers: [{ status: [UNAVAILABLE, UNKNOWN], is: unknown }] # "request timed out" may be applied later
guarantees: [{ when: { serializable: 'true' }, allows: [stale-reads], source: 'https://etcd.io/docs/v3.5/learning/api_guarantees/' }]
