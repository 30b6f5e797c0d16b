# The patterns of the generator: episodes as a scenario has them, with choices.
#
# A pattern is a situation in which replicated stores have failed. It names roles and multiples of T, and nothing of one store. A run leaves
# out the choices that its store, size or place does not offer. Add a pattern only if the rule `follow_up` in steps.yaml does not reach
# the situation.
#
#   kill|pause             one of the words; `-` leaves the field out
#   1T..3T                 a number in that range, log-uniform
#   one-of: [x, y]         one of the values; `~` leaves the item out
#   the role half          as many followers as a minority has nodes, so that a pattern for three nodes fits five and seven
#   the role leading-half  the leader, and so many followers that together they are a minority
#   the role d             a node of the minority that may be damaged
#
# These files are compiled in. A build with planted bugs takes files of the same names from the directory in WHITEWATER_GENERATOR instead,
# so that `chaos mutants` can score a variant without a build.

# A leader is deposed, and does not know it.

- name: cut
  weight: 2
  roles: { old: leader }
  steps:
    - partition: { target: old, mode: drop|drop|jam|refuse, for: 1.4T..2.5T, hold: true }

- name: frozen
  weight: 2
  roles: { old: leader }
  steps:
    - partition: { id: cut, target: old, mode: drop|drop|jam, for: 3T..3.5T }
    - pause: { target: old, with: cut, offset: -|0.01T..0.4T, for: 1.6T..2.5T }

- name: paused
  roles: { old: leader }
  steps:
    - pause: { target: old, on: -|acknowledgement, for: 1T..2.5T, hold: -|true }

# Requests that were repeated and answers from before a pause reach the old leader after it, ahead of all news of its successor. It hears
# nothing for about as long as it can without stepping down, and has no read of its own from before its successor's writes.
- name: late-answers
  weight: 6
  roles: { old: leader }
  steps:
    - partition: { id: unasked, shape: clients-only, mode: refuse, target: old, for: 1.8T }
    - latency: { target: old, delay: 0.06T, with: unasked, for: 0.6T }
    - partition: { id: deaf, shape: deaf, mode: jam, target: old, with: unasked, offset: 0.5T, for: 1.3T }
    - pause: { id: pause, target: old, with: deaf, offset: 0.55T..0.7T|0.55T..0.7T|0.7T..1.15T, for: 2.4T }
    - partition: { shape: clients-only, mode: refuse, target: old, with: pause, for: 2T }
    - partition: { shape: deaf, mode: jam, target: old, with: pause, for: 2.7T }
    - partition: { shape: one-way, mode: jam, target: old, with: pause, for: 3.1T }
    - latency: { target: old, delay: 2.4T, with: pause, offset: 2T, for: 2.5T }

# A voter restarts, and has forgotten that it has just heard from its leader, which does not notice. Nobody writes before, so that
# the node that has been cut off may win.
- name: restarted-voter
  weight: 2
  roles: { old: leader, a: half, b: half }
  steps:
    - partition: { id: quiet, shape: clients-only, mode: refuse, target: all, for: 2T }
    - partition: { between: [old, b], with: quiet, offset: 0.3T, for: 3.5T }
    - slow-close: { target: old, delay: 1T, with: quiet, offset: 1.5T, for: 2T }
    - partition: { target: old, after: quiet, for: 1.8T }
    - kill: { target: a, after: quiet, offset: -|0.01T..0.1T, for: 0.01T..0.05T }

- name: half-open
  roles: { old: leader, a: half }
  steps:
    - partition: { shape: deaf|deaf|one-way, mode: drop|jam, target: old|old|a, for: 2T..3T, hold: true }

- name: partial
  roles: { old: leader, a: half, b: half }
  steps:
    - one-of:
        - partition: { between: [old, a], mode: drop|refuse, for: 2T..4T, hold: true }
        - partition: { shape: bridge|chain|ring, mode: drop|refuse, for: 2T..4T, hold: true }
    - one-of: [~, kill|pause: { target: old|b, offset: 0.5T..2T, for: 1T..3T }]

