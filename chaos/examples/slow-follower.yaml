# For `chaos bench --scenario`, on a store with a leader. The cost is the p99 in the row of the fault, since a slow answer is no outage.
name: slow-follower
about: A follower is slow and not dead. Its links to the other nodes have 100 ms of latency in each direction.

# The load of the benchmark's own faults. Every write has a key of its own, so that the final reads find each one that is lost.
workload: { mix: { put: 1, get: 1 }, fresh_keys: 100%, clients: 256, rate: 200/s, value_size: 256, watches: 0, scans: 0, sessions: 0 }

duration: 16s

faults:
  - latency: { target: follower, links: peers, delay: 100ms, at: 3s, for: 10s }

# The cost is what is measured, so no deadline judges it.
checks: { recovers_within: false, converges: 60s }
