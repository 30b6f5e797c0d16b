# A Patroni that starts exits if it has learnt the members of etcd, and then reaches none of them in time to get a lease. When that moment
# is depends on the machine, so the episodes try several. The node stays down unless a supervisor restarts it; the others serve, and no
# write is lost. Seen in Patroni 3.0.2 and 4.1.6.
#
# `create_lease` in `patroni/dcs/etcd3.py` retries after an `Etcd3Error`. `refresh_lease` turns only `Etcd3ClientError` and
# `RetryFailedError` into that, so an `EtcdConnectionFailed` ends the process. The log ends with a traceback through `create_lease`, and
# with `No more machines in the cluster`. We know of no report; https://github.com/patroni/patroni/issues/1805 is about another failed
# start.
name: postgres-slow-start
about: The links of a standby become slow just after it has been restarted.

cluster: { target: postgres }

workload: { rate: 20/s, timeout: 10s }

duration: 150s
failover_time: 20s

episodes:
  - name: slow-early
    roles: { a: follower }
    steps:
      - stop: { id: down, target: a, for: 1s }
      - latency: { target: a, links: peers, delay: 5s, after: down, offset: 400ms, for: 15s }
  - name: slow-later
    roles: { a: follower }
    steps:
      - stop: { id: down, target: a, for: 1s }
      - latency: { target: a, links: peers, delay: 5s, after: down, offset: 800ms, for: 15s }
  - name: slow-late
    roles: { a: follower }
    steps:
      - stop: { id: down, target: a, for: 1s }
      - latency: { target: a, links: peers, delay: 5s, after: down, offset: 1500ms, for: 15s }

checks: { recovers_within: 30s, converges: 30s }
