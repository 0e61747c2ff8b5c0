#!/bin/sh
# Never starts the node: its first boot chooses the voters, so the configuration must come first.
# Never restarts the node: an automatic upgrade of all machines at once would stop all apps.
set -e
# Only the first installation of the deb gets the sample. For an upgrade, dpkg also passes the old version.
config=$DPKG_ROOT/etc/regent/cluster.yaml
if [ "$1" = configure ] && [ -z "$2" ] && [ ! -e "$config" ] && [ ! -L "$config" ]; then
	install -m 600 "$DPKG_ROOT/usr/share/regent/cluster.yaml" "$config"
fi
[ -d /run/systemd/system ] && [ -z "$DPKG_ROOT" ] || exit 0
systemctl daemon-reload
if systemctl is-active --quiet regent; then
	# The notifier loses nothing in a restart, and an old one would repeat what the new ones send. It finds the cluster through the node.
	systemctl try-restart regent-notify || true
	echo "The node still runs the old version of regent. On one machine at a time, run: systemctl restart regent"
elif [ ! -e /etc/regent/cookie ]; then
	echo "For a new cluster, run: sudo regent init FILE. To join one, run: sudo regent join. See: man regent"
elif ! systemctl is-enabled --quiet regent; then
	# A removal disables the node, and leaves its cookie.
	echo "The node of this machine is disabled, so it runs no app. To let it join its cluster again, run: systemctl enable --now regent"
fi
