#!/bin/sh
# Only dpkg passes "purge". The cookie and the data stay.
set -e
[ "$1" = purge ] || exit 0
for suffix in "" .applied .previous .edited; do
	rm -f "$DPKG_ROOT/etc/regent/cluster.yaml$suffix"
done
rm -rf "$DPKG_ROOT/var/cache/regent-notify"