# Messages of an earlier term arrive late.
- name: old-messages
  roles: { old: leader, a: half }
  steps:
    - one-of:
        - latency: { id: late, target: old, delay: 0.7T..2T, jitter: -|0.1T..0.5T, for: 2.5T..4T }
        - partition: { id: late, shape: one-way, mode: jam, target: old, for: 1.5T..3T }
    - one-of:
        - reset: { target: old|a, during: late, for: 0.05T..0.3T }
        - kill: { target: a|successor, during: late, on: election, for: 0.02T..0.5T }

# A leader fails with writes in flight.

- name: blink
  weight: 2
  roles: { old: leader }
  steps:
    - one-of:
        - latency: { id: slow, target: old, delay: 0.04T..0.2T, jitter: 0.03T, for: 0.5T }
        - disk: { id: slow, target: old, effect: slow, delay: 0.1T..0.4T, for: 0.5T }
    - kill|power-loss: { target: old, with: slow, offset: 0.3T..0.49T, for: 0.02T..0.3T }

- name: in-flight
  weight: 2
  roles: { old: leader }
  steps:
    - latency: { id: slow, target: all, delay: 0.04T..0.12T, jitter: 0.035T }
    - kill|stop|stop: { target: old, with: slow, offset: 0.3T, on: acknowledgement, for: 1T..2T, hold: true }

# Clients do not learn the outcome, and send their writes again.
- name: lost-answers
  roles: { old: leader }
  steps:
    - one-of:
        - latency: { id: lost, links: clients, target: old, delay: 0.2T..1T, for: 1.2T..2T }
        - limit-data: { id: lost, links: clients, target: all, bytes: 100..2000, for: 1T..2T }
    - kill|stop|power-loss: { target: old, during: lost, for: 0.1T..2T }

# Leaders follow each other quickly.

- name: successor-fails
  weight: 2
  roles: { old: leader }
  steps:
    - partition: { id: cut, target: old, mode: drop|drop|refuse, until: election, for: 4T }
    - kill|power-loss|pause: { target: successor, after: cut, for: 1.5T, hold: true }

# Each leader is gone before it has committed what it found in its log: figure 8 of the Raft paper.
- name: leader-storm
  weight: 2
  steps:
    - latency: { target: all, delay: 0.06T..0.14T, jitter: 0.04T }
    - partition: { id: first, target: leader, mode: refuse|drop, offset: 0.2T, for: 1.2T..2T }
    - partition: { id: second, target: leader, mode: refuse, after: first, within: 1T, for: 1.2T..2T }
    - partition: { id: third, target: leader, mode: refuse, after: second, within: 1T, for: 1.2T..2T }
    - partition: { target: leader, mode: refuse, after: third, within: 1T, for: 1.2T..2T }

- name: short-terms
  roles: { old: leader }
  steps:
    - latency: { target: all, delay: 0.04T..0.12T, jitter: 0.03T }
    - partition|kill: { id: first, target: old, offset: 0.2T, until: election, for: 3T }
    - partition|kill: { id: second, target: leader, after: first, within: 1T, until: election, for: 3T }
    - partition|kill: { target: leader, after: second, within: 1T, for: 1T..2T }

# Elections are disturbed.

- name: split-vote
  roles: { old: leader, a: half, b: half }
  steps:
    - partition: { id: apart, between: [a, b], mode: drop|jam|refuse, for: 1T..3T }
    - kill|partition|pause: { target: old, with: apart, for: 0.5T..3T }

# Votes take about as long as an election may, and those of some nodes longer.
- name: slow-election
  weight: 2
  roles: { old: leader, a: half, b: half }
  steps:
    - latency: { id: slow, target: a, delay: 0.4T..1.6T, jitter: 0.1T..0.35T, for: 8T }
    - latency: { between: [old, b], delay: 0.2T..0.7T, jitter: 0.05T..0.18T, with: slow, for: 8T }
    - kill: { target: old, with: slow, for: 0.05T..0.5T }

