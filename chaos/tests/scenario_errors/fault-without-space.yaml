name: a
duration: 20s
faults:
  -kill: { target: leader, at: 2s, for: 1s }
