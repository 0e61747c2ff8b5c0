//go:build linux

package install

import (
	"fmt"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
)

// page has the sections of a document that the test has not followed yet.
type page struct {
	sections []string
	machines map[string]*machine
}

// overSSH matches a line that gives its output to a command on another machine.
var overSSH = regexp.MustCompile(`^(.*) \| ssh (\w+) (.*)$`)

// run runs a block on a machine. The machines have no sshd, so the test carries the output over.
func (p *page) run(t *testing.T, m *machine, script string) (out string) {
	t.Helper()
	if !strings.Contains(script, "| ssh ") {
		return m.run(t, script)
	}
	for line := range strings.SplitSeq(strings.TrimSpace(script), "\n") {
		if ssh := overSSH.FindStringSubmatch(line); ssh != nil {
			out += p.machines[ssh[2]].run(t, ssh[3], m.run(t, ssh[1])+"\n") + "\n"
		} else {
			out += m.run(t, line) + "\n"
		}
	}
	return out
}

func contains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Fatalf("%q is missing in:\n%s", part, text)
		}
	}
}

// refuses runs a command that must fail with a text, and must install nothing.
func (m *machine) refuses(t *testing.T, script, input, text string) {
	t.Helper()
	const files = "sudo sh -c 'cat /etc/regent/* | cksum; systemctl is-enabled regent; true' 2>&1"
	before := m.run(t, files)
	out, err := m.try(script, input)
	if contains(t, out, text); err == nil || m.run(t, files) != before {
		t.Fatalf("%s$ %s\n%s\nhas succeeded, or has changed a file (%v)", m.name, script, out, err)
	}
}

var block = regexp.MustCompile("(?m)^(?:<!-- on (.*) -->\n)?```(yaml)?\n((?s:.*?))^```$")

// follow runs the blocks of the next section with blocks. A comment before each block names its machines.
// After each machine, follow calls the functions. It returns the output.
func (p *page) follow(t *testing.T, heading string, after ...func(*machine)) (out string) {
	t.Helper()
	t.Log(heading)
	for !block.MatchString(p.sections[0]) {
		p.sections = p.sections[1:]
	}
	section := p.sections[0]
	p.sections = p.sections[1:]
	equal(t, "the next section", strings.Split(section, "\n")[0], heading)
	for _, b := range block.FindAllStringSubmatch(section, -1) {
		script := b[3]
		if b[2] == "yaml" {
			script = "cat >cluster.yaml <<'EOF'\n" + b[3] + "EOF"
		}
		if b[1] == "" {
			t.Fatalf("no comment names the machines for:\n%s", b[3])
		}
		for name := range strings.FieldsSeq(b[1]) {
			out += p.run(t, p.machines[name], script)
			for _, f := range after {
				f(p.machines[name])
			}
		}
	}
	t.Log(out)
	return out
}

func property(name string) string { return "sudo systemctl show regent --value -p " + name }

// appProcess prints the process id of myapp, on the machine where it runs.
const appProcess = "busybox pidof sleep"

// from returns the sections of a page from one heading on, on the same machines.
func (p *page) from(t *testing.T, name, heading string) *page {
	sections := regexp.MustCompile(`\n###? `).Split(read(t, name), -1)
	i := slices.IndexFunc(sections, func(s string) bool { return strings.HasPrefix(s, heading+"\n") })
	if i < 0 {
		t.Fatalf("%s lacks the heading %q", name, heading)
	}
	return &page{sections[i:], p.machines}
}

