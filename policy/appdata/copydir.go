package appdata

import (
	"slices"
	"strings"

	"github.com/regent/regent/internal/lazy"
)

// Which directories does regent refuse to copy? A copy replaces a directory on each standby,
// and shows all its files to the app's other nodes.
//
// All paths are absolute and clean. These rules follow no links.

// Refusal says why a directory can't be copied, as a clause without its subject.
type Refusal string

// The refusals.
const (
	OfSystem Refusal = "belongs to the system"
	OfRegent Refusal = "has regent's own files"
)

var (
	// An app may have a directory inside of these.
	shared = strings.Fields(`/dev/shm /home /media /tmp /usr/include /usr/libexec /usr/local/etc /usr/local/lib /usr/local/share
		/usr/share /var/cache /var/lock /var/spool /var/tmp /lib32 /lib64 /usr/lib32 /usr/lib64 /etc/default /etc/ssl /etc/pki`)

	// All that is inside of these belongs to one machine.
	private = strings.Fields(`/proc /sys /boot /efi /bin /sbin /usr/bin /usr/sbin /usr/local/bin /usr/local/sbin
		/lib/modules /lib/systemd /usr/lib/modules /usr/lib/systemd /root/.ssh
		/etc/ssh /etc/systemd /etc/pam.d /etc/security /etc/sudoers.d /etc/network /etc/netplan /etc/NetworkManager /etc/sysconfig
		/run/systemd /var/run/systemd /var/log/journal /var/lib/systemd /var/lib/dpkg /var/lib/rpm /var/lib/docker /var/lib/containerd`)

	regents = strings.Fields(`/etc/regent /var/lib/regent /run/regent /var/run/regent`)

	dockerVolume = lazy.Compile(`^/var/lib/docker/([0-9.]+/)?volumes/[^/]+/_data(/|$)`)
)

// CheckDir returns why dir can't be copied, or "".
func CheckDir(dir string) Refusal {
	contains := func(other string) bool { return Contains(dir, other) }
	overlaps := func(other string) bool { return Overlap(dir, other) }
	switch {
	case dockerVolume.MatchString(dir):
		return ""
	case Contains("/dev", dir) && !Contains("/dev/shm", dir):
		return OfSystem
	case slices.ContainsFunc(shared, contains), slices.ContainsFunc(private, overlaps):
		return OfSystem
	case slices.ContainsFunc(regents, overlaps):
		return OfRegent
	}
	return ""
}

// Contains reports whether file is dir, or lies below it.
func Contains(dir, file string) bool {
	rest, ok := strings.CutPrefix(file, strings.TrimSuffix(dir, "/"))
	return ok && (rest == "" || rest[0] == '/')
}

// Overlap reports whether one of two paths contains the other.
func Overlap(a, b string) bool { return Contains(a, b) || Contains(b, a) }
