A wrong shape, or a word of another tool, is answered with what is allowed. `with` validates a scenario with further lines.

  $ echo 'printf "name: a\nduration: 20s\n$1\n" >a.yaml; chaos validate a.yaml' >with
  $ bash with 'faults: [kill: { target: [n1, n2] }]'
  ...
  [..]allowed: leader, follower, random, all, minority[..]
  [2]
  $ bash with 'faults:\n- kill:\n    target:\n    - n1'
  [..]found a list for `target`[..]
  ...
  [2]
  $ bash with 'faults: [kill: { when: [a] }]'
  [..]leader == n2[..]
  ...
  [2]
  $ bash with 'faults: [kill]'
  ...
  [..]allowed: target, settings, programs, release, at, for[..]
  ...
  [2]
  $ bash with 'faults: [kill: leader]'
  ...
  [..]allowed: target, settings, programs, release, at, for[..]
  ...
  [2]
  $ bash with 'faults: [pause, kill]'
  [..]`pause` has no fields
  ...
  [2]
  $ bash with 'faults:\n- partition # soon\nseed: 1'
  ...
  [..]allowed: shape[..]
  ...
  [2]
  $ bash with 'cluster: 3'
  ...
  [..]allowed: nodes, target, with[..]
  ...
  [2]
  $ bash with 'cluster: { nodes: [n1] }'
  error[scenario]: found a list for `nodes`, expected a whole number, not negative and not too large
  ...
  [2]
  $ printf 'name:\nduration: 20s' >a.yaml; chaos validate a.yaml
  error[scenario]: found no value for `name`, expected a text
  ...
  [2]
  $ bash with 'description: b'
  ...
  [..]did you mean `about`?
  ...
  [2]
  $ bash with 'nodes: 5'
  ...
  [..]it belongs under `cluster`[..]
  [2]
  $ bash with '---\nname: b'
  error[scenario]: the file has several YAML documents
  ...
  [2]
  $ bash with 'faults: [kill: { target: primary }]'
  ...
  [..]did you mean `leader`?
  ...
  [2]
  $ bash with 'faults: [kill: { duration: 1s }]'
  ...
  [..]did you mean `for`?
  ...
  [2]

A fault that only sounds like one of ours gets no guess.

  $ bash with 'faults: [packet-loss: {}]' 2>&1 | grep -oE 'there is no such fault|mean `power-loss`'
  there is no such fault
  [2]

Files for `--on`.

  $ echo "ssh: { hosts: 'a,b' }" >lab.yaml; chaos validate alone --on lab.yaml
  ...
  [..]write [a, b][..]
  [2]
  $ echo 'ssh: { hosts: [a], running: true }' >lab.yaml; chaos validate alone --on lab.yaml
  ...
  [..]allowed: restart, ports, tls[..]
  ...
  [2]
  $ echo 'k8s: {}' >lab.yaml; chaos validate alone --on lab.yaml
  ...
  [..]did you mean `kubernetes`?
  ...
  [2]

Suspicious scenarios are valid, with one warning.

  $ bash with 'faults: [kill: { target: n1, at: 1s, for: 4s }, pause: { target: leader, at: 3s, for: 4s }]' 2>&1 | grep '^warning'
  warning[scenario]: `pause leader at 3s for 4s` while `kill n1 at 1s for 4s` may leave no majority
  $ bash with 'faults: [kill: { target: n1, at: 15s, for: 4800ms }]' 2>&1 | grep '^warning'
  warning[scenario]: the run ends 200ms after the last fault, and recovery may take 10s
  $ bash with 'workload: { mix: { put: 1 } }' 2>&1 | grep '^warning'
  warning[scenario]: nothing is read before the end
