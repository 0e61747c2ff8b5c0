package integration

import (
	"errors"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
)

// TestRecreatedBucketIsRepaired: somebody deletes the bucket while the nodes run, and creates it
// again with "nats kv add". The nodes correct its settings, and the app runs again.
func TestRecreatedBucketIsRepaired(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := configuredCluster(t, rig.ShortLease+`sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 90s}
distributed:
  - {app: myapp, nodes: [node1@lxw, node2@lxw, node3@lxw]}
`)
	for _, name := range []string{"node1", "node2", "node3"} {
		c.Boot(name)
	}
	c.StartOn("myapp", "node1", "node2", "node3")
	c.Until("the cluster is at rest", "node2", rig.AtRest)
	js, err := jetstream.New(c.Dial("tester").NATS())
	if err != nil {
		t.Fatal(err)
	}
	before := time.Now()
	if err := js.DeleteKeyValue(t.Context(), "regent_default"); err != nil {
		t.Fatal(err)
	}
	switch made, err := js.CreateKeyValue(t.Context(), jetstream.KeyValueConfig{Bucket: "regent_default"}); {
	case errors.Is(err, jetstream.ErrBucketExists):
		t.Log("a node was faster")
	case err != nil:
		t.Fatal(err)
	default:
		_, _ = made.PutString(t.Context(), "hello", "world") // fails if a node has removed the bucket already
	}
	c.eventually("the app runs again", func() bool {
		doc, err := c.Nodes["node3"].Status(t.Context())
		return err == nil && doc.Apps[0].State == manager.AppRunning && c.j.last().what == started && c.j.last().at.After(before) && len(c.j.running()) == 1
	})
	if most := c.j.mostAtOnce(); most != 1 {
		t.Errorf("%d instances at once", most)
	}
	t.Logf("after %v", time.Since(before))
}
