name: a
about: kill: the leader
duration: 20s
