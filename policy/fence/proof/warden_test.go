package proof

import (
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
)

var runA = NodeRun{Node: "n@h", Process: "a", TTL: time.Second}

func watching(groups ...int) *Warden[int] {
	v := &Warden[int]{}
	v.NodeRun = runA
	for _, g := range groups {
		v.Add(g)
	}
	v.MarkComplete()
	return v
}

func TestNodeProcessIsKilledFirst(t *testing.T) {
	v := watching(7, 8)
	v.Remove(7)
	want := []Target[int]{{IsNode: true}, {Group: 8}}
	if got := v.BeginKill(0); !reflect.DeepEqual(got, want) {
		t.Errorf("targets = %v, want %v", got, want)
	}
}

func TestDeadlinePassesOnlyWhileArmed(t *testing.T) {
	v := watching()
	if v.DeadlinePassed(time.Hour) {
		t.Error("passed, and never armed")
	}
	v.Arm(5)
	if v.DeadlinePassed(4) || !v.DeadlinePassed(5) {
		t.Error("armed at 5")
	}
	v.Arm(0)
	if v.DeadlinePassed(time.Hour) {
		t.Error("passed, and armed for never")
	}
}

// The warden issues a proof of death only after it has confirmed that every process has ended.
func TestVerdicts(t *testing.T) {
	for _, tt := range []struct {
		name       string
		nodeGone   bool
		gone       []int
		incomplete bool
		at         time.Duration
		want       Verdict
		targets    int
	}{
		{name: "the node lives", gone: []int{7, 8}, want: Wait},
		{name: "a group lives", nodeGone: true, gone: []int{7}, want: Wait, targets: 1},
		{name: "all are gone", nodeGone: true, gone: []int{7, 8}, want: Certify},
		{name: "a new warden does not know all groups yet", nodeGone: true, gone: []int{7, 8}, incomplete: true, want: Unknown},
		{name: "SIGKILL does not end it", nodeGone: true, gone: []int{8}, at: 2*time.Second + 1, want: GiveUp, targets: 1},
	} {
		t.Run(tt.name, func(t *testing.T) {
			v := watching(7, 8)
			v.complete = !tt.incomplete
			v.BeginKill(0)
			targets, got := v.Check(tt.at, tt.nodeGone, func(g int) bool {
				return slices.Contains(tt.gone, g)
			})
			if got != tt.want || len(targets) != tt.targets {
				t.Errorf("verdict %d, targets %v; want %d, %d", got, targets, tt.want, tt.targets)
			}
		})
	}
}

// The warden marks a session as dead only if it belongs to the watched node process. The write must
// use the revision that the warden read.
func TestMarkDead(t *testing.T) {
	record := func(process policy.Nonce, s policy.SessionState) policy.Record {
		return policy.Record{Key: policy.NodeKey("n@h"), Rev: 9, Node: &policy.SessionRecord{Node: "n@h", Session: "s", Process: process, State: s, Seq: 4}}
	}
	live := record("a", policy.SessionLive)
	w, over := runA.MarkDead(live, 1, "clock", 2)
	if over || w.Expect != 9 || w.Record.Key != live.Key || w.Record.Node.State != policy.SessionDead || w.Record.Node.Session != "s" || w.Record.Node.Seq != 4 {
		t.Errorf("write = %+v, over %t", w, over)
	}
	if live.Node.State != policy.SessionLive {
		t.Error("the record that was read was changed")
	}
	for name, c := range map[string]policy.Record{
		"absent": {}, "damaged": {Rev: 3, Damaged: "garbage"}, "the next run": record("b", policy.SessionLive),
		"dead": record("a", policy.SessionDead), "expired": record("a", policy.SessionExpired), "closed": record("a", policy.SessionClosed),
	} {
		if w, over := runA.MarkDead(c, 1, "clock", 2); !over {
			t.Errorf("%s: %+v", name, w)
		}
	}
}
