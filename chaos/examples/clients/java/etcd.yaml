# etcd through a client program in Java. Build that first, in this directory: javac *.java
name: etcd-java
install: apt install etcd-server && javac *.java
version: [etcd, --version]
ports: [client, peer]
lists: { cluster: { each: '{id}=http://{peer.advertised}' } }
node:
  command: [etcd, '--name={id}', '--data-dir={data}', '--initial-cluster={cluster}', --pre-vote, '--listen-peer-urls=http://{peer}',
    '--initial-advertise-peer-urls=http://{peer.advertised}', '--listen-client-urls=http://{client}', '--advertise-client-urls=http://{client}']
client:
  command: [java, -cp, '{here}', Client]
  operations: [read, write, cas, create, delete, status]