- name: torn-election
  roles: { old: leader, a: half, b: half }
  steps:
    - latency: { target: all, delay: 0.05T..0.25T, jitter: 0.04T }
    - limit-data: { id: torn, target: all|a|b, bytes: 60..600, for: 3T..5T }
    - kill: { target: old, with: torn, for: 0.02T..0.5T }

# A voter crashes before its vote is on disk, and then meets a node that has missed the election.
- name: forgotten-vote
  weight: 2
  roles: { old: leader, a: half, b: half }
  steps:
    - disk: { id: stall, target: a, effect: stall, for: 3.2T }
    - partition: { id: cut, target: b, with: stall, for: 3T }
    - kill: { target: old, with: stall, offset: 0.01T..0.2T, for: 0.02T..0.2T }
    - power-loss|kill: { target: a, after: cut, for: 0.02T..0.2T }
    - partition: { target: old, after: cut, for: 1.5T, hold: true }

# The same with the candidate. No client writes before, so that the node that misses the election has the whole log.
- name: forgotten-candidacy
  roles: { old: leader, a: half, b: half }
  steps:
    - partition: { id: quiet, shape: clients-only, mode: refuse, target: all, for: 0.8T }
    - partition: { id: cut, target: b, with: quiet, offset: 0.3T, for: 3T..3.5T }
    - one-of:
        - disk: { id: slow, target: a, effect: slow, delay: 0.8T..1.2T, with: quiet, offset: 0.5T, for: 2.2T }
        - disk: { id: slow, target: a, effect: stall, with: quiet, offset: 0.5T, for: 2.2T }
    - kill: { target: old, with: slow, for: 0.04T }
    - power-loss|kill: { id: crash, target: a, with: slow, offset: 1.5T..2.1T, for: 0.04T }
    - kill: { target: old, with: crash, for: 2T, hold: true }

# The winner is cut off before anybody has its entries, and its voter meets a node that has missed the election.
- name: missed-election
  weight: 2
  roles: { old: leader, b: half }
  steps:
    - partition: { id: quiet, shape: clients-only, mode: refuse, target: all, for: 0.8T }
    - partition: { id: cut, target: b, mode: refuse, with: quiet, offset: 0.4T, until: election, for: 5T }
    - latency: { target: all, delay: 0.12T..0.25T, with: cut, until: election, for: 5T }
    - kill: { target: old, with: cut, offset: 0.1T, for: 0.04T }
    - partition: { target: source, mode: refuse, with: cut, on: election, for: 2T, hold: true }

# A voter has all its entries in a snapshot when a node that lacks some asks for its vote.
- name: election-after-snapshot
  weight: 2
  roles: { old: leader, a: half, b: half }
  steps:
    - partition: { id: cut, target: b, for: 2T }
    - partition: { id: quiet, shape: clients-only, mode: refuse, target: all, with: cut, offset: 0.6T, for: 2.6T }
    - snapshot: { id: take, target: all, with: quiet, offset: 0.4T }
    - one-of: [~, kill|power-loss: { target: a, after: cut, for: 0.02T..0.3T }]
    - kill|partition: { target: old, after: cut, for: 1.5T, hold: true }

# A follower is still writing for one leader when it hears of the next.
- name: overtaken-write
  weight: 2
  roles: { old: leader, a: follower }
  steps:
    - one-of:
        - disk: { id: slow, target: a, effect: stall, for: 1.5T..3T }
        - disk: { id: slow, target: a, effect: slow, delay: 0.8T..2T, for: 3T }
    - partition: { between: [old, rest], with: slow, for: 3.2T }
    - one-of: [~, kill|power-loss: { target: successor|old, after: slow, offset: -|0.01T..0.3T, within: 1T, for: 0.5T..2T }]

# What was acknowledged is not on enough disks.

