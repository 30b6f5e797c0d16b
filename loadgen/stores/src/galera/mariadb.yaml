# A running primary with any number of replicas, without Galera.
name: mariadb
ports: [sql]
settings: { wsrep_sync_wait: '', cas: '', isolation: '' }
node: { command: ['false', '{sql}'] }
client: { builtin: galera, with: { wsrep_sync_wait: '{with.wsrep_sync_wait}', cas: '{with.cas}', isolation: '{with.isolation}' } }
assume: [correct-adapter, local-reads, suitable-scenarios, short-timeouts]
guarantees_of: galera
