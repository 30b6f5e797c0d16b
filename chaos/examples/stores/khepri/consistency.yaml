# A node asks the leader that it knows for its last index, and waits until it has applied that. No quorum confirms that leader, so one that
# was deposed waits only for the last index of its own log, which its successor overwrites. Seen in Khepri 0.17.5; we know of no report.
#
# Khepri's documentation says that such a query returns "the most up-to-date piece of data the cluster agreed on", and we hold it to that.
# It also promises that the caller sees its own updates, which this does not test. With a write before each read, no read was stale.
name: khepri-consistency
about: Reads that favor consistency are stale at a leader that was cut off.

cluster: { target: khepri.yaml, with: { reads: consistency } }

workload:
  groups:
    - { at: each-node, mix: { get: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: each-node, mix: { put: 3, cas: 1 }, keys: hot, clients: 2, rate: 30/s }
    - { at: leader, mix: { put: 1 }, keys: fresh, clients: 4, rate: 20/s }

duration: 10s

faults:
  - partition: { shape: isolate, target: leader, at: 2s, for: 5s }
