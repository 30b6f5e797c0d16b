# What `faults: { episodes: '1' }` may draw for the reference store: the key `episodes` of a store file.
nodes: [1, 2, 3, 4, 5, 7]
settings:
  snapshots:
    - { snapshot-entries: '30', snapshot-trailing: '0' }
    - { snapshot-entries: '100', snapshot-trailing: '5' }
    - { snapshot-entries: '400', snapshot-trailing: '20' }
    - { snapshot-entries: '100000', snapshot-trailing: '0' }
    - { snapshot-entries: '100000', snapshot-trailing: '10000' }
  leases:
    - { lease-reads: 'true' }
    - {}
    - {}
