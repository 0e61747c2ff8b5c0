//go:build linux

package integration

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// doctorSays runs doctor until it ends with this code and prints all the texts. It returns the output.
func (m *host) doctorSays(code int, texts []string, args ...string) string {
	m.T.Helper()
	var r rig.Result
	wait.Seeing(m.T, fmt.Sprintf("doctor %v ends with %d and says %q", args, code, texts), func() (string, bool) {
		r = m.Run(append([]string{"doctor"}, args...)...)
		return fmt.Sprint(r), r.Code == code && !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(r.Out+r.ErrOut, text) })
	})
	return r.Out
}

func (m *host) script(name, text string) string {
	m.T.Helper()
	syscall.ForkLock.RLock() // a child that inherits the open file would make it "busy" for exec
	defer syscall.ForkLock.RUnlock()
	m.Write(name, text)
	if err := os.Chmod(m.File(name), 0o700); err != nil {
		m.T.Fatal(err)
	}
	return m.File(name)
}

// A healthy cluster gives no alarm. Then programs break on a standby, a voter dies, and the quorum is lost.
func TestDoctorFollowsAClusterThatBreaks(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes, three...)
	nodes := map[string]*rig.Process{}
	for _, n := range three {
		const nothing = "#!/bin/sh\n"
		m.Write(n+".yaml", fmt.Sprintf("apps: {myapp: {command: [%q, ARGUMENT], health: {exec: [%q]}, cleanup: [%q]}}",
			m.script(n+".app", "#!/bin/sh\nexec sleep 1000\n"), m.script(n+".check", nothing), m.script(n+".cleanup", nothing)))
		nodes[n] = m.Begin("node", "--sname", n, "--config", "three.yaml", "--config", n+".yaml", "--data", "data-"+n, "--start", "myapp")
	}
	m.Ready(clients, "myapp")
	m.Until("node1 runs the app", clients["node1@lxw"], func(d manager.ClusterStatus) bool { return d.Apps[0].Node == "node1@lxw" })

	healthy := []string{"ok       machines: the programs and the disk are fine on node1@lxw, node2@lxw, node3@lxw", "ok       clocks:", "ok       dates:", "ok       copies:"}
	asNode3 := []string{"--sname", "node3@lxw", "--config", "three.yaml", "--config", "node3@lxw.yaml"}
	m.doctorSays(0, healthy)
	elsewhere := newHost(t) // has the cookie, but no node files
	elsewhere.Dir = m.Dir
	elsewhere.doctorSays(0, append(healthy, "ok       ports of node3@lxw"), asNode3...)
	m.doctorSays(0, []string{"ok       programs of node2@lxw", "ok       disk of node2@lxw"}, "--on", "node2@lxw")
	m.doctorSays(1, []string{"there is no node nobody@lxw"}, "--on", "nobody@lxw")

	m.script("node3@lxw.cleanup", "#!/no/such/shell\n")
	if os.Remove(m.File("node3@lxw.app")) != nil || os.Chmod(m.File("node3@lxw.check"), 0o600) != nil {
		t.Fatal("can't break the programs")
	}
	broken := []string{"node3@lxw.app is missing", "node3@lxw.check is not executable", "chmod +x " + m.File("node3@lxw.check"), "its interpreter is missing"}
	if out := elsewhere.doctorSays(1, broken, "--server", "tls://"+clients["node1@lxw"]); strings.Contains(out, "ARGUMENT") || strings.Contains(out, "programs of node2") {
		t.Errorf("doctor says too much:\n%s", out)
	}
	m.doctorSays(1, broken, "--on", "node3@lxw")

	nodes["node3@lxw"].Kill()
	out := m.doctorSays(0, []string{"voter node3@lxw is down. If one more voter goes down, all apps stop", "systemctl start regent", "warning  copies:"})
	if strings.Contains(out, "is behind") {
		t.Errorf("a dead voter is not behind:\n%s", out)
	}
	m.doctorSays(1, []string{"node3@lxw is down"}, "--on", "node3@lxw")
	m.doctorSays(1, broken, asNode3...)

	nodes["node2@lxw"].Kill()
	noQuorum := []string{"no quorum: 1 of 3 voters", "start node2@lxw, node3@lxw", "fine on node1@lxw", "this check needs a quorum"}
	m.doctorSays(1, noQuorum, "--timeout", "1h") // doctor must not wait for the store
}

func TestDoctorNamesAFullDisk(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	small := m.File("data-node3@lxw")
	if os.Mkdir(small, 0o700) != nil || syscall.Mount("tmpfs", small, "tmpfs", 0, "size=32m,mode=700") != nil {
		t.Skip("SKIPPED: only root can mount a small disk")
	}
	t.Cleanup(func() { _ = syscall.Unmount(small, syscall.MNT_DETACH) })
	for _, n := range three {
		m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	m.Ready(clients, "myapp")
	elsewhere, server := newHost(t), "--server=tls://"+clients["node1@lxw"]
	if err := os.WriteFile(filepath.Join(small, "most"), make([]byte, 24<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	elsewhere.doctorSays(0, []string{"warning  disk of node3@lxw: disk nearly full"}, server)
	if os.WriteFile(filepath.Join(small, "rest"), make([]byte, 24<<20), 0o600) == nil {
		t.Fatal("the disk is not full")
	}
	full := []string{"failed   disk of node3@lxw: disk full", "df -h " + small}
	elsewhere.doctorSays(1, full, server)
	elsewhere.doctorSays(1, full, server, "--on", "node3@lxw")
}

// One node runs a build whose clock is 2 % too fast, and whose date is an hour ahead.
func TestDoctorFindsAFastClock(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	source, err := filepath.Abs("../../manager/node.go")
	if err != nil {
		t.Fatal(err)
	}
	text := m.Read(source)
	for right, wrong := range map[string]string{
		"return machine.Instant(samehost.Boottime())": "return machine.Instant(samehost.Boottime() / 50 * 51)",
		"return time.Now().UnixMilli()":               "return time.Now().Add(time.Hour).UnixMilli()",
	} {
		if strings.Count(text, right) != 1 {
			t.Fatalf("%s must have %q once", source, right)
		}
		text = strings.Replace(text, right, wrong, 1)
	}
	skewed := rig.BuildIn(t, rig.Path("."), "./cmd/regent", rig.Overlay(t, map[string]string{source: text}))
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	for i, program := range []string{m.Program, m.Program, skewed} {
		rig.Start(t, m.Command(program, "node", "--sname", three[i], "--config", "three.yaml", "--start", "myapp"))
	}
	m.Ready(clients, "myapp")
	m.doctorSays(1, []string{"failed   clocks: the clock of node3@lxw runs at least", "warning  dates: the date of node3@lxw is 1h0m0s ahead"})
}
