package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble/fault"
)

func TestAnAppThatKeepsCrashingIsNeverWell(t *testing.T) {
	t.Parallel()
	for _, every := range []time.Duration{4 * time.Second, 70 * time.Second} {
		c := threeNodes(t, policy.Restart{Max: 3, Within: time.Second, Backoff: 100 * time.Millisecond}, "n1", "n2", "n3")
		isWell := func() bool { return explain.Check(c.node("n3").document()).Level == explain.AllWell }
		for crash := 1; crash <= 4; crash++ {
			c.node("n1").crash("", false)
			for range every / time.Second {
				c.run(time.Second)
				if crash == 1 && !isWell() || crash >= 3 && isWell() {
					t.Fatalf("every %v, after crash %d: %+v", every, crash, explain.Check(c.node("n3").document()))
				}
			}
		}
		c.run(75 * time.Second)
		if left := explain.Troubles(c.node("n3").document()); len(left) > 0 {
			t.Errorf("every %v, long after the last crash: %+v", every, left)
		}
	}
}

func TestAFailedStartAfterEachCrashHidesNoCrashes(t *testing.T) {
	t.Parallel()
	onlyN1 := func(s *policy.Spec) { s.Groups = s.Groups[:1] }
	c := threeNodesWith(t, onlyN1, policy.Restart{Max: 3, Within: time.Second, Backoff: 100 * time.Millisecond}, "n1")
	n1 := c.node("n1")
	for range 3 {
		n1.failStart = 1
		n1.crash("", false)
		c.run(40 * time.Second)
	}
	if v := explain.Check(n1.document()); v.Level != explain.Degraded {
		t.Errorf("between two crashes: %+v", v)
	}
	c.run(time.Minute)
	if left := explain.Troubles(n1.document()); len(left) > 0 {
		t.Errorf("long after the last crash: %+v", left)
	}
}

func TestAWorkerMayEndWithoutAnErrorEveryFewMinutes(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "n1@h")
	c.apps = []machine.AppConfig{{App: "myapp", Defined: true, Type: policy.Permanent, Restart: policy.Restart{Max: 3, Within: time.Second}}}
	n1 := c.node("n1")
	n1.boot()
	c.settle()
	c.starts("n1")
	for range 4 {
		before := n1.runOf("myapp")
		n1.crash("", true)
		c.run(70 * time.Second)
		if found := explain.Troubles(n1.document()); len(found) > 0 || n1.runOf("myapp") <= before {
			t.Fatalf("instance %d follows %d: %+v", n1.runOf("myapp"), before, found)
		}
	}
}

func TestTheFaultOfACleanupDoesNotDependOnItsWords(t *testing.T) {
	t.Parallel()
	for want, text := range map[fault.Fault]string{fault.Unmount: "busy", fault.Other: "the script says: can't unmount /srv"} {
		c := threeNodes(t, policy.Restart{}, "n1", "n2", "n3")
		n1 := c.node("n1")
		n1.step(machine.CleanupFailed{Run: n1.runOf("myapp"), Error: text, Fault: want})
		n1.crash("", false)
		c.run(5 * time.Second)
		c.allSay(t, string(want), func(a status.App) bool { return a.Fault == want && a.Candidate("n1@h").Fault == want })
	}
}
