//go:build linux

package integration

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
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

// TestWrongDates: the dates of the machines are wrong by decades, and outside the validity of the
// certificates. The cluster must still form, fail over and take over, since no decision uses the
// wall clock.
func TestWrongDates(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: builds the whole program with another clock: make long")
	}
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	shifted := rig.RegentWithClock(t, "clockShift", shiftedClock)
	const year = 365 * 24 * time.Hour
	dates := map[string]string{}
	boot := func(n string) *rig.Process {
		off := map[string]time.Duration{"node1@lxw": -50 * year, "node2@lxw": 0, "node3@lxw": 90 * year}[n]
		dates[n] = fmt.Sprintf("time=%d-", time.Now().Add(off).Year())
		cmd := m.Command(shifted, "node", "--sname", n, "--config", "three.yaml", "--start", "myapp")
		cmd.Env = append(cmd.Env, fmt.Sprintf("REGENT_TEST_CLOCK=%d", int64(off.Seconds())))
		return rig.Start(t, cmd)
	}
	nodes := map[string]*rig.Process{}
	for _, n := range three {
		nodes[n] = boot(n)
	}
	at := clients["node2@lxw"]
	m.Until("the first node runs it", at, runsWhere("node1@lxw", "normal"))
	begun := time.Now()
	nodes["node1@lxw"].Kill()
	m.Until("another runs it", at, runsWhere("", "failover"))
	if took := time.Since(begun); took < 2*time.Second {
		t.Errorf("the failover took %v, less than its Timeout", took)
	}
	nodes["node1@lxw"] = boot("node1@lxw")
	m.Until("the first node has it back", at, runsWhere("node1@lxw", "takeover"))
	for n, p := range nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%s ended with %d", n, code)
		}
	}
	for n, year := range dates {
		if log := nodes[n].Stderr(); !strings.Contains(log, year) {
			t.Errorf("the date of %s is not off: no %q in its log:\n%s", n, year, log)
		}
	}
}
