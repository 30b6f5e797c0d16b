# The two nodes that stay lose their primary component for good: see "Findings" in the manual of `chaos`.
name: galera-slow-leave
about: A node is shut down while all links are slow, and is cut off while it leaves.

cluster: { target: galera, with: { wsrep_sync_wait: 1 } }

workload: { rate: 50/s, timeout: 10s }

duration: 2m
failover_time: 7s

episodes:
  - name: slow-leave
    steps:
      - latency: { id: slow, target: all, delay: 1250ms, jitter: 340ms, for: 30s }
      - stop: { id: stop, target: n3, with: slow, offset: 2s, for: 30s }
      - partition: { target: n3, with: stop, offset: 1300ms, for: 3300ms }

checks: { recovers_within: 40s }
