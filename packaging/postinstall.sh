#!/bin/sh
# Never starts the node: its first boot chooses the voters, so the configuration must come first.
# Never restarts the node: an automatic upgrade of all machines at once would stop all apps.
set -e
[ -d /run/systemd/system ] || exit 0
systemctl daemon-reload
if systemctl is-active --quiet regent; then
	echo "The node still runs the old version of regent. On one machine at a time, run: systemctl restart regent"
fi
