package manager

import (
	"fmt"
	"log/slog"
	"testing"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// The core remembers every node it hears of: strangers are counted, and what
// anybody says of unknown apps is left out.
func TestHearingIsBounded(t *testing.T) {
	h := newBeatFilter(configured(t, threeNodes), func() *machine.Status { return &machine.Status{Apps: []status.App{{Name: "loaded"}}} }, slog.New(slog.DiscardHandler))
	beat := func(name string) machine.Heartbeat {
		return machine.Heartbeat{Node: node.Name(name), Full: true, Apps: []machine.AppHeartbeat{{App: "here"}, {App: "loaded"}, {App: "myapp"}, {App: "unknown"}}}
	}
	heard := 0
	for range 2 {
		for i := range strangersMax + 50 {
			if _, ok := h.take(beat(fmt.Sprintf("ghost%d@nowhere", i))); ok {
				heard++
			}
		}
	}
	if heard != 2*strangersMax || len(h.strangers) != strangersMax {
		t.Errorf("heard %d beats of %d strangers, want %d strangers each time", heard, len(h.strangers), strangersMax)
	}
	b, ok := h.take(beat("node2@lxw"))
	if !ok || len(b.Apps) != 3 || b.Apps[0].App != policy.App("here") || b.Apps[1].App != "loaded" || b.Apps[2].App != policy.App("myapp") {
		t.Errorf("of a node of the configuration: %+v, %t", b, ok)
	}
}
