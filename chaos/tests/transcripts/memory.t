A run that would not fit into memory is refused before it starts. The address space is limited to 1.5 GiB.

  $ ulimit -v 1572864; chaos validate random-mix --duration 30d --engine sim
  [..]of memory[..]`ulimit` allows[..](--duration [..]chaos hunt[..](--max-memory [..]
  [2]
  $ ulimit -v 1572864; chaos run random-mix --duration 7h --engine sim --seeds 2
  [..]of memory[..]`ulimit` allows 1.50 GiB[..](--duration [..]chaos hunt[..](--max-memory [..]
  [2]
  $ ulimit -v 1572864; chaos run random-mix --duration 1h --max-memory 100MiB
  [..]of memory[..]--max-memory allows 100 MiB[..](--duration [..]chaos hunt[..](--max-memory [..]
  [2]

The longest run is validated with little memory.

  $ ulimit -v 1572864; chaos validate random-mix --duration 30d --seed 3 --max-memory 10000GiB
  ...
  [..]GiB of memory[..]
  ...
  [..]only the first 20000[..]
  ...

None of these has written a file.

  $ ls -A
