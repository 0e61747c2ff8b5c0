# Three nodes on this machine. Node by node the program runs with the same file.
hosts: {lxw: 127.0.0.1}
ports: {client: 4322, cluster: 6322}

# They wait for one another for a while, then go on without.
sync:
  optional: [node1@lxw, node2@lxw, node3@lxw]
  timeout: 5s

apps:
  counter:
    # node1 first; when it has been dead for two seconds, one of the others.
    nodes: [node1@lxw, [node2@lxw, node3@lxw]]
    failover_timeout: 2s
