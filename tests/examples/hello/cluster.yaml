hosts: {here: 127.0.0.1}
distributed:
  - {app: hello, timeout: 2s, nodes: [node1@here, node2@here, node3@here]}
