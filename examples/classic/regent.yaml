# node1.config and apps.config in one file, in YAML, for all three nodes: a
# node that finds itself in a sync list has come already.
#   regent node --sname node1@lxw --config regent.yaml
rules: erlang   # the defaults of Erlang, as a .config file has them

sync:
  mandatory: [node1@lxw, node2@lxw, node3@lxw]
  timeout: 5s

distributed:
  # In YAML a nested list is what a tuple is in Erlang: equals.
  - {app: myapp, timeout: 5s, nodes: [node1@lxw, [node2@lxw, node3@lxw]]}

apps:
  myapp:
    command:
      - /bin/sh
      - -c
      - >-
        echo "$REGENT_APP on $REGENT_NODE: $REGENT_START_TYPE, epoch $REGENT_EPOCH";
        i=0; while sleep 1; do i=$((i+1)); echo "tick $i"; done
