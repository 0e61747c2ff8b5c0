sync: {mandatory: [node2@lxw, node3@lxw], optional: [node4@other], timeout: infinity}
distributed:
  - {app: myapp, timeout: 5s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}
  - app: other
    nodes: [node1@lxw]
  - {app: never, timeout: infinity, nodes: [node2@lxw]}
permissions: {myapp: true, other: false}
net_ticktime: 1m
hosts: {lxw: 127.0.0.1, other: "::1"}
ports: {client: 14222, cluster: 16222}
addresses: {node4@other: {client: "10.0.0.1:4222"}}
lease: 3s
kv_outage: 900ms
servers: [node1@lxw, node2@lxw]
arbiter: arb@lxw
allow_exec: true
cookies: {near@by: {file: d, server: by}, far@away: {file: /c, server: "tls://away:4222", cluster: east}}
apps:
  myapp:
    command: [/usr/bin/myapp, --port, 8080]
    env: {KEY: v a, other: "true"}
    dir: /srv
    args: {any: [1, 2.5, [a, b, ü], true, null, []], list: [[k, v]], text: hi, ports: [80, 90]}
    takeover: overlap
    stop: {signal: INT, timeout: 0s}
    restart: {max: 7, within: 1s, backoff: 0}
    start_phases: [init, {go: [1000]}]
    included_applications: [part]
    type: permanent
  other:
    takeover: never
  never: {start_type: otp}
  part: {start_phases: [{go: 1}]}
  local: {command: [x], start_type: otp}
application_env:
  kernel: {logger_level: info}
  myapp: {key: value, list: [1, 2]}
