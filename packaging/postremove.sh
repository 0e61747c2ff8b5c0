#!/bin/sh
# Only dpkg passes "purge". The cookie and the data stay.
set -e
[ "$1" = purge ] || exit 0
rm -f "$DPKG_ROOT/etc/regent/cluster.yaml" "$DPKG_ROOT/etc/regent/cluster.yaml.previous"
