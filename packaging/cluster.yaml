# The configuration of regent. All machines of a cluster need the same file.
# After a change, run: systemctl reload regent
#
# With no keys, this machine is a cluster of its own, without apps.
# For three machines, fill in these keys before you start the node for the first time:
#
# hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}
# servers: [regent@a, regent@b, regent@c]
# sync: {optional: [regent@a, regent@b, regent@c], timeout: 3s}
# distributed:
#   - {app: myapp, nodes: [regent@a, regent@b, regent@c]}
# apps:
#   myapp: {command: [/bin/sleep, infinity], user: nobody}