- name: blackout
  weight: 2
  steps:
    - one-of: [disk: { target: all, effect: slow, delay: 0.05T..0.3T }, disk: { target: all, effect: slow, delay: 0.05T..0.3T }, ~]
    - one-of:
        - power-loss: { target: all, torn: true|false, offset: 0.3T..0.8T, on: acknowledgement, for: 0.05T..0.5T }
        - power-loss: { target: all, offset: 0.3T..0.8T, for: 0.05T..0.5T }
        - kill|stop: { target: all, offset: 0.3T..0.8T, for: 0.05T..0.5T }

# One node lags, one crashes with a slow disk, and the only complete copy stays down.
- name: slow-holder
  weight: 2
  roles: { old: leader, a: half, b: half }
  steps:
    - partition: { id: cut, target: b, for: 0.6T..2T }
    - one-of:
        - disk: { target: a, effect: slow, delay: 0.1T..0.4T, with: cut, for: 2T }
        - disk: { target: a, effect: stall, with: cut, offset: 0.3T, for: 2T }
    - power-loss|power-loss|kill: { target: a, after: cut, for: 0.05T..0.4T }
    - kill: { target: old, after: cut, for: 1T, hold: true }

- name: slow-leader
  roles: { old: leader, a: half, b: half }
  steps:
    - partition: { id: cut, target: b, for: 0.6T..2T }
    - disk: { target: old, effect: slow, delay: 0.1T..0.4T, with: cut, for: 2T }
    - power-loss|power-loss|kill: { target: old, after: cut, for: 0.05T..0.4T }
    - kill: { target: a, after: cut, for: 1T, hold: true }

- name: damaged-holder
  weight: 3
  roles: { d: n1, a: half }
  steps:
    - partition: { id: cut, target: a, for: 1.5T..3T }
    - one-of: [~, snapshot: { target: d, during: cut }]
    - disk: { target: d, effect: bit-flip|misdirected-write, after: cut, for: 0.1T..0.4T }
    - kill: { target: rest, after: cut, for: 2.5T..3.5T }

- name: failing-disk
  roles: { old: leader, a: half }
  steps:
    - disk: { id: bad, target: old|old|a|all, effect: full|full|io-error|io-error|stall, for: 1T..3T, hold: -|true }
    - one-of: [~, snapshot: { target: old, during: bad }, snapshot: { target: all, after: bad, offset: 0.2T }]
    - one-of: [~, power-loss|kill: { target: old|a|all, after: bad, offset: -|0.02T..1T, for: 0.05T..1T }]

# A node catches up.

# The majority needs a deposed leader that has just returned, and whose log has entries that nobody else has.
- name: deposed-is-needed
  weight: 3
  roles: { old: leader }
  steps:
    - partition: { id: cut, target: old, for: 1.8T..2.6T }
    - one-of: [~, snapshot: { target: successor, with: cut, offset: 1.7T }, snapshot: { target: successor, on: election, offset: 0.02T..0.3T }]
    - kill|partition: { target: rest|rest|successor, after: cut, for: 0.5T, hold: true }

# The leader is gone right after the first write for which it has counted on a node that has returned.
- name: first-acknowledgement
  weight: 2
  roles: { old: leader }
  steps:
    - latency: { target: all, delay: 0.03T..0.1T }
    - partition: { id: cut, target: old, mode: drop|refuse, offset: 0.2T, for: 2.2T }
    - partition: { target: rest, with: cut, offset: 1.8T..2T, for: 0.9T }
    - partition|partition|power-loss: { target: successor, after: cut, on: acknowledgement, within: 1T, for: 1T, hold: true }

- name: interrupted-catch-up
  weight: 2
  roles: { old: leader, a: half }
  steps:
    - partition|kill: { id: away, target: a, for: 1T..3T }
    - one-of: [~, snapshot: { target: old, with: away, offset: 0.9T }]
    - one-of:
        - bandwidth: { target: a, rate: 30KB/s..500KB/s, after: away, for: 2T }
        - latency: { target: a, delay: 0.05T..0.3T, after: away, for: 2T }
        - disk: { target: a, effect: slow, delay: 0.05T..0.5T, after: away, offset: 0.05T, for: 2T }
    - one-of:
        - kill|power-loss|reset|partition: { target: a|a|old, after: away, offset: 0.05T..1.5T, for: 0.05T..1.5T }
        - kill|power-loss|reset: { target: a|a|old, after: away, on: snapshot, within: 2T, for: 0.05T..1.5T }
        - snapshot: { target: old, after: away, offset: 0.1T..1T }

