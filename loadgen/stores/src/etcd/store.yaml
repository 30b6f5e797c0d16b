# etcd 3.4 or later.
name: etcd
install: apt-get install etcd-server
version: [etcd, --version]
ports: [client, peer]
peer_ports: [peer]

# `all` turns on the checks that etcd 3.5 and later make of themselves.
settings: { verify: '' }
options:
  flags:
    arguments: ['--{name}={value}']
    switches: ['true', 'false']
    texts: [proxy, initial-cluster-token]
# With `config-file`, it would ignore all flags.
reserved: [name, data-dir, listen-client-urls, listen-peer-urls, initial-advertise-peer-urls, initial-cluster, config-file]

lists:
  # These addresses are part of the log, and the id of the cluster is derived from them: all members need the same ones.
  members: { each: '{id}=http://{peer.advertised}' }

node:
  command: [etcd, --name, '{id}', --data-dir, '{data}',
    --listen-client-urls, 'http://{client}', --advertise-client-urls, 'http://{client}',
    --listen-peer-urls, 'http://{peer}', --initial-advertise-peer-urls, 'http://{peer.advertised}',
    --initial-cluster, '{members}', --initial-cluster-state, new, --initial-cluster-token, '{token}',
    --logger, zap, --log-outputs, stderr, --log-level, warn, '{flags}']
  # Each flag has a variable. The exception only permits running on unsupported processors.
  withhold: ['ETCD_*', '!ETCD_UNSUPPORTED_ARCH']
  env: { ETCD_VERIFY: '{with.verify}' }
  single_process: true
  directory: .
  starts_within: 20s
  network: host
  advertises_on_hosts: true

loadgen:
  starts_within: 30s
  durability: "etcd's defaults: every write is synced on a majority before it is acknowledged"

client: { builtin: etcd }
locks: { tokens: true, renewals: true }
observer: etcd
# These make the verdict stricter. In a copy, keep only those that hold for your store.
assume: [correct-adapter, comparable-indexes, term-per-leader, local-reads, exact-samples, suitable-scenarios, short-timeouts,
  own-heartbeats]

# Through the gateway for HTTP. No request makes etcd take a snapshot of its log: `snapshot-count` decides that.
operators:
  members: { http: { request: POST /v3/cluster/member/list, body: '{}' } }
  member: '"ID":\s*"(\d+)"[^}]*"http://{target.peer.advertised}"'
  transfer: { http: { request: POST /v3/maintenance/transfer-leadership, json: { targetID: '{target.member}' } } }
  remove: { http: { request: POST /v3/cluster/member/remove, json: { ID: '{target.member}' } } }
  add: { http: { request: POST /v3/cluster/member/add, json: { peerURLs: ['http://{target.peer.advertised}'] } } }
  rejoin: [etcd, --name, '{id}', --data-dir, '{data}',
    --listen-client-urls, 'http://{client}', --advertise-client-urls, 'http://{client}',
    --listen-peer-urls, 'http://{peer}', --initial-advertise-peer-urls, 'http://{peer.advertised}',
    --initial-cluster, '{members}', --initial-cluster-state, existing,
    --logger, zap, --log-outputs, stderr, --log-level, warn, '{flags}']

chores:
  compact:
    http:
      request: POST /v3/maintenance/status
      body: '{}'
      answers: [{ status: 200, is: next, keep: { revision: { json: /header/revision } } }]
      next: { request: POST /v3/kv/compaction, json: { revision: '{kept.revision}' } }
  defragment: { http: { request: POST /v3/maintenance/defragment, body: '{}' } }
  backup: { http: { request: POST /v3/maintenance/snapshot, body: '{}' } }
  hash: { http: { request: POST /v3/maintenance/hash, body: '{}' } }
  alarms: { http: { request: POST /v3/maintenance/alarm, body: '{}' } }
  leases: { http: { request: POST /v3/lease/leases, body: '{}' } }
  health: { http: { request: GET /health } }
  metrics: { http: { request: GET /metrics } }

holds:
  says: operations are strictly serializable, and durable once they have completed
  source: https://etcd.io/docs/v3.5/learning/api_guarantees/
isolation:
  - { holds: strict-serializable, source: 'https://etcd.io/docs/v3.5/learning/api_guarantees/' }
guarantees:
  - when: { unsafe-no-fsync: 'true' }
    allows: [lost-writes]
    after: power-loss
    of: majority
    says: '`unsafe-no-fsync` turns syncing off, and causes data loss'
    source: https://etcd.io/docs/v3.5/op-guide/configuration/
  # Not after a jump: leases are meant to follow the monotonic clock (https://github.com/etcd-io/etcd/pull/12292).
  - allows: [early-expiry, late-expiry]
    after: clock-drift
    says: server and client each measure the TTL of a lease with their own clock
    source: https://etcd.io/docs/v3.5/learning/why/

episodes:
  nodes: [1, 2, 3, 4, 5, 7]
  # A request may have 1.5 MiB.
  value_size_max: 750000
  key_size_max: 4096
  settings:
    timeouts:
      - { heartbeat-interval: 30, election-timeout: 300 }
      - { heartbeat-interval: 50, election-timeout: 500 }
      # More often, because some paths begin only after a fixed time, such as the retry of a ReadIndex request after 500 ms.
      - {}
      - {}
    snapshots: [{ snapshot-count: 50 }, { snapshot-count: 1000 }, {}]
    batches: [{ backend-batch-interval: 10ms }, {}, {}]
    checks: [{ verify: all }]
    elections: [{ pre-vote: true }, { pre-vote: false }]

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
