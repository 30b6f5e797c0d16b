# A store for Whitewater. Adapt the lines below, and try them with: chaos doctor NAME.yaml
# chaos/docs/store-reference.md has all fields and placeholders. Put quotes around a text that has braces.
name: 'NAME'
# install: apt install NAME     # shown if a program is missing
# version: [NAME, --version]    # for reports

# Every port on which a node listens; the first is for clients. Nodes reach each other at these ports only.
# {peer} is the address of the port `peer`, and {peer.port} its number. For UDP, write gossip/udp or gossip/tcp+udp.
ports: [api, peer]
# addresses: per-node             # each node gets its own {host}, and all get the same port numbers
# fixed_ports: { peer: 4369 }     # the same, with a number that the store dictates
# nodes: 6                        # if the store needs a certain number of nodes
# shards: {}                      # if the keys are divided among the nodes

# Defaults that `--with sync=false` changes. Their placeholders are like {with.sync}.
# settings: { sync: 'true' }

# A text for each node, joined with commas. With `of: others`, the node itself is left out.
lists:
  members: { each: '{id}={peer}' }

node:
  # Starts a node, and restarts it on its data. No shell sees it, and it runs in the node's {folder}.
  # {id} is n1, n2 and so on; {number} is 1, 2 and so on; {here} is the directory of this file.
  command: ['NAME', '--id={id}', '--data={data}', '--listen={api}', '--peer={peer}', '--members={members}']
  # join: [NAME, '--join={first.peer}']        # the very first start of n2, n3 and so on, one after the other
  # files: { node.conf: 'port {api.port}' }    # written to {folder} before the first start
  # ready: { http: { request: GET /health } }  # by default, a node is ready when it listens on its first port

# Runs when all nodes are ready, until it succeeds: forms the cluster, or creates a table.
# setup: [NAME, init, '--at={api}']

CLIENT

# By default, operations must be linearizable. Anomalies that the manual of the store allows go here:
# guarantees:
#   - { allows: [stale-reads], source: 'https://example.org/manual/consistency' }
