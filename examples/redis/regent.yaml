# One redis on three nodes. All nodes use this file.
hosts: {h1: 127.0.0.1, h2: 127.0.0.1, h3: 127.0.0.1} # for a trial on one machine
servers: [node1@h1, node2@h2, node3@h3]

apps:
  redis:
    # The nodes are equal, so redis does not move back when a node returns.
    nodes: [[node1@h1, node2@h2, node3@h3]]
    # All nodes must see the same directory here. For other ways, see docs/data.md.
    dir: redis-data
    command: [redis-server, --bind, 127.0.0.1, --port, "6390",
      --appendonly, "yes", --appendfsync, always, # a write is on the disk before redis confirms it
      --supervised, systemd]                      # redis reports when it has loaded its data
    nats: false
    ready: notify
    start_timeout: 2m
    # A frozen redis still accepts connections, so a tcp check would not find it.
    # These times are short for the trial. Make them longer than your slowest command.
    health: {exec: [redis-cli, -e, -p, "6390", ping], interval: 1s, timeout: 1s, retries: 3}
