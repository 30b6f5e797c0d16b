name: a
duration: 20s
workload: { value_size: 1KiB }
---
