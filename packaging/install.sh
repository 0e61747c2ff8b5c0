#!/bin/sh
# The first and the last step of "make install".
#
#	install.sh check   fails if this machine can't build or install a package
#	install.sh NAME    installs NAME.deb or NAME.rpm
#
# Only dpkg or rpm runs as root, because root's PATH usually lacks the user's Go.
set -eu

fail() {
	printf '%s\n' "$@" >&2
	exit 1
}

has() { command -v "$1" >/dev/null; }

checkGo() {
	needed=$(sed -n 's/^go \([0-9]*\.[0-9]*\).*/\1/p' go.mod)
	advice="Install Go $needed or later from https://go.dev/doc/install, and put its directory bin first in your PATH."
	if ! has go; then
		[ -z "${SUDO_USER:-}" ] || fail "There is no Go in root's PATH. Run make install without sudo."
		fail "There is no Go in your PATH." "$advice"
	fi
	# From version 1.21 on, Go may fetch the version that go.mod names. If it can't, it fails and says why.
	found=$(go env GOVERSION) || fail "$advice"
	found=$(echo "$found" | sed 's/^[^0-9]*//')
	oldest=$(printf '%s\n' "$needed" "$found" | sort -V | head -n 1)
	[ "$oldest" = "$needed" ] || fail "$(command -v go) is Go $found, which is too old." "$advice"
}

# Debian can have rpm, and Fedora can have dpkg. Only where dpkg manages the system is it in its own list.
if dpkg -s dpkg >/dev/null 2>&1; then
	set -- "$1" dpkg -i "$1.deb"
elif has rpm; then
	# Two builds of a clone can have the same version. Unlike dpkg, rpm needs flags to replace that or a newer one.
	set -- "$1" rpm -U --nosignature --replacepkgs --oldpackage "$1.rpm"
else
	fail "Neither dpkg nor rpm manages this machine." "Run make package, and install the archive as docs/unattended.md says."
fi

if [ "$1" = check ]; then
	checkGo
	exit
fi
shift

if [ "$(id -u)" != 0 ]; then
	has sudo || fail "The package is built, but this machine has no sudo. In this directory, run as root: $*"
	set -- sudo "$@"
fi
echo "$*"
exec "$@"
