# A web server that moves together with its IP address and its files. All nodes use this file.
hosts: {h1: 10.77.0.101, h2: 10.77.0.102, h3: 10.77.0.103}
servers: [node1@h1, node2@h2, node3@h3]
lease: 6s # the usual 3 s, plus the timeout of the cleanup

apps:
  files:
    # This is not safe for a shared disk. Use the key mount for that: see docs/disks.md.
    command: [sh, -c, "mount --bind /srv/site /srv/www && exec sleep infinity"]
    ready: {exec: [mountpoint, -q, /srv/www]}
    cleanup:
      command: [sh, -c, "if mountpoint -q /srv/www; then umount /srv/www; fi"]
      timeout: 3s # if the unmount fails or is late, no other machine mounts the files

  web:
    # The nodes are equal, so the group does not move back when a node returns.
    nodes: [[node1@h1, node2@h2, node3@h3]]
    command: [busybox, httpd, -f, -p, "10.77.0.9:8080", -h, /srv/www]
    floating_ip: 10.77.0.9/24
    user: nobody
    nats: false
    with: [files]
    ready: {http: "http://10.77.0.9:8080/"}
    health: {http: "http://10.77.0.9:8080/"}
