package integration

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"
)

// Somebody deletes the history while the nodes run. They create it again.
func TestHistoryIsMadeAgain(t *testing.T) {
	t.Parallel()
	c := newCluster(t)
	for _, n := range []string{"node1", "node2", "node3"} {
		c.boot(n)
	}
	c.startOn("myapp", "node1", "node2", "node3")
	js, err := jetstream.New(c.dial("test").NATS())
	if err != nil {
		t.Fatal(err)
	}
	const history = "regent_default_events"
	if err := js.DeleteStream(t.Context(), history); err != nil {
		t.Fatal(err)
	}
	if err := c.nodes["node2"].n.Takeover(t.Context(), "myapp", ""); err != nil {
		t.Fatal(err)
	}
	for deadline := time.Now().Add(30 * time.Second); ; time.Sleep(50 * time.Millisecond) {
		s, err := js.Stream(t.Context(), history)
		if err == nil && s.CachedInfo().State.Msgs > 0 {
			return
		}
		if time.Now().After(deadline) {
			t.Fatalf("no history: %v", err)
		}
	}
}