// TestInstall makes mistakes in the steps of docs/install.md, and tests the packages and the archive, up to their removal.
// In between, it adds, replaces and removes a machine, and replaces the cookie, as docs/maintenance.md says.
func TestInstall(t *testing.T) {
	t.Parallel()
	a, b, c, d, stranger := boot(t, "a"), boot(t, "b"), boot(t, "c"), boot(t, "d"), boot(t, "stranger")
	connect(t, stranger, a, b, c, d)
	p := &page{machines: map[string]*machine{"a": a, "b": b, "c": c, "d": d}}
	at := func(name, heading string, after ...func(*machine)) string {
		t.Helper()
		return p.from(t, name, heading).follow(t, heading, after...)
	}
	const first, other = "docs/install.md", "docs/unattended.md"
	maintenance := p.from(t, "docs/maintenance.md", "Add a machine")

	p.download(t)
	for _, m := range []*machine{a, b, c} {
		m.fails(t, "sudo systemctl is-active regent", "inactive")
		m.asRoot(t, "install -m 644 /src/bin/packages/*_"+runtime.GOARCH+".image.tar .") // for the examples
	}
	equal(t, "systemd-analyze verify", a.run(t, "sudo systemd-analyze verify regent.service"), "")
	a.run(t, "cat >cluster.yaml", guide.Cluster(t))
	a.refuses(t, "regent init cluster.yaml", "", "with sudo")
	a.refuses(t, "sed s/10.0.0.1/10.0.0.7/ cluster.yaml | sudo regent init /dev/stdin", "", "10.0.0.7, which this machine does not have")
	contains(t, at(first, "4. Start the first machine"), "1 of 3 voters is up", "sudo regent invite | ssh b sudo regent join")
	a.awaits(t, property("StatusText"), "no quorum: 1 of 3 voters is up") // such a node has started, and feeds the watchdog
	fed := a.run(t, property("WatchdogTimestampMonotonic"))

	token := a.run(t, "sudo regent invite") + "\n"
	b.refuses(t, "sudo regent init /dev/stdin", a.run(t, "cat cluster.yaml"), "regent@a runs, so the cluster exists already")
	const closePort = "sudo nft 'add table inet shut; add chain inet shut input { type filter hook input priority filter; }; add rule inet shut input tcp dport %d reject'"
	a.run(t, fmt.Sprintf(closePort, 6222))
	b.refuses(t, "sudo regent join", token, "regent@a: 10.0.0.1:6222 does not answer")
	a.run(t, "sudo nft delete table inet shut")
	a.awaits(t, "test $("+property("WatchdogTimestampMonotonic")+") -gt "+fed, "")
	contains(t, at(first, "5. Invite the others"), "2 of 3 voters are up", "ssh c sudo regent join", "quorum ok", "sudo regent start myapp")
	a.awaits(t, "sudo test -e /etc/regent/cluster.yaml.applied", "") // the node writes it when it has its first lease
	c.run(t, fmt.Sprintf(closePort, 4222))
	a.refuses(t, "sudo regent init cluster.yaml", "", "regent@c runs, but 10.0.0.3:4222 does not answer")
	c.run(t, "sudo nft delete table inet shut")
	b.run(t, "sudo regent start myapp")

	t.Log("a repetition changes nothing")
	processes := property("MainPID") + "; sudo cat /etc/regent/cookie"
	was := a.run(t, processes) + b.run(t, processes)
	contains(t, a.run(t, "sudo regent init cluster.yaml")+b.run(t, "sudo regent join", token), "quorum ok", "sudo regent doctor")
	equal(t, "the nodes and their cookies", a.run(t, processes)+b.run(t, processes), was)
	for _, m := range []*machine{a, b} {
		m.fails(t, "sudo journalctl | grep -F -e regent-invite -f /dev/fd/3 3<<EOF\n$(sudo cat /etc/regent/cookie)\nEOF", "")
	}

	a.awaits(t, property("StatusText"), "regent@a runs myapp")
	a.fails(t, "regent status", "Run the command with sudo")
	stranger.awaits(t, "timeout 5 bash -c 'head -n 1 </dev/tcp/10.0.0.1/4222'", `"tls_verify":true`) // so the first set-up needs no firewall

	t.Run("examples", func(t *testing.T) { testExamples(t, map[string]*machine{"a": a, "b": b, "c": c}) })

	at(other, "How do I run a node without the packages?")
	d.refuses(t, "sudo regent join", token, "the host name d is in no list")
	a.run(t, "sed -i 's/c: 10.0.0.3/&, d: 10.0.0.4/' cluster.yaml")
	was = a.run(t, processes) + b.run(t, processes)
	contains(t, maintenance.follow(t, "Add a machine"), "as seen by regent@d, quorum ok")
	a.awaits(t, "sudo regent apps", "regent@c > regent@d")
	a.awaits(t, "sudo regent status --check", "all is well")
	equal(t, "the nodes after a machine was added", a.run(t, processes)+b.run(t, processes), was)

	c.run(t, "sudo systemctl stop regent; sudo rm -r /etc/regent /var/lib/regent")
	contains(t, maintenance.follow(t, "Replace a lost machine"), "as seen by regent@c, quorum ok", "regent@c  passed")
	d.run(t, "sudo systemctl stop regent")

	t.Log("an upgrade of the package leaves the node and the app alone")
	state := property("MainPID") + ";" + appProcess + "; sudo cat /etc/regent/cluster.yaml"
	before := a.run(t, state)
	a.run(t, "dpkg-deb -R regent_*.deb new; sed -i 's/^Version: .*/Version: 9999/' new/DEBIAN/control; dpkg-deb --root-owner-group -Znone -b new new.deb")
	if out := a.run(t, "sudo dpkg -i new.deb"); !strings.Contains(out, "systemctl restart regent") {
		t.Errorf("the upgrade does not ask for a restart:\n%s", out)
	}
	equal(t, "after the upgrade", a.run(t, state), before)
	a.awaits(t, "sudo readlink /proc/$("+property("MainPID")+")/exe", "(deleted)")
	before = b.run(t, property("MainPID"))
	b.run(t, "sudo rpm -U --force regent_*.rpm")
	equal(t, "the node after the upgrade of the rpm", b.run(t, property("MainPID")), before)

	t.Log("systemd lets the warden of a killed node do its work, and starts the node again")
	a.run(t, "sudo systemctl kill --kill-who=main --signal=KILL regent")
	a.awaits(t, property("NRestarts"), "1")
	a.awaits(t, property("StatusText"), "regent@a runs")
	a.awaits(t, "sudo journalctl -u regent", "the warden has certified")
	b.awaits(t, "sudo regent events", "proved by its warden")

	t.Log("a reload")
	a.run(t, "sudo cat /etc/regent/cluster.yaml >good.yaml; echo 'nonsense: [' | sudo tee -a /etc/regent/cluster.yaml")
	a.fails(t, "sudo systemctl reload regent", "failed")
	a.run(t, "sed s/infinity/999999/ good.yaml | sudo tee /etc/regent/cluster.yaml")
	a.run(t, "sudo systemctl reload regent")
	a.awaits(t, "busybox ps", "sleep 999999")
	contains(t, a.run(t, "sudo regent undrain a"), "regent@a is a full voter")
	a.run(t, "sed -i s/infinity/888888/ cluster.yaml")
	contains(t, at(first, "How do I change something?"), "regent@d does not answer")
	a.awaits(t, "busybox ps", "sleep 888888")
	c.run(t, "bash -c ': </dev/tcp/127.0.0.1/9180'")

	d.run(t, "sudo systemctl start regent")
	d.awaits(t, "sudo regent status", "as seen by regent@d, quorum ok")
	a.run(t, "sed -i 's/, d: 10.0.0.4//' cluster.yaml")
	maintenance.follow(t, "Remove a machine")
	a.awaits(t, "sudo regent status --check", "all is well")
	a.awaits(t, "! sudo regent apps | grep regent@d", "")
	before = a.run(t, appProcess)
	contains(t, maintenance.follow(t, "Replace the cookie"), "is refused now")
	b.awaits(t, "sudo regent status --check", "all is well")
	equal(t, "the app after the cookie was replaced", a.run(t, appProcess), before)

	removed := func(m *machine) {
		m.fails(t, "busybox pidof regent sleep", "")
		equal(t, "files that are left", m.run(t, "sudo find /usr/bin /etc/systemd /usr/lib/systemd /run -name 'regent*'"), "")
	}
	at(other, "How do I remove regent?", removed)
	const removeRPM = "sudo rpm -e regent"
	contains(t, read(t, other), removeRPM)
	b.run(t, removeRPM)
	removed(b)
}

