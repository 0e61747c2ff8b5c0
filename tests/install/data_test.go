//go:build linux

package install

import (
	"regexp"
	"strings"
	"syscall"
	"testing"
)

// site is the app of docs/data.md. Its rows are the lines of one file.
type site struct {
	t    *testing.T
	cron string // the command that cron would run once a minute
	rows []string

	config string // the app's block
	move   string // the commands that move the app from a to b
}

// siteMachine has the directories, and a stand-in for ssh: the machines have no sshd.
const siteMachine = `mkdir -p /srv/www /etc/systemd/system/nginx.service.d; cd /etc/systemd/system
printf '[Socket]\nListenStream=22\nAccept=yes\n[Install]\nWantedBy=multi-user.target\n' >shell.socket
printf '[Service]\nStandardInput=socket\nStandardError=journal\nExecStart=-/bin/sh -c "read line; exec $$line"\n' >shell@.service
printf '#!/bin/bash -e\n[ $1 != -o ] || shift 2\nexec 3<>/dev/tcp/$1/22; shift; echo "$*" >&3; cat <&0 >&3 2>&- & cat <&3; kill $! 2>&- || true\n' >/usr/local/bin/ssh; chmod +x /usr/local/bin/ssh
systemctl enable --now shell.socket`

const twoMachines = `hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}
servers: [regent@a, regent@b]
arbiter: regent@c
`

var recipeBlock = regexp.MustCompile("(?ms)^ *```\\w*\n(.*?)^ *```$")

// newSite gives the machines the script and the drop-in of the recipe.
func newSite(t *testing.T, machines ...*machine) *site {
	_, recipe, _ := strings.Cut(read(t, "docs/data.md"), "## How do I keep copies on the standbys?")
	var blocks []string
	for _, block := range recipeBlock.FindAllStringSubmatch(recipe, -1) {
		blocks = append(blocks, regexp.MustCompile(`(?m)^   `).ReplaceAllString(block[1], ""))
	}
	config, script, crontab, dropIn, move := blocks[0], blocks[1], blocks[2], blocks[3], blocks[4]
	for _, m := range machines {
		m.asRoot(t, siteMachine)
		m.run(t, "sudo tee /usr/local/sbin/copy-www; sudo chmod +x /usr/local/sbin/copy-www", script)
		m.run(t, "sudo tee /etc/systemd/system/nginx.service.d/override.conf; sudo systemctl daemon-reload", dropIn)
	}
	return &site{t: t, cron: strings.TrimPrefix(crontab, "* * * * * root "), config: config, move: move}
}

func (w *site) write(m *machine, row string) {
	w.t.Helper()
	m.asRoot(w.t, "echo "+row+" >>/srv/www/rows")
	w.rows = append(w.rows, row)
}

// runsOn waits until the app runs on a machine, which must have all rows.
func (w *site) runsOn(m *machine) {
	w.t.Helper()
	m.awaits(w.t, "sudo systemctl is-active nginx && sudo regent why web", "web runs on regent@"+m.name)
	equal(w.t, "the rows on "+m.name, m.run(w.t, "cat /srv/www/rows"), strings.Join(w.rows, "\n"))
}

// waitsOn waits until a machine is the only one left. It must neither start the app nor take the address.
func (w *site) waitsOn(m *machine, why string) {
	w.t.Helper()
	m.awaits(w.t, "sudo regent status | grep 'waits for its data'", why)
	equal(w.t, "the unit and the address on "+m.name, m.run(w.t, "sudo systemctl is-active nginx || ip -o address show to 10.0.0.9"), "inactive")
}

// copies runs the job of cron on the owner, where it must do nothing, and on the standby.
func (w *site) copies(owner, standby *machine) {
	w.t.Helper()
	for _, m := range []*machine{owner, standby} {
		m.asRoot(w.t, w.cron)
		equal(w.t, "the rows on "+m.name, m.run(w.t, "cat /srv/www/rows"), strings.Join(w.rows, "\n"))
	}
	owner.awaits(w.t, "sudo regent status --check", "all is well")
}

// TestRsyncRecipe follows the recipe of docs/data.md through three accidents, on two machines and an arbiter.
func TestRsyncRecipe(t *testing.T) {
	t.Parallel()
	a, b, c, hub := boot(t, "a"), boot(t, "b"), boot(t, "c"), boot(t, "hub")
	connect(t, hub, a, b, c)
	w := newSite(t, a, b)
	for _, m := range []*machine{a, b, c} {
		m.run(t, "sudo dpkg -i *.deb")
	}
	a.run(t, "cat >cluster.yaml; sudo regent init cluster.yaml", twoMachines+w.config)
	for _, m := range []*machine{b, c} {
		m.run(t, "sudo regent join", a.run(t, "sudo regent invite 2>/dev/null"))
	}
	w.write(a, "first")
	a.awaits(t, "sudo regent start web", "")
	w.runsOn(a)
	w.copies(a, b)

	t.Log("a planned move loses nothing")
	w.write(a, "before-the-move")
	b.asRoot(t, w.move)
	w.runsOn(b)
	w.copies(b, a)

	t.Log("routine work loses nothing")
	w.write(b, "only-on-b")
	b.asRoot(t, "regent stop web && regent start web")
	w.runsOn(b)
	b.fails(t, "sudo regent drain regent@b", "keeps web")
	b.asRoot(t, "systemctl restart regent")
	w.runsOn(b)
	b.asRoot(t, "regent undrain regent@b")
	w.copies(b, a)

	t.Log("the owner's file system vanishes")
	b.asRoot(t, "mount -t tmpfs none /srv/www")
	equal(t, "the copy", a.run(t, "sudo "+strings.TrimSpace(w.cron)+" 2>&1 || cat /srv/www/rows"), "the owner's /srv/www has no stamp\n"+strings.Join(w.rows, "\n"))
	b.asRoot(t, "umount -l /srv/www")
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
	b.asRoot(t, "systemctl stop regent; rm -r /srv/www*; mkdir /srv/www; systemctl start regent")
	withoutA("is empty or missing")

	t.Log("the copying has stopped")
	w.write(a, "never-copied")
	for _, m := range []*machine{a, b, c} {
		m.asRoot(t, "sed -i 's/nodes: all/&\\n    max_lag: 10s/' /etc/regent/cluster.yaml")
	}
	a.run(t, "sudo regent reload --all")
	withoutA("but max_lag is 10s")
}
