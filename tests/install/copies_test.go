//go:build linux

package install

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// has reports whether a program has a living process on the machine. A stopped or frozen process counts,
// unless regent has frozen it.
func (m *machine) has(program string) bool { return m.hasProcess(program, false) }

func (m *machine) hasProcess(program string, frozen bool) bool {
	return m.hasSuch(program, func(process string) bool { return m.isFrozen(process) == frozen })
}

// hasSuch gives counts() the directory in /proc of each living process of a program.
func (m *machine) hasSuch(program string, counts func(process string) bool) bool {
	systemd := m.systemd.Load().Process
	if systemd.Signal(syscall.Signal(0)) != nil { // while the machine is off, a process of another one may get that ID
		return false
	}
	first := fmt.Sprint("/proc/", systemd.Pid)
	proc := first + "/root/proc"
	own, _ := os.Readlink(first + "/ns/pid")
	if shown, _ := os.Readlink(proc + "/1/ns/pid"); shown != own { // a machine that boots sees the processes of all machines at first
		return false
	}
	entries, _ := os.ReadDir(proc)
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool {
		if e.Name()[0] > '9' {
			return false
		}
		stat, _ := os.ReadFile(filepath.Join(proc, e.Name(), "stat"))
		_, state, found := strings.Cut(string(stat), "("+program+") ")
		return found && state[0] != 'Z' && counts(filepath.Join(proc, e.Name()))
	})
}

// isFrozen looks at the process's cgroup and at those above it, because podman makes its own below the app's.
// The freeze of a whole machine does not count. A process whose cgroup is gone does not run either.
func (m *machine) isFrozen(process string) bool {
	text, _ := os.ReadFile(filepath.Join(process, "cgroup"))
	_, own, found := strings.Cut(string(text), "0::")
	for dir := filepath.Join(filepath.Dir(m.cgroup), strings.TrimSpace(own)); strings.HasPrefix(dir, m.cgroup+"/"); dir = filepath.Dir(dir) {
		if state, _ := os.ReadFile(filepath.Join(dir, "cgroup.freeze")); string(state) != "0\n" {
			return true
		}
	}
	return !found
}

// copies returns the machines that have the program at the same moment.
func copies(program string, machines []*machine) []*machine {
	return having(machines, func(m *machine) bool { return m.has(program) })
}

func having(machines []*machine, has func(*machine) bool) []*machine {
	lacks := func(m *machine) bool { return !has(m) }
	found := slices.DeleteFunc(slices.Clone(machines), lacks)
	if len(found) > 1 { // the program may have moved between two looks
		found = slices.DeleteFunc(found, lacks)
	}
	return found
}

// every10ms calls look() until the test ends.
func every10ms(t *testing.T, look func()) {
	var looking sync.WaitGroup
	looking.Go(func() {
		for tick := time.Tick(10 * time.Millisecond); t.Context().Err() == nil; <-tick {
			look()
		}
	})
	t.Cleanup(looking.Wait)
}

// forbidTwoCopies fails the test if two machines ever have the program.
func forbidTwoCopies(t *testing.T, program string, machines []*machine) {
	forbidTwo(t, program, func() []*machine { return copies(program, machines) })
}

func forbidTwo(t *testing.T, program string, find func() []*machine) {
	var once sync.Once
	every10ms(t, func() {
		if found := find(); len(found) > 1 {
			once.Do(func() {
				promise.Broken(t, "%s: %s runs on %s and on %s", time.Now().Format(time.StampMilli), program, found[0].name, found[1].name)
			})
		}
	})
}

// cluster has three machines with the package, and a hub that connects them. Its app is named web.
type cluster struct {
	a, b, c, hub *machine
	all          []*machine
	program      string
	topLevel     string  // more lines for the file of startEmpty
	deb          string  // for startEmpty; empty: the new package
	client       *client // nil: the app has no address
}

// newCluster prepares each machine with a script, and starts the nodes with a definition of web.
func newCluster(t *testing.T, program, web, prepare string) *cluster {
	c := bootCluster(t, program)
	c.start(t, web, prepare)
	c.settle(t)
	return c
}

func bootCluster(t *testing.T, program string) *cluster {
	c := &cluster{a: boot(t, "a"), b: boot(t, "b"), c: boot(t, "c"), hub: boot(t, "hub"), program: program}
	c.all = []*machine{c.a, c.b, c.c}
	connect(t, c.hub, c.all...)
	c.hub.asRoot(t, "tar xf regent_*.tar.gz; regent/regent cookie init --cookie-file cookie")
	return c
}

func (c *cluster) start(t *testing.T, web, prepare string) {
	cookie := c.hub.asRoot(t, "cat cookie")
	for _, m := range c.all {
		m.asRoot(t, fmt.Sprintf(`dpkg -i regent_*.deb
			echo %s | install -m 400 /dev/stdin /etc/regent/cookie
			cat >/etc/regent/cluster.yaml <<EOF
hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}
servers: [regent@a, regent@b, regent@c]
distributed:
  - {app: web, nodes: [regent@a, regent@b, regent@c]}
apps:
  web: %s
EOF
			%s
			systemctl enable --now regent`, cookie, web, prepare))
	}
	for _, m := range c.all {
		m.awaits(t, property("StatusText"), "runs no app")
	}
	wait.For(t, "at most one of the copies from before regent is left", func() bool { return len(copies(c.program, c.all)) < 2 })
	forbidTwoCopies(t, c.program, c.all)
	c.b.run(t, "sudo regent start web")
}

// runsOn waits until one of these machines has the only copy.
func (c *cluster) runsOn(t *testing.T, machines ...*machine) {
	t.Helper()
	wait.For(t, c.program+" runs on "+machines[0].name, func() bool {
		found := copies(c.program, c.all)
		return len(found) == 1 && slices.Contains(machines, found[0])
	})
}

// settle waits until the cluster can lose a machine, and web runs on a.
func (c *cluster) settle(t *testing.T) {
	t.Helper()
	c.b.awaits(t, "sudo regent doctor || true", "ok       copies:")
	contains(t, c.a.despite(t, electing, "sudo regent reset web"), "regent@a")
	c.a.awaits(t, property("StatusText"), "regent@a runs web")
	c.runsOn(t, c.a)
}
