name: etcd-go-pause
about: etcd stays linearizable while its leader is paused.

cluster: { nodes: 3, target: etcd.yaml }

workload:
  mix: { put: 30, get: 55, cas: 10, delete: 5 }
  keys: 20
  rate: 50/s
  timeout: 1s

duration: 12s

faults:
  - pause: { target: leader, at: 3s, for: 4s }
