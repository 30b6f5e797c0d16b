# MongoDB as a sharded cluster, which has three kinds of process: a config server, the replica set of one shard, and two routers.
name: mongodb-sharded
install: conda install -c conda-forge mongodb; pip install pymongo
version: [mongos, --version]
# The read preference of the clients.
settings: { read: primary }
ports: [router, db]
lists:
  config: { each: '{db}', kind: config }
  shard: { each: '{db}', kind: shard }
  routers: { each: '{router}', kind: router }
kinds:
  config:
    nodes: 1
    stores_keys: false
    ports: [db]
    command: [mongod, --configsvr, --replSet, config, --bind_ip, '{host}', --port, '{db.port}', --dbpath, '{data}', --nounixsocket,
      --wiredTigerCacheSizeGB, '0.25']
    # A router starts only once its config server leads.
    after_start: [python3, -B, '{here}/admin.py', initiate, config, '{config}']
  shard:
    nodes: 3
    ports: [db]
    command: [mongod, --shardsvr, --replSet, shard, --bind_ip, '{host}', --port, '{db.port}', --dbpath, '{data}', --nounixsocket,
      --wiredTigerCacheSizeGB, '0.25']
  router:
    nodes: 2
    needed: 1
    stores_keys: false
    ports: [router]
    command: [mongos, --configdb, 'config/{config}', --bind_ip, '{host}', --port, '{router.port}', --nounixsocket]
setup:
  command: [python3, -B, '{here}/admin.py', add-shard, shard, '{shard}', '{routers}']
client:
  command: [python3, -B, '{here}/client.py']
  operations: [read, write, cas, delete]
guarantees:
  - when: { read: secondary }
    allows: [stale-reads]
    says: all read preference modes except primary may return stale data
    source: https://www.mongodb.com/docs/manual/core/read-preference/

refuse:
  - faults: [backup-restore]
    reason: Its protocol assumes that no node forgets what it has confirmed, so one node may not be restored from an old backup.
