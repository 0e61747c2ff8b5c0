//go:build linux

package install

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// wiki is the app of docs/data.md. Its rows are the lines of one file.
type wiki struct {
	t    *testing.T
	cron string // the command that cron would run once a minute
	rows []string
}

// wikiMachine has the unit, and a stand-in for ssh: the machines have no sshd.
const wikiMachine = `mkdir -p /srv/wiki /etc/systemd/system/wiki.service.d; cd /etc/systemd/system
printf '[Service]\nExecStart=/bin/sleep infinity\n' >wiki.service
printf '[Socket]\nListenStream=22\nAccept=yes\n[Install]\nWantedBy=multi-user.target\n' >shell.socket
printf '[Service]\nStandardInput=socket\nStandardError=journal\nExecStart=-/bin/sh -c "read line; exec $$line"\n' >shell@.service
printf '#!/bin/bash -e\nexec 3<>/dev/tcp/$1/22; shift; echo "$*" >&3; cat <&0 >&3 2>&- & cat <&3; kill $! 2>&- || true\n' >/usr/local/bin/ssh; chmod +x /usr/local/bin/ssh
systemctl enable --now shell.socket`

var recipeBlock = regexp.MustCompile("(?ms)^ *```\\w*\n(.*?)^ *```$")

func (w *wiki) write(m *machine, row string) {
	w.t.Helper()
	m.asRoot(w.t, "echo "+row+" >>/srv/wiki/rows")
	w.rows = append(w.rows, row)
}

// runsOn waits until the app runs on a machine, which must have all rows.
func (w *wiki) runsOn(m *machine) {
	w.t.Helper()
	m.awaits(w.t, "sudo systemctl is-active wiki && sudo regent why wiki", "wiki runs on regent@"+m.name)
	equal(w.t, "the rows on "+m.name, m.run(w.t, "cat /srv/wiki/rows"), strings.Join(w.rows, "\n"))
}

// waitsOn waits until a machine is the only one left. It must neither start the app nor take the address.
func (w *wiki) waitsOn(m *machine, why string) {
	w.t.Helper()
	m.awaits(w.t, "sudo regent status | grep 'waits for its data'", why)
	equal(w.t, "the unit and the address on "+m.name, m.run(w.t, "sudo systemctl is-active wiki || ip -o address show to 10.0.0.100"), "inactive")
}

// copies runs the job of cron on the owner, where it must do nothing, and on the standby.
func (w *wiki) copies(owner, standby *machine) {
	w.t.Helper()
	for _, m := range []*machine{owner, standby} {
		m.asRoot(w.t, w.cron)
		equal(w.t, "the rows on "+m.name, m.run(w.t, "cat /srv/wiki/rows"), strings.Join(w.rows, "\n"))
	}
	owner.awaits(w.t, "sudo regent status --check", "all is well")
}

// TestRsyncRecipe follows the recipe for two machines in docs/data.md through three accidents.
func TestRsyncRecipe(t *testing.T) {
	t.Parallel()
	a, b, c, hub := boot(t, "a"), boot(t, "b"), boot(t, "c"), boot(t, "hub")
	connect(t, hub, a, b, c)
	_, recipe, _ := strings.Cut(read(t, "docs/data.md"), "## Two machines without a shared disk")
	var blocks []string
	for _, block := range recipeBlock.FindAllStringSubmatch(recipe, -1) {
		blocks = append(blocks, regexp.MustCompile(`(?m)^   `).ReplaceAllString(block[1], ""))
	}
	config, script, crontab, dropIn, move := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4]
	w := &wiki{t: t, cron: strings.TrimPrefix(crontab, "* * * * * root ")}
	for _, m := range []*machine{a, b} {
		m.asRoot(t, wikiMachine)
		m.run(t, "sudo tee /usr/local/sbin/copy-wiki; sudo chmod +x /usr/local/sbin/copy-wiki", script)
		m.run(t, "sudo tee /etc/systemd/system/wiki.service.d/override.conf; sudo systemctl daemon-reload", dropIn)
	}
	for _, m := range []*machine{a, b, c} {
		m.run(t, "sudo dpkg -i *.deb")
	}
	a.run(t, "cat >cluster.yaml; sudo regent init cluster.yaml", config)
	for _, m := range []*machine{b, c} {
		m.run(t, "sudo regent join", a.run(t, "sudo regent invite 2>/dev/null"))
	}
	w.write(a, "first")
	a.awaits(t, "sudo regent start wiki", "")
	w.runsOn(a)
	w.copies(a, b)

	t.Log("a planned move loses nothing")
	w.write(a, "before-the-move")
	b.asRoot(t, move)
	w.runsOn(b)
	w.copies(b, a)

	t.Log("the owner's file system vanishes")
	b.asRoot(t, "mount -t tmpfs none /srv/wiki")
	equal(t, "the copy", a.run(t, "sudo "+strings.TrimSpace(w.cron)+" 2>&1 || cat /srv/wiki/rows"), "the owner's /srv/wiki has no stamp\n"+strings.Join(w.rows, "\n"))
	b.asRoot(t, "umount -l /srv/wiki")
	w.copies(b, a)

	cutA := func() { hub.asRoot(t, "ip link set to-a nomaster") }
	waitsForA := func(why string) {
		t.Helper()
		w.waitsOn(b, why)
		hub.asRoot(t, "ip link set to-a master br0")
		w.runsOn(a)
		w.copies(a, b)
	}
	withoutA := func(why string) {
		t.Helper()
		b.awaits(t, "sudo regent status --check || true", why)
		cutA()
		waitsForA(why)
	}

	t.Log("a stale machine returns first")
	b.reboot(t, func() { b.signal(t, syscall.SIGKILL) }, func() {
		w.runsOn(a)
		w.write(a, "while-b-is-off")
		cutA()
	})
	waitsForA("from before the last owner")

	t.Log("an empty machine joins")
	b.asRoot(t, "systemctl stop regent; rm -r /srv/wiki*; mkdir /srv/wiki; systemctl start regent")
	withoutA("is empty or missing")

	t.Log("the copying has stopped")
	w.write(a, "never-copied")
	for _, m := range []*machine{a, b, c} {
		m.asRoot(t, "sed -i 's/max_lag: 15m/max_lag: 10s/' /etc/regent/cluster.yaml")
	}
	a.run(t, "sudo regent reload --all")
	withoutA("but max_lag is 10s")
}