# Each new leader depends on a follower that has to catch up.
- name: in-turn
  weight: 5
  roles: { old: leader, a: half, b: half }
  steps:
    - kill: { id: first, target: a, for: 2.5T..3.5T }
    - kill: { id: second, target: old, with: first, offset: 2T..2.4T, until: acknowledgement, for: 5T }
    - kill: { target: b, after: second, offset: -|0.02T..0.3T, for: 1T..2T, hold: true }

# A node ends at a bad moment.

- name: crash-at-snapshot
  roles: { old: leader, a: half }
  steps:
    - one-of: [~, disk: { target: all, effect: slow, delay: 0.02T..0.2T }]
    - snapshot: { id: take, target: all, offset: 0.1T }
    - power-loss|power-loss|kill: { target: all|old|a, with: take, offset: 0.002T..0.6T, for: 0.05T..1T }

- name: rolling
  roles: { old: leader, a: half, b: half }
  steps:
    - stop|kill: { id: first, target: a, for: 0.05T..1T }
    - stop|kill: { id: second, target: old, after: first, offset: -|0.05T..1T, for: 0.05T..1T }
    - stop|kill: { target: b, after: second, offset: -|0.05T..1T, for: 0.05T..1T }

# An operator acts at a bad moment.

- name: failed-transfer
  weight: 2
  roles: { old: leader, a: follower }
  steps:
    - one-of:
        - partition|pause|kill: { id: away, target: a, for: 1T..3T, hold: true }
        - partition: { id: away, shape: deaf|one-way, mode: jam|drop, target: a, for: 1T..3T, hold: true }
        - latency: { id: away, target: a, delay: 0.2T..1.5T, for: 2T..3T }
    - transfer: { id: ask, target: a, with: away, offset: -|0.02T..0.8T }
    - one-of: [~, ~, kill|partition: { target: old, with: ask, offset: 0.02T..1T, for: 0.5T..2T }]

- name: transfer
  weight: 2
  roles: { old: leader, a: follower }
  steps:
    - latency: { target: all, delay: 0.03T..0.12T, jitter: 0.02T }
    - transfer: { id: ask, target: a, offset: 0.3T }
    - one-of:
        - partition: { target: old, shape: isolate|deaf, with: ask, offset: 0.05T..0.4T, for: 1T..2T }
        - kill|partition: { target: old|a, with: ask, on: election, within: 2T, for: 0.5T..2T }
        - transfer: { target: old, with: ask, offset: 0.2T..1T }

# A leader is deposed in the middle of a transfer, and leads again without a restart.
- name: transfer-in-a-minority
  weight: 2
  roles: { old: leader, a: follower }
  steps:
    - partition: { id: cut, target: old, shape: isolate|deaf, mode: drop|jam, for: 2T..2.5T }
    - transfer: { target: a, with: cut, offset: 0.05T..0.8T }
    - transfer: { id: back, target: old, after: cut, offset: 0.8T }
    - partition: { target: a, after: back, for: 0.3T, hold: true }

- name: missed-change
  weight: 2
  roles: { old: leader, a: follower }
  steps:
    - membership: { id: change, for: 1.5T..3T }
    - partition|kill: { id: away, target: a, with: change, offset: 0.02T..1.4T, for: 3T..4T }
    - one-of: [~, snapshot: { target: leader, after: change, offset: 0.5T..1T }]
    - one-of: [~, transfer: { target: a, after: away, offset: 0.5T..1T }]
    - kill|partition: { target: old, after: away, offset: -|1T..1.5T, for: 1T, hold: true }

