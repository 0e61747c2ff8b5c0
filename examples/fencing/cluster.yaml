# Three nodes on this machine. Node by node the program runs with the same file.
hosts: {lxw: 127.0.0.1}
ports: {client: 4422, cluster: 6422}

# They wait for one another for a while, then go on without.
sync:
  optional: [node1@lxw, node2@lxw, node3@lxw]
  timeout: 5s

apps:
  ledger:
    # node1 first; when it has been dead for two seconds, one of the others.
    nodes: [node1@lxw, [node2@lxw, node3@lxw]]
    failover_timeout: 2s
    command: [./fencing]
    args: {replicas: 3}
