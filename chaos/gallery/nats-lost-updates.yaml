# NATS 2.9.10 checks the expected revision only before it proposes a write, so concurrent swaps from one revision all succeed:
# https://github.com/nats-io/nats-server/issues/4320
#
# It was fixed in July 2023, after 2.9.20: https://github.com/nats-io/nats-server/pull/4319. Debian 12 ships 2.9.10, so there any scenario
# with concurrent swaps may end as a violation.
name: nats-lost-updates
about: Clients swap the values of the same keys at the same time. Nothing fails.

cluster: { target: nats }

workload:
  mix: { put: 5, get: 25, cas: 70 }
  keys: 2
  clients: 16
  rate: 1000/s

duration: 8s
