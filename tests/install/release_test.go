//go:build linux

package install

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"
)

// TestUnitsStartOnlyWhereAPersonSaysSo releases units that a boot would start, and removes the package. Then it follows the journal's advice.
func TestUnitsStartOnlyWhereAPersonSaysSo(t *testing.T) {
	t.Parallel()
	const atBoot = "\n[Install]\nWantedBy=multi-user.target"
	starters := map[string]string{
		"socket": "socket.socket", "timer": "timer.timer", "path": "path.path", "needed": "other.service", "made@1": "other.service",
	}
	var apps strings.Builder
	for name := range starters {
		fmt.Fprintf(&apps, "%s: {unit: %s.service}\n", strings.TrimSuffix(name, "@1"), name)
	}
	m := alone(t, apps.String()+"enabled: {unit: enabled.service}\nkept: {unit: kept.service}\noneshot: {unit: oneshot.service}\noffline: {unit: offline.service}",
		"enabled.service\n"+sleeper+atBoot, "kept.service\n"+sleeper+atBoot, "offline.service\n"+sleeper+atBoot,
		"oneshot.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/sleep 0\nExecStop=/bin/sleep 0"+atBoot, "made@.service\n"+sleeper,
		"socket.service\n"+sleeper, "socket.socket\n[Socket]\nListenStream=127.0.0.1:7000"+atBoot,
		"timer.service\n"+sleeper, "timer.timer\n[Timer]\nOnBootSec=0"+atBoot,
		"path.service\n"+sleeper, "path.path\n[Path]\nPathExists=/etc"+atBoot,
		"needed.service\n"+sleeper, "other.service\n[Unit]\nRequires=needed.service\n"+sleeper+atBoot)
	m.run(t, "sudo install -D /dev/stdin /etc/systemd/system-generators/made", // as Debian does for PostgreSQL
		"#!/bin/sh\nmkdir $1/other.service.wants; ln -s /etc/systemd/system/made@.service $1/other.service.wants/made@1.service\n")
	m.asRoot(t, "systemctl enable enabled kept oneshot offline socket.socket timer.timer path.path other; systemctl start regent")
	m.awaits(t, "ls /etc/systemd/system/*.d/zz-regent.conf | wc -l", fmt.Sprint(len(starters)+4))

	withoutSystemd := m.asRoot(t, "systemctl stop regent; rm /etc/regent/cluster.yaml; unshare --mount sh -c 'mount -t tmpfs none /run; regent release offline.service'")
	contains(t, withoutSystemd, "offline.service stays blocked")
	contains(t, m.asRoot(t, "regent release enabled.service"), "It is disabled")
	said := m.asRoot(t, "regent release socket.service timer.service path.service needed.service made@1.service")
	for name, starter := range starters {
		contains(t, said, name+".service stays blocked, because "+starter)
	}
	contains(t, m.asRoot(t, "dpkg --purge regent"), "kept.service stays blocked")

	t.Log("a boot starts nothing")
	m.asRoot(t, "rm -r /run/regent-units; systemctl start multi-user.target timer.timer")
	for _, name := range append(slices.Collect(maps.Keys(starters)), "enabled", "kept", "oneshot", "offline") {
		m.fails(t, "sudo systemctl is-active "+name+".service | grep -x active", "")
	}
	m.asRoot(t, "systemctl enable --now enabled; systemctl is-active enabled")
	for _, name := range []string{"kept", "oneshot", "made@1"} {
		journal := "sudo journalctl --output=cat --unit=" + name + ".service"
		m.awaits(t, "sudo systemctl start "+name+".service; "+journal, "run as root: ")
		advice := regexp.MustCompile(`run as root: (.*)`).FindStringSubmatch(m.run(t, journal))
		m.asRoot(t, advice[1]+"; systemctl start "+name+".service; systemctl is-active "+name+".service")
	}
}

// TestLeavingKeepsTheLastWrite follows "Leave regent" in docs/maintenance.md, after one machine has left without those steps.
func TestLeavingKeepsTheLastWrite(t *testing.T) {
	t.Parallel()
	const web = "{unit: nginx.service, data: /srv/www, copy_every: 5m}"
	c := newCluster(t, "nginx", web, "mkdir /srv/www; systemctl enable nginx; test $(hostname) != a || touch /srv/www/first")
	c.runsOn(t, c.a)
	c.awaitCalm(t)
	c.a.run(t, "sudo regent takeover web --to regent@c")
	c.c.asRoot(t, "touch /srv/www/last")
	contains(t, c.b.asRoot(t, "dpkg -r regent"), "The current data of web is on regent@c")

	c.a.run(t, "sudo regent takeover web --to regent@a")
	c.a.awaits(t, "sudo cat /var/lib/regent-units/nginx.service.txt", "was on this machine, regent@a")
	for _, m := range []*machine{c.a, c.c} {
		m.asRoot(t, "sed -n '/^hosts:/p; /^servers:/p; /^lease:/p' /etc/regent/cluster.yaml >rest.yaml; cat rest.yaml >/etc/regent/cluster.yaml")
	}
	contains(t, c.a.run(t, "sudo regent apply --yes"), "the current data of web stays on regent@a")
	contains(t, c.c.run(t, "sudo regent release --all"), "nginx.service stays blocked", "The current data of web is on regent@a")
	contains(t, c.a.run(t, "sudo regent release --all"), "To start it, run: systemctl start nginx.service")
	c.a.awaits(t, "! sudo regent status | grep 'regent release'", "")
	for _, m := range c.all {
		m.asRoot(t, "systemctl start nginx")
	}
	if found := copies("nginx", c.all); len(found) != 1 || found[0] != c.a {
		t.Errorf("nginx runs on %d machines, want only a", len(found))
	}
	c.a.asRoot(t, "test -e /srv/www/last")
}
