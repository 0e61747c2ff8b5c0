# The configuration of regent. All machines of a cluster need the same file. See: man regent.yaml
#
# For a new cluster, write a file like the one below, and run: sudo regent init FILE
# Keep that file. To change something on all machines, edit it, and run: sudo regent apply FILE
#
# hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}
# servers: [regent@a, regent@b, regent@c]
# sync: {optional: [regent@a, regent@b, regent@c], timeout: 3s}
# remote_apply: true
# apps:
#   myapp: {command: [/bin/sleep, infinity], user: nobody, nats: false, nodes: all}
#
# With no keys, the service makes this machine a cluster of its own, without apps.
