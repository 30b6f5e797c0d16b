# The two nodes that stay lose their primary component for good. That breaks no safety guarantee, but an operator has to bootstrap the
# cluster. Seen in MariaDB 10.11.19 with Galera 26.4.23 and the default timeouts.
#
# n1 and n2 do not agree on the next view in time, and each goes on alone. They meet again within 15 seconds, but as a non-primary
# component. The restarted n3 finds no primary component to join, and exits. A node that stays logs `install timer expired` and `failed to
# commit for install message`, and the restarted one `failed to reach primary view`.
#
# The links are very slow: a round trip takes 2.5 s, and `gmcast.peer_timeout` is 3 s. Longer timeouts may prevent it.
# https://github.com/mariadb-corporation/galera/issues/249 also reports a lost primary component during a change of the membership, perhaps
# with another cause.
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
