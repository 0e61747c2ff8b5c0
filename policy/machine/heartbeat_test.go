package machine

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

// A single change triggers a heartbeat immediately. A burst of changes to many apps is batched into
// ten heartbeats per second. Each caller gets its reply after the heartbeat that carries its change.
func TestBurstOfChangesIsBatchedInHeartbeats(t *testing.T) {
	r := newRig(t, config(func(c *Config) {
		for i := range 1000 {
			c.Apps = append(c.Apps, AppConfig{App: policy.App(fmt.Sprintf("local%04d", i)), Defined: true})
		}
	}))
	id, untold := CallID(0), 0
	change := func() (told int) {
		id++
		untold++
		for _, a := range r.m.Step(r.now, Command{ID: id, Verb: VerbPermit, App: "local0000", Permitted: id%2 == 0}) {
			switch a.(type) {
			case SendHeartbeat:
				told++
			case Reply:
				untold--
			}
		}
		if told > 0 != (untold == 0) {
			t.Fatalf("change %d: %d heartbeats, %d callers wait", id, told, untold)
		}
		return told
	}
	for range 5 {
		r.jump(2 * time.Second)
		if told := change(); told != 1 {
			t.Fatalf("a single change was told %d times", told)
		}
	}
	r.jump(2 * time.Second)
	heartbeats := 0
	for range 2000 {
		r.now = r.now.Add(time.Millisecond)
		heartbeats += change()
	}
	if heartbeats < 20 || heartbeats > 31 {
		t.Errorf("2000 changes in two seconds were told by %d heartbeats", heartbeats)
	}
	if wait := r.m.Wake().Sub(r.now); untold > 0 && wait > backlogStepMax {
		t.Errorf("the last change waits for %v", wait)
	}
}
