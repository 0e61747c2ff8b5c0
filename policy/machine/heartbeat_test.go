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

// The hashes of 100 apps are many times as large as the news about one app.
func TestChangesCarryTheFilesOnlyIfTheyDiffer(t *testing.T) {
	r, other := newRig(t, as(n1)), newRig(t, as(n2), config(func(c *Config) { c.Process = "other" }))
	tell := func(in Input) (config *policy.Files) {
		r.now = r.now.Add(r.lease().Heartbeat)
		for _, a := range r.m.Step(r.now, in) {
			if send, ok := a.(SendHeartbeat); ok {
				other.step(Heard{Heartbeat: send.Heartbeat})
				config = send.Heartbeat.Config
			}
		}
		return config
	}
	r.m.sendFullTo(r.m.member(n2), false)
	tell(Tick{})
	files := policy.Files{Hashes: map[string]string{"apps.myapp": "1"}}
	if !tell(FilesRead{Files: files}).Equal(&files) {
		t.Fatal("the heartbeat lacks the new hashes")
	}
	edition := r.m.heartbeat.told.Edition
	if tell(Command{ID: 1, Verb: VerbPermit, App: r.spec.App}) != nil || r.m.heartbeat.told.Edition == edition {
		t.Error("want a new edition without the hashes")
	}
	if known := other.m.member(r.m.cfg.Self).heartbeat; known.Edition == edition || !known.Config.Equal(&files) {
		t.Errorf("the other node knows %+v", known)
	}
}
