//go:build linux

package install

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// TestRemovalNamesUnitsThatABootStarts also follows the advice of the warnings.
func TestRemovalNamesUnitsThatABootStarts(t *testing.T) {
	t.Parallel()
	const atBoot = "\n[Install]\nWantedBy=multi-user.target"
	starters := map[string]string{
		"enabled": "multi-user.target", "socket": "socket.socket", "timer": "timer.timer", "path": "path.path", "needed": "other.service", "made@1": "other.service",
	}
	var apps strings.Builder
	for name := range starters {
		fmt.Fprintf(&apps, "%s: {unit: %s.service}\n", strings.TrimSuffix(name, "@1"), name)
	}
	m := alone(t, apps.String()+"quiet: {unit: quiet.service}\noffline: {unit: offline.service}",
		"enabled.service\n"+sleeper+atBoot, "quiet.service\n"+sleeper+atBoot, "offline.service\n"+sleeper, "made@.service\n"+sleeper,
		"socket.service\n"+sleeper, "socket.socket\n[Socket]\nListenStream=127.0.0.1:7000"+atBoot,
		"timer.service\n"+sleeper, "timer.timer\n[Timer]\nOnBootSec=0"+atBoot,
		"path.service\n"+sleeper, "path.path\n[Path]\nPathExists=/etc"+atBoot,
		"needed.service\n"+sleeper, "other.service\n[Unit]\nRequires=needed.service\n"+sleeper+atBoot)
	m.run(t, "sudo install -D /dev/stdin /etc/systemd/system-generators/made", // as Debian does for PostgreSQL
		"#!/bin/sh\nmkdir $1/other.service.wants; ln -s /etc/systemd/system/made@.service $1/other.service.wants/made@1.service\n")
	m.asRoot(t, "systemctl enable enabled socket.socket timer.timer path.path other; systemctl start regent")
	m.awaits(t, "ls /etc/systemd/system/*.d/zz-regent.conf | wc -l", fmt.Sprint(len(starters)+2))

	withoutSystemd := m.asRoot(t, "systemctl stop regent; unshare --mount sh -c 'mount -t tmpfs none /run; regent release offline.service'")
	contains(t, withoutSystemd, "at the next boot, if it is enabled")
	said := m.asRoot(t, "dpkg -r regent")
	t.Log(said)
	advice := regexp.MustCompile(`run as root: (.*)`).FindAllStringSubmatch(said, -1)
	equal(t, "the number of warnings", fmt.Sprint(len(advice)), fmt.Sprint(len(starters)))
	for _, line := range advice {
		m.asRoot(t, line[1])
	}
	for name, starter := range starters {
		contains(t, said, name+".service can start by itself, for example at the next boot, through "+starter)
		m.fails(t, "sudo systemctl start "+name+".service", "masked")
	}
}
