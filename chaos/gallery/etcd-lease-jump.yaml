# The leader looks for expired leases by its wall clock, so they outlast their TTL by the jump: etcd issue 12291.
# It was mended upstream in 2020: https://github.com/etcd-io/etcd/pull/12292.
name: etcd-lease-jump
about: The leader's clock jumps back while leases run.

cluster: { target: etcd }

workload:
  rate: 100/s
  # Every lock is held at almost any time.
  locks: { ttl: 4s, abandon: 100% }

duration: 24s

faults:
  - clock: { target: leader, jump: -10s, at: 6s, for: 12s }