- name: interrupted-change
  weight: 2
  roles: { old: leader, a: half }
  steps:
    - one-of: [~, latency: { target: all, delay: 0.03T..0.12T, jitter: 0.02T }]
    - membership: { id: change, for: 1T..3T }
    - one-of:
        - kill|partition|power-loss: { target: old|old|a|all, with: change, offset: 0.02T..1T, for: 0.2T..3T }
        - kill|partition|power-loss: { target: old|old|a|all, after: change, offset: -|0.02T..0.5T, for: 0.2T..3T }
        - kill|partition: { target: old|old|a, with: change, on: membership, within: 3T, for: 0.2T..3T }

# The only node that a leader still reaches is one that is joining.
- name: minority-with-a-learner
  weight: 2
  roles: { old: leader }
  steps:
    - one-of: [~, latency: { target: all, delay: 0.03T..0.1T }]
    - membership: { id: change, for: 3T }
    - partition: { between: [old, rest], mode: drop|jam|refuse, with: change, on: membership, within: 3T, for: 2T..3T, hold: -|true }

# A member is replaced, and then needed or deposed.
- name: replacement
  weight: 3
  roles: { old: leader, a: follower, b: follower }
  steps:
    - remove: { id: out, target: old|a|a, for: 0.3T..2T }
    - one-of:
        - kill|partition: { target: b|leader, after: out, for: 1T, hold: true }
        - kill|partition|power-loss: { target: old|b|all, with: out, offset: 0.005T..0.5T, for: 0.1T..2T }
        - kill|partition: { target: old|b, with: out, on: membership, within: 3T, for: 0.1T..2T }
        - transfer: { target: a|b, with: out, offset: 0.005T..0.5T }

# A new member is needed before it has learnt that it votes.
- name: missed-promotion
  weight: 3
  roles: { old: leader, a: follower }
  steps:
    - remove: { id: out, target: a, for: 0.6T }
    - latency: { id: slow, target: a, delay: 0.1T..0.3T, with: out, offset: 0.5T, until: membership, for: 8T }
    - kill|partition: { target: old, with: slow, on: membership, within: 8T, for: 0.5T, hold: true }

# A leader that is cut off is asked to remove the nodes that it does not reach.
- name: removal-in-a-minority
  weight: 3
  roles: { old: leader, a: follower, b: follower }
  steps:
    - partition: { id: cut, target: old, mode: drop|refuse, for: 2T..2.5T }
    - remove: { target: a, via: old, with: cut, offset: 0.01T..0.1T, for: 2.5T }
    - one-of: [~, remove: { target: b, via: old, with: cut, offset: 0.12T..0.3T, for: 2.5T }]
    - one-of: [~, transfer: { target: old, after: cut, offset: 0.6T }]
    - kill|partition: { target: a|b|b, after: cut, offset: 1T, for: 0.3T, hold: true }

# A member is removed while it is away, and returns believing that it votes.
- name: removed-while-away
  weight: 3
  roles: { old: leader, a: follower }
  steps:
    - partition|partition|pause: { id: away, target: a, for: 1.5T..2.5T }
    - remove: { target: a, with: away, offset: 0.05T..0.5T, for: 3T..4T }
    - one-of: [~, kill|partition: { target: old, after: away, for: 0.5T..2T }]

# A node misses a change of members, learns of it from a snapshot, and leads.
- name: missed-removal
  weight: 3
  roles: { old: leader, a: follower, b: follower }
  steps:
    - partition|kill: { id: away, target: b, offset: -|0.02T..0.6T, for: 3T }
    - remove: { target: a, for: 0.3T }
    - snapshot: { target: old, with: away, offset: 2.8T }
    - transfer: { id: lead, target: b, after: away, offset: 0.8T }
    - kill|partition: { target: old, after: lead, offset: 0.3T, for: 0.5T, hold: true }

- name: wrong-clock
  roles: { old: leader, a: half }
  steps:
    - one-of:
        - clock: { id: wrong, target: old|a, jump: 200ms..60000ms|-200ms..-60000ms, for: 2T..4T }
        - clock: { id: wrong, target: old|a, drift: 20%..150%|-20%..-80%, for: 2T..4T }
    - partition|pause|kill: { target: old, during: wrong, for: 1T..2.5T }
