# What the generator of episodes may draw for the reference store: the key `episodes` of a store file.
nodes: [1, 2, 3, 4, 5, 7]
survives_damage: true
value_size_max: 1048576
key_size_max: 4096
settings:
  # With a longer log, a new member may need more than the deadline to catch up through slow links and small appends.
  snapshots:
    - { snapshot-entries: '30', snapshot-trailing: '0' }
    - { snapshot-entries: '100', snapshot-trailing: '5' }
    - { snapshot-entries: '400', snapshot-trailing: '20' }
    - { snapshot-entries: '2000', snapshot-trailing: '0' }
    - { snapshot-entries: '2000', snapshot-trailing: '500' }
  leases:
    - { lease-reads: 'true' }
    - {}
