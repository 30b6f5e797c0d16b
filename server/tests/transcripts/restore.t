Restores that cannot work are refused before anything is written.

  $ cp -r $PACKAGE/tests/formats/released/d67d1d04/{backup,node1} .; gunzip node1/wal/*.gz; mkdir empty
  $ refusal server restore backup --node-id new --data-dir node1
  error: node1 is not empty; choose another directory with --data-dir; nothing was restored
  [2]
  $ refusal server restore backup --node-id new --data-dir backup
  error: backup cannot become a data directory: Not a directory (os error 20); nothing was restored
  [2]
  $ refusal server restore backup --node-id n/1
  error: invalid value 'n/1' for '--node-id <NAME>': a name has letters, digits, '.', '_' and '-' only
  [2]
  $ refusal server restore backup
  error: the following required arguments were not provided:
    --node-id <NAME>
  [2]
  $ refusal server restore node1 --node-id new --data-dir node1/new/one
  error: node1/new/one lies in node1, and a source must not be changed; choose another directory with --data-dir; nothing was restored
  [2]
  $ refusal server restore missing --node-id new
  error: cannot read missing: No such file or directory (os error 2); nothing was restored
  [2]
  $ refusal server restore empty --node-id new
  error: empty is no data directory: it contains neither wal nor snapshots; nothing was restored
  [2]
  $ test ! -e data -a ! -e node1/new

Damaged bytes do not become a cluster.

  $ size=$(wc -c <backup); head -c -1 backup >short; head -c $((size / 2)) backup >half
  > cp backup flipped; printf '\xff' | dd of=flipped bs=1 seek=$((size / 2)) conv=notrunc status=none
  $ refusal server restore flipped --node-id new
  error: flipped is not a usable snapshot: a chunk is damaged at byte 91; use another backup; nothing was restored
  [6]
  $ refusal server restore short --node-id new
  error: short is not a usable snapshot: the file ends too early at byte 265; use another backup; nothing was restored
  [6]
  $ refusal server restore half --node-id new
  error: half is not a usable snapshot: the file ends too early at byte 111; use another backup; nothing was restored
  [6]
  $ test ! -e data

An empty directory will do, and the indexes can go on far behind those of the backup.

  $ server restore backup --node-id new --data-dir empty --bump-index 1000 >printed; ls empty/snapshots
  snap-00000000000000001014-00000000000000000001.snap
