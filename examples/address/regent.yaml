# A web server that moves together with its IP address and its files. All nodes use this file.
hosts: {h1: 10.77.0.101, h2: 10.77.0.102, h3: 10.77.0.103}
servers: [node1@h1, node2@h2, node3@h3]
lease: 9s # the usual 3 s, plus both cleanup timeouts

distributed:
  # The nodes are equal, so the group does not move back when a node returns.
  - {app: web, nodes: [[node1@h1, node2@h2, node3@h3]]}

apps:
  address:
    # arping tells the network where the address is now (gratuitous ARP).
    # It repeats that every 5 s, in case a neighbour has missed it.
    command: [sh, -c, "ip addr replace 10.77.0.9/32 dev eth0 && exec arping -q -U -i 5 -I eth0 10.77.0.9"]
    ready: {exec: [sh, -c, "ip addr show dev eth0 to 10.77.0.9/32 | grep -q inet"]}
    # Unlike "ip addr del", this succeeds if the address is gone already.
    cleanup: {command: [ip, addr, flush, dev, eth0, to, 10.77.0.9/32], timeout: 3s}

  files:
    # For a shared disk, replace "--bind /srv/site" with the device.
    command: [sh, -c, "mount --bind /srv/site /srv/www && exec sleep infinity"]
    ready: {exec: [mountpoint, -q, /srv/www]}
    cleanup: {command: [sh, -c, "if mountpoint -q /srv/www; then umount /srv/www; fi"], timeout: 3s}

  web:
    command: [busybox, httpd, -f, -p, "10.77.0.9:8080", -h, /srv/www]
    user: nobody
    nats: false
    with: [address, files]
    ready: {http: "http://10.77.0.9:8080/"}
    health: {http: "http://10.77.0.9:8080/"}
