# The key-value store of NATS JetStream.
name: nats
install: apt-get install nats-server
version: [nats-server, --version]
ports: [client, route]
peer_ports: [route]

settings: { replicas: '' }
options:
  jetstream: { each: '  {name}: {value}' }
reserved: [store_dir, storedir, store, enabled, enable, port, host, listen]

lists:
  routes: { of: others, each: '"nats://{route.advertised}"', join: ', ' }

choices:
  # A single node with a cluster would wait for others.
  cluster:
    if: '{routes}'
    then: ['cluster {', '  name: {token}', '  listen: "{route}"', '  no_advertise: true', '  routes: [{routes}]', '}']

node:
  files:
    # The observer expects the status page at the port for clients, on the next address of this machine.
    nats.conf: |
      server_name: {id}
      listen: "{client}"
      jetstream {
        store_dir: "{data.json}"
      {jetstream}
      }
      {cluster}
      http: "127.0.0.2:{client.port}"
  command: [nats-server, --config, '{folder}/nats.conf', '--cluster_advertise={route.advertised}']
  single_process: true
  # Version 2.9 ends with it.
  stop_code: 1
  # A server that runs out of space disables JetStream.
  on_disk_error: needs-restart
  directory: .
  starts_within: 20s
  network: host
  advertises_on_hosts: true

episodes:
  # With `sync_interval: always`, a node syncs each write by itself.
  survives_slow_disks: false
  # No setting shortens its election timeout of 4 to 9 s.
  clock_rate: 6

loadgen: { starts_within: 30s }

client: { builtin: nats, with: { replicas: '{with.replicas}' } }
observer: nats
# These make the verdict stricter. In a copy, keep only those that hold for your store.
assume: [correct-adapter, comparable-indexes, term-per-leader, local-reads, exact-samples, suitable-scenarios, short-timeouts,
  own-heartbeats]
guarantees_of: nats

# No `transfer`: a run would also ask the servers without a replica of the bucket to lead, which they cannot.
# No `snapshot`: that of a stream is a backup for the client, and no request makes a server write one of its own.
# No `remove`: no request adds a server, and a removed one cannot rejoin under its name for five minutes.

chores:
  account: { tcp: { send: "CONNECT {}\r\nSUB chore 1\r\nPUB $JS.API.INFO chore 0\r\n\r\n", expect: '"storage":' } }
  streams: { tcp: { send: "CONNECT {}\r\nSUB chore 1\r\nPUB $JS.API.STREAM.LIST chore 0\r\n\r\n", expect: '"streams":' } }
  subjects: { tcp: { send: "CONNECT {}\r\nSUB chore 1\r\nPUB $JS.API.STREAM.INFO.KV_whitewater chore 46\r\n{\"subjects_filter\":\">\",\"deleted_details\":true}\r\n", expect: '"state":' } }

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
