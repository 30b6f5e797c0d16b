# etcd through a client program in Go. Build that first, in this directory: go build
name: etcd-go
install: apt install etcd-server && go build
version: [etcd, --version]
ports: [client, peer]
lists: { cluster: { each: '{id}=http://{peer.advertised}' } }
node:
  command: [etcd, '--name={id}', '--data-dir={data}', '--initial-cluster={cluster}', --pre-vote, '--listen-peer-urls=http://{peer}',
    '--initial-advertise-peer-urls=http://{peer.advertised}', '--listen-client-urls=http://{client}', '--advertise-client-urls=http://{client}']
client:
  command: ['{here}/client']
  operations: [read, write, cas, create, delete, status]
