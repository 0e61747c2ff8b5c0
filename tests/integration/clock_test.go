//go:build linux

package integration

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

// shiftedClock is an extra file for Go's package time. It makes the wall clock of the process wrong
// by some seconds. Monotonic clocks stay right, as on a machine with a wrong date.
const shiftedClock = `package time

import "syscall"

var clockShift = func() (sec int64) {
	text, _ := syscall.Getenv("REGENT_TEST_CLOCK")
	sign := int64(1)
	for i := 0; i < len(text); i++ {
		if text[i] == '-' {
			sign = -1
			continue
		}
		sec = sec*10 + int64(text[i]-'0')
	}
	return sign * sec
}()
`

// programWithClock builds regent with a wall clock that an environment variable can change.
func programWithClock(t *testing.T) string {
	t.Helper()
	root, err := exec.Command("go", "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	source := filepath.Join(strings.TrimSpace(string(root)), "src", "time")
	text, err := os.ReadFile(filepath.Join(source, "time.go"))
	if err != nil {
		t.Fatal(err)
	}
	const now = "func Now() Time {\n\tsec, nsec, mono := runtimeNow()\n"
	if strings.Count(string(text), now) != 1 {
		t.Fatal("time.Now of this Go is another one: the test does not know how to set it off")
	}
	return build(t, "../..", "./cmd/regent", "-overlay", overlay(t, map[string]string{
		filepath.Join(source, "time.go"):         strings.Replace(string(text), now, now+"\tsec += clockShift\n", 1),
		filepath.Join(source, "regent_shift.go"): shiftedClock,
	}))
}

// overlay replaces the contents of some source files for a build. It returns the value for go
// build's -overlay flag.
func overlay(t *testing.T, files map[string]string) string {
	t.Helper()
	dir, replace := t.TempDir(), map[string]string{}
	for path, text := range files {
		replace[path] = filepath.Join(dir, strings.ReplaceAll(path, "/", "_"))
		if err := os.WriteFile(replace[path], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	table, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	list := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(list, table, 0o600); err != nil {
		t.Fatal(err)
	}
	return list
}

// TestWrongDates: the dates of the machines are wrong by decades, and outside the validity of the
// certificates. The cluster must still form, fail over and take over, since no decision uses the
// wall clock.
func TestWrongDates(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: builds the whole program with another clock: make long")
	}
	t.Parallel()
	m := newHost(t)
	clients := m.configure("three.yaml", threeOnes+sleeper, three...)
	shifted, env := programWithClock(t), m.env
	const year = 365 * 24 * time.Hour
	boot := func(n string) *process {
		off := map[string]time.Duration{"node1@lxw": -50 * year, "node2@lxw": 0, "node3@lxw": 90 * year}[n]
		set := append(env[:len(env):len(env)], fmt.Sprintf("REGENT_TEST_CLOCK=%d", int64(off.Seconds())))
		return start(t, m.dir, set, shifted, "node", "--sname", n, "--config", "three.yaml", "--start", "myapp")
	}
	nodes := map[string]*process{}
	for _, n := range three {
		nodes[n] = boot(n)
	}
	at := clients["node2@lxw"]
	m.until("the first node runs it", at, runsWhere("node1@lxw", "normal"))
	begun := time.Now() // read the clock first, because kill() also waits for the warden
	nodes["node1@lxw"].kill()
	m.until("another runs it", at, runsWhere("", "failover"))
	if took := time.Since(begun); took < 2*time.Second {
		t.Errorf("the failover took %v, less than its Timeout", took)
	}
	nodes["node1@lxw"] = boot("node1@lxw")
	m.until("the first node has it back", at, runsWhere("node1@lxw", "takeover"))
	for n, p := range nodes {
		if code := p.terminate(); code != 0 {
			t.Errorf("%s ended with %d", n, code)
		}
	}
	for n, year := range map[string]string{"node1@lxw": "time=1976-", "node3@lxw": "time=2116-"} {
		if log := nodes[n].errOut.String(); !strings.Contains(log, year) {
			t.Errorf("the date of %s is not off: no %q in its log:\n%s", n, year, log)
		}
	}
}
