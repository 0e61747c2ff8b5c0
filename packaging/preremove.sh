#!/bin/sh
# This script also runs before an upgrade. For a removal, dpkg passes "remove" and rpm passes 0.
set -e
[ "$1" = remove ] || [ "$1" = 0 ] || exit 0
if [ -d /run/systemd/system ] && [ -z "$DPKG_ROOT" ]; then
	systemctl disable --now regent-notify regent
else
	wants=$DPKG_ROOT/etc/systemd/system/multi-user.target.wants
	rm -f "$wants/regent.service" "$wants/regent-notify.service"
fi
# With DPKG_ROOT, the package leaves another system. The node and the units of this machine are not its own.
[ -z "$DPKG_ROOT" ] || exit 0
# The units stay blocked, because an enabled one would start as a second instance. This line only tells how to go on.
regent release --all --keep-blocked || true
if [ -n "$(ls -A /var/lib/regent-aside 2>/dev/null)" ]; then
	echo "/var/lib/regent-aside still has set-aside files, which may be the only copy of some writes."
fi
rm -rf /run/regent-marks