// TestDefaultConfiguration: the service starts without any setup, and a start that fails says so.
func TestDefaultConfiguration(t *testing.T) {
	t.Parallel()
	m := boot(t, "alone")
	m.run(t, "sudo dpkg -i regent_*.deb; sudo systemctl start regent")
	m.awaits(t, "sudo regent status", "quorum ok")
	m.awaits(t, property("StatusText"), "regent@alone runs no app")
	m.refuses(t, "sudo regent init /dev/stdin", "servers: [regent@alone]", "already belongs to a cluster: /var/lib/regent")
	m.run(t, block.FindStringSubmatch(read(t, "docs/monitoring.md")[strings.Index(read(t, "docs/monitoring.md"), "<!-- on a"):])[3])
	m.awaits(t, "sudo journalctl -u regent-notify", "ready: messages from now on")
	m.run(t, "sudo systemctl stop regent")
	equal(t, "the result of the stop", m.run(t, property("Result")), "success")

	m.run(t, "echo 'REGENT_FLAGS=--sname regent --server nats://127.0.0.1:1' | sudo tee /etc/regent/node.env; sudo rm -r /var/lib/regent; sudo systemctl start regent")
	m.awaits(t, property("StatusText"), "not connected to NATS yet")
	m.fails(t, "sudo regent status", "the node is not connected yet")

	m.run(t, "echo 'REGENT_FLAGS=--sname regent --http 127.0.0.1:4222' | sudo tee /etc/regent/node.env")
	m.fails(t, "sudo systemctl restart regent", "failed")
}

// TestInitWithAnotherName: the service gets the node's name from the file.
func TestInitWithAnotherName(t *testing.T) {
	t.Parallel()
	m := boot(t, "web")
	m.run(t, "sudo dpkg -i regent_*.deb")
	for range 2 {
		contains(t, m.run(t, "sudo regent init /dev/stdin", "servers: [main@web.example.org]\nhosts: {web.example.org: 127.0.0.1}"), "as seen by main@web.example.org, quorum ok")
	}
}
