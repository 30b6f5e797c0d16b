# Each node is at a site of its own, and one site is far from the others. The leader is lost, and then cut off.
name: three-sites
about: Three sites with round trips of 10, 60 and 70 ms between them. The loss of any one must not stop the others.

cluster: { nodes: 3 }

workload:
  mix: { put: 45, get: 45, cas: 10 }
  keys: 16
  fresh_keys: 50%
  clients: 32
  rate: 60/s

duration: 30s

background:
  - latency: { between: [n1, n2], delay: 5ms }
  - latency: { between: [n1, n3], delay: 30ms }
  - latency: { between: [n2, n3], delay: 35ms }

faults:
  - kill: { target: leader, at: 6s, for: 4s }
  - partition: { target: leader, at: 16s, for: 5s }

checks:
  recovers_within: 5s
