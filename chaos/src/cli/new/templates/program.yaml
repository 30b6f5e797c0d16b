# A program that speaks JSON lines: see chaos/docs/store-reference.md.
client:
  command: COMMAND
  operations: [read, write]  # add cas, create, delete and status once the program has them
