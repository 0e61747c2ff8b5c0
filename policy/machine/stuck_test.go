package machine

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/status"
)

func TestStuckProcess(t *testing.T) {
	blocked := func(r *rig) bool {
		a := r.m.Status().Apps[0]
		return a.State == status.AppBlocked && a.Cause == status.CauseStuck && strings.Contains(a.Error, "process 4711")
	}
	t.Run("a node that shuts down keeps the app and its lease", func(t *testing.T) {
		r := newRig(t)
		run, _ := r.owns()
		r.call(VerbShutdown)
		r.step(Stuck{Run: run, PID: 4711})
		r.pass(time.Minute)
		r.noWrite()
		if !blocked(r) || r.m.Fence() <= r.now || r.m.KillDeadline() == 0 || r.m.fullHeartbeat(nil).Apps[0].Stuck != 4711 {
			t.Fatalf("status: %+v", r.m.Status())
		}
		r.step(Exited{Run: run})
		r.step(Stuck{Run: run, PID: 4711}) // this report arrives late
		r.write(OpClose)
		if blocked(r) {
			t.Error("the app is still blocked")
		}
	})
	t.Run("a standby shows it, and waits", func(t *testing.T) {
		r := newRig(t)
		r.follow().says(func(ab *AppHeartbeat) { ab.Stuck = 4711 })
		r.pass(time.Minute)
		r.quiet()
		if !blocked(r) {
			t.Errorf("status: %+v", r.m.Status())
		}
	})
}
