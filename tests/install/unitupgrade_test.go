//go:build linux

package install

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func (m *machine) startApps(t *testing.T, apps ...string) {
	t.Helper()
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	for _, app := range apps {
		m.asRoot(t, "regent start "+app)
	}
}

func TestUpgradeOfAUnit(t *testing.T) {
	t.Parallel()
	const replace, check = "cp /bin/sleep /opt/new; mv /opt/new /opt/db\n", "sudo regent status --check"
	// With a slow stop, a wrong order shows in the notes.
	const noted = sleeper + "ExecStartPre=/bin/sh -c 'echo +%N >>/order'\nExecStop=/bin/sh -c 'sleep 0.5; echo -%N >>/order'"
	m := alone(t, `db: {unit: db.service, ready: {exec: ["true"]}, health: {exec: [test, -e, /run/db/up], interval: 100ms, retries: 1, timeout: 30s}}
		web: {unit: web.service}
		plain: {command: [/opt/db, infinity]}
		store: {unit: store.service}
		shop: {unit: shop.service, with: [store]}`,
		"store.service\n"+noted, "shop.service\n[Unit]\nAfter=store.service\n"+noted,
		"db.service\n[Service]\nRuntimeDirectory=db\nExecStartPre=/bin/touch /run/db/up\nExecStart=/opt/db infinity\nExecStop=/bin/sh -c 'rm /run/db/up; sleep 0.5; false'",
		"web.service\n[Unit]\nRequires=db.service\nAfter=db.service\n"+sleeper)
	m.asRoot(t, replace)
	m.startApps(t, "db", "web", "plain", "shop")

	t.Log("a restart reaches the member that needs the unit, in the order of the group")
	for _, restart := range []string{"restart store", "try-restart store", "restart store shop"} {
		m.asRoot(t, ": >/order; systemctl "+restart+"; systemctl is-active store")
		m.awaits(t, `echo "<$(paste -s -d ' ' /order)>"`, "<-shop -store +store +shop>")
		m.awaits(t, "sudo regent apps | grep ^store", " "+strings.TrimSpace(m.asRoot(t, "systemctl show store --value -p MainPID")))
		m.awaits(t, check, "all is well")
	}

	t.Log("neither the stop, nor its failure, nor the health check restarts the old program")
	m.asRoot(t, "systemctl restart db; systemctl stop db")
	m.awaits(t, "! "+check, "systemctl start db.service")
	m.fails(t, "sleep 1; sudo systemctl is-active db", "failed")
	m.asRoot(t, replace+"systemctl start db")
	// The start returns before systemd's child has executed the program.
	m.awaits(t, `echo "<$(sudo readlink /proc/$(sudo systemctl show db --value -p MainPID)/exe)>"`, "</opt/db>")
	m.awaits(t, "! "+check, "plain on regent@alone: its program /opt/db was replaced")
	m.asRoot(t, "regent restart plain")
	m.awaits(t, check, "all is well")
	if out := m.asRoot(t, "regent events"); strings.Contains(out, ".service") || strings.Contains(out, "health") {
		t.Errorf("a crash was counted:\n%s", out)
	}

	t.Log("an upgrade without a restart")
	m.asRoot(t, replace)
	m.awaits(t, "sudo regent status", "db on regent@alone: its program /opt/db was replaced")

	t.Log("a clean exit is still a crash, and so is a failed start of the new program")
	m.asRoot(t, "systemctl kill web")
	m.awaits(t, "sudo regent events", "web.service has stopped")
	m.asRoot(t, "regent stop web; systemctl stop db; sleep 1; ln -sf /bin/false /opt/db; systemctl start db || true")
	m.awaits(t, "sudo regent events", "db.service has failed")
}

func TestUnitThatNobodyStartsAgain(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, "db: {unit: db.service}", "db.service\n"+sleeper)
	m.startApps(t, "db")
	m.asRoot(t, `mkdir -p slow/DEBIAN; cd slow/DEBIAN
		printf 'Package: slow\nVersion: 1\nArchitecture: all\nMaintainer: none\nDescription: none\n' >control
		printf '#!/bin/sh\nsystemctl stop db; sleep 35; ! systemctl is-active db\n' >postinst; chmod 755 postinst
		cd ../..; dpkg-deb --build slow; dpkg -i slow.deb`)
	m.awaits(t, "sudo regent logs db", "nobody has started db.service again")
	m.awaits(t, "sudo regent status --check; sudo systemctl is-active db", "all is well")
}

func TestShutdownKeepsTheOrderOfAGroup(t *testing.T) {
	t.Parallel()
	for name, order := range map[string]string{"plain": "", "contrary": "After=web.service", "after the node": "After=regent.service", "before the node": "Before=regent.service"} {
		t.Run(name, func(t *testing.T) {
			if order != "" {
				rig.Slow(t)
			}
			t.Parallel()
			const note = "ExecStop=/bin/sh -c 'mountpoint -q /mnt && ip address | grep -q 10.0.0.9 && echo %N >>/stops'"
			m := alone(t, "db: {unit: db.service, floating_ip: 10.0.0.9/24}\nweb: {unit: web.service, with: [db]}",
				"db.service\n[Unit]\n"+order+"\n"+sleeper+note, "web.service\n"+sleeper+"ExecStop=/bin/sleep 2\n"+note,
				"mnt.mount\n[Mount]\nWhat=none\nWhere=/mnt\nType=tmpfs\nOptions=_netdev")
			m.asRoot(t, `ip link add eth0 type veth peer name peer; ip link set peer up; ip link set eth0 up; ip address add 10.0.0.1/24 dev eth0
				touch /stops; systemctl start mnt.mount remote-fs.target`)
			m.startApps(t, "web")
			stops, err := os.Open("/proc/" + m.pid + "/root/stops")
			rig.Check(t, err)
			defer func() { _ = stops.Close() }()
			_, _ = m.try("sudo systemctl exit")
			wait.Seeing(t, "web stops before db, and the node ends", func() (string, bool) {
				text := make([]byte, 100)
				n, _ := stops.ReadAt(text, 0)
				return string(text[:n]), string(text[:n]) == "web\ndb\n" && !m.has("regent")
			})
		})
	}
}
