//go:build linux

package install

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

// site is the app of docs/data.md. Its rows are the lines of one file.
type site struct {
	t    *testing.T
	rows []string

	config string // the app's block
}

const twoMachines = `hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}
servers: [regent@a, regent@b]
arbiter: regent@c
`

var blockWithCopies = regexp.MustCompile("```yaml\n([^`]*copy_every[^`]*)```")

// newSite makes the directory on the machines, and takes the guide's first app with copies.
func newSite(t *testing.T, machines ...*machine) *site {
	for _, m := range machines {
		m.asRoot(t, "mkdir -p /srv/www")
	}
	return &site{t: t, config: blockWithCopies.FindStringSubmatch(read(t, "docs/data.md"))[1]}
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
	m.awaits(w.t, "sudo regent status | grep -E 'waits for (its data|regent@)'", why)
	equal(w.t, "the unit and the address on "+m.name, m.run(w.t, "sudo systemctl is-active nginx || ip -o address show to 10.0.0.9"), "inactive")
}

// isCopiedTo waits until regent has copied all rows to a standby.
func (w *site) isCopiedTo(standby *machine) {
	w.t.Helper()
	standby.awaits(w.t, `echo "<$(cat /srv/www/rows)>"`, "<"+strings.Join(w.rows, "\n")+">")
}

// copyByHand is a user's own way to copy.
func (w *site) copyByHand(from, to *machine) {
	w.t.Helper()
	archive := from.asRoot(w.t, "tar -C /srv/www -c . | base64")
	to.run(w.t, "cd /srv; sudo sh -ec 'mkdir new; base64 -d | tar -C new -x; rm -r www; mv new www'", archive)
}

// copies copies by hand while the app runs.
func (w *site) copies(owner, standby *machine) {
	w.t.Helper()
	w.copyByHand(owner, standby)
	owner.awaits(w.t, "sudo regent status --check", "all is well")
}

// TestOwnCopies has no copy_every: the user copies the data, on two machines and an arbiter.
func TestOwnCopies(t *testing.T) {
	t.Parallel()
	a, b, c, hub := boot(t, "a"), boot(t, "b"), boot(t, "c"), boot(t, "hub")
	connect(t, hub, a, b, c)
	w := &site{t: t, config: "apps:\n  web: {unit: nginx.service, floating_ip: 10.0.0.9/24, data: /srv/www, nodes: all}\n"}
	for _, m := range []*machine{a, b, c} {
		m.run(t, "sudo dpkg -i *.deb; sudo mkdir -p /srv/www")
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
	b.fails(t, "sudo regent takeover web --to regent@b", "--lose-data")
	b.asRoot(t, "regent stop web")
	w.copyByHand(a, b)
	b.asRoot(t, "regent drain regent@a; regent start web; regent undrain regent@a")
	w.runsOn(b)
	if scope.Short(t) {
		return
	}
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
		m.asRoot(t, "sed -i 's/nodes: all/&, max_lag: 10s/' /etc/regent/cluster.yaml")
	}
	a.run(t, "sudo regent reload --all")
	withoutA("but max_lag is 10s")
}
