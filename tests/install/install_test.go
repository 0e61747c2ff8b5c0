//go:build linux

package install

import (
	"regexp"
	"strings"
	"testing"
)

// page has the sections of a document that the test has not followed yet.
type page struct {
	sections []string
	machines map[string]*machine
}

var block = regexp.MustCompile("(?m)^(?:<!-- on (.*) -->\n)?```(yaml)?\n((?s:.*?))^```$")

// follow runs the blocks of the next section with blocks. A comment before each block names its machines.
// After each machine, follow calls the functions.
func (p *page) follow(t *testing.T, heading string, after ...func(*machine)) {
	t.Helper()
	t.Log(heading)
	for !block.MatchString(p.sections[0]) {
		p.sections = p.sections[1:]
	}
	section := p.sections[0]
	p.sections = p.sections[1:]
	equal(t, "the next section", strings.Split(section, "\n")[0], heading)
	var out string
	for _, b := range block.FindAllStringSubmatch(section, -1) {
		script, input := b[3], out[strings.LastIndex(out, "\n")+1:]+"\n" // the reader pastes the last line of output
		if b[2] == "yaml" {
			script, input = "sudo tee /etc/regent/cluster.yaml", b[3]
		}
		if b[1] == "" {
			t.Fatalf("no comment names the machines for:\n%s", b[3])
		}
		for name := range strings.FieldsSeq(b[1]) {
			out = p.machines[name].run(t, script, input)
			for _, f := range after {
				f(p.machines[name])
			}
		}
	}
}

func property(name string) string { return "sudo systemctl show regent --value -p " + name }

// appProcess prints the process id of myapp, on the machine where it runs.
const appProcess = "busybox pidof sleep"

// TestInstall follows docs/install.md from its first line to its last, and checks what the page promises.
func TestInstall(t *testing.T) {
	t.Parallel()
	a, b, c, stranger := boot(t, "a"), boot(t, "b"), boot(t, "c"), boot(t, "stranger")
	connect(t, stranger, a, b, c)
	p := page{strings.Split(read(t, "docs/install.md"), "\n## "), map[string]*machine{"a": a, "b": b, "c": c}}

	p.follow(t, "1. Install the program", func(m *machine) {
		m.fails(t, "sudo systemctl is-active regent", "inactive")
		equal(t, "systemd-analyze verify", m.run(t, "sudo systemd-analyze verify regent.service"), "")
	})
	p.follow(t, "2. Share the cookie")
	p.follow(t, "3. Write the configuration")
	p.follow(t, "4. Set up the firewall")
	p.follow(t, "5. Start the nodes", func(m *machine) {
		if m == a { // a node without a quorum has started, and feeds the watchdog
			a.awaits(t, property("StatusText"), "no quorum: 1 of 3 voters is up")
			before := a.run(t, property("WatchdogTimestampMonotonic"))
			a.awaits(t, "test $("+property("WatchdogTimestampMonotonic")+") -gt "+before, "")
		}
	})
	for _, m := range p.machines {
		m.awaits(t, property("StatusText"), "runs no app")
	}
	p.follow(t, "6. Start the app")
	a.awaits(t, property("StatusText"), "regent@a runs myapp")
	a.fails(t, "regent status", "Run the command with sudo")
	for _, port := range []string{"4222", "6222"} {
		connect := "timeout 0.3 bash -c ': </dev/tcp/10.0.0.1/" + port + "'"
		b.awaits(t, connect, "")
		stranger.fails(t, connect, "")
	}
	stranger.fails(t, "bash -c ': </dev/tcp/10.0.0.1/4223'", "refused") // other ports answer

	t.Run("examples", func(t *testing.T) { testExamples(t, p.machines) })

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
	a.awaits(t, "sudo regent doctor", "ok       copies:")
	p.follow(t, "How do I change something?")
	a.awaits(t, "busybox ps", "sleep 999999")
	c.run(t, "bash -c ': </dev/tcp/127.0.0.1/9180'")

	p.follow(t, "How do I remove regent?", func(m *machine) {
		m.fails(t, "busybox pidof regent sleep", "")
		equal(t, "files that are left", m.run(t, "sudo find /usr/bin /etc/systemd /usr/lib/systemd /run -name 'regent*'"), "")
	})
	equal(t, "sections that were not followed", strings.Join(p.sections, ""), "")
}

// TestDefaultConfiguration: the service starts without any setup, and a start that fails says so.
func TestDefaultConfiguration(t *testing.T) {
	t.Parallel()
	m := boot(t, "alone")
	m.run(t, "sudo dpkg -i regent_*.deb; sudo systemctl start regent")
	m.awaits(t, "sudo regent status", "quorum ok")
	m.awaits(t, property("StatusText"), "regent@alone runs no app")
	m.run(t, block.FindStringSubmatch(read(t, "docs/monitoring.md")[strings.Index(read(t, "docs/monitoring.md"), "<!-- on a"):])[3])
	m.awaits(t, "sudo journalctl -u regent-notify", "ready: events from now on")
	m.run(t, "sudo systemctl stop regent")
	equal(t, "the result of the stop", m.run(t, property("Result")), "success")

	m.run(t, "echo 'REGENT_FLAGS=--sname regent --server nats://127.0.0.1:1' | sudo tee /etc/regent/node.env; sudo rm -r /var/lib/regent; sudo systemctl start regent")
	m.awaits(t, property("StatusText"), "not connected to NATS yet")
	m.fails(t, "sudo regent status", "the node is not connected yet")

	m.run(t, "echo 'REGENT_FLAGS=--sname regent --http 127.0.0.1:4222' | sudo tee /etc/regent/node.env")
	m.fails(t, "sudo systemctl restart regent", "failed")
}
