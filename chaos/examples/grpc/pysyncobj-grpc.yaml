# PySyncObj 0.3.17, a Raft library, behind a gRPC service of one's own. Its README says nothing about reads, so they must be linearizable.
name: pysyncobj-grpc
install: pip install pysyncobj grpcio grpcio-tools
version: [python3, -c, 'import grpc, grpc_tools; from pysyncobj.version import VERSION; print(VERSION)']
settings: { reads: LOG } # LOCAL reads the dictionary of the node, which may be stale
ports: [api, raft]
lists: { others: { of: others, each: '{raft}' } }
node: { command: [python3, '{here}/dictionary.py', '{api}', '{raft}', '{others}', '{data}'] }
client:
  grpc:
    proto: [dictionary.proto]
    write: { request: dictionary.Dictionary/Put, json: { key: '{key}', value: '{value}' }, answers: [{ status: OK, is: ok }] }
    read:
      request: dictionary.Dictionary/Get
      json: { key: '{key}', source: '{with.reads}' }
      answers: [{ value: { json: /exists }, equals: 'false', is: absent }, { status: OK, value: { json: /value }, is: ok }]
    cas:
      request: dictionary.Dictionary/Swap
      json: { key: '{key}', expected: '{expected}', value: '{value}' }
      answers: &swapped [{ value: { json: /swapped }, equals: 'true', is: ok }, { status: OK, is: mismatch }]
    create: { request: dictionary.Dictionary/Swap, json: { key: '{key}', value: '{value}' }, answers: *swapped }
    delete: { request: dictionary.Dictionary/Delete, json: { key: '{key}' }, answers: [{ status: OK, is: ok }] }
    status:
      request: dictionary.Dictionary/Status
      answers:
        - { value: { json: /role }, equals: LEADER, is: leader, term: { json: /term } }
        - { status: OK, is: follower, term: { json: /term } }
    answers:
      - { status: FAILED_PRECONDITION, is: fail, leader: { header: leader } } # refused before the log
      - { status: UNAVAILABLE, is: unknown } # a leader that was deposed may have replicated the command
guarantees:
  - allows: [lost-writes]
    after: power-loss
    says: the journal saves each record as soon as it is received; nothing promises a sync
    source: https://github.com/bakwc/PySyncObj/blob/master/pysyncobj/config.py

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
  - faults: [io-error, slow-disk]
    reason: These faults hit syncs, and the store makes none.
  - faults: [torn-writes]
    reason: It makes no promise about a power loss, and a node does not start on a torn journal.
  - faults: [misdirected-write]
    reason: It makes no promise about damaged files. A node may start on them and fail later, when they cannot be restored.
