name: a
duration: 20s
cluster:
  with: password=made-up-word
