//go:build linux

package security

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// An attacker writes records of nodes that don't exist. The status must stay
// limited in size and still show the real node.
func TestMadeUpNodesDoNotFillTheStatus(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	n := newTarget(t, "{command: [sleep, 1000]}")
	n.start()
	store := n.records()
	const made, listed = 130, 100
	for i := range made {
		name := node.Name(fmt.Sprintf("ghost%d@lxw", i))
		_, outcome, err := store.CAS(t.Context(), policy.Write{ID: uuid.NewString(), Record: policy.Record{Key: policy.NodeKey(name), Node: &policy.SessionRecord{
			Node: name, Session: policy.Session(uuid.NewString()), Process: policy.Nonce(uuid.NewString()), State: policy.SessionLive, TTL: policy.Duration(policy.TTLMax), Since: policy.Time(i + 1),
		}}})
		if outcome != policy.OutcomeOK {
			t.Fatalf("%s: %v, %v", name, outcome, err)
		}
	}
	ask := service.Client{Conn: n.conn, Cluster: "default"}
	var doc status.Document
	wait.For(t, "the node knows of all", func() bool {
		doc = status.Document{}
		return ask.Call(t.Context(), nodeName, service.Request{Verb: service.VerbStatus}, &doc) == nil && len(doc.Nodes)+doc.MoreNodes == made+1
	})
	has := func(name node.Name) bool {
		return slices.ContainsFunc(doc.Nodes, func(n status.Node) bool { return n.Name == name })
	}
	latest, oldest := node.Name(fmt.Sprintf("ghost%d@lxw", made-1)), node.Name("ghost0@lxw")
	if doc.MoreNodes != made-listed || !has(nodeName) || !has(latest) || has(oldest) {
		t.Errorf("the status has %d nodes and leaves out %d; %s: %t, %s: %t, %s: %t", len(doc.Nodes), doc.MoreNodes,
			nodeName, has(nodeName), latest, has(latest), oldest, has(oldest))
	}
}

// TestLoadedAppsAreBounded: an admin loads apps until the record of the specification is full. The
// admin gets an error, and others can still change the record.
func TestLoadedAppsAreBounded(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	n := newTarget(t, "{command: [sleep, 1000]}")
	n.start()
	n.records()
	ask := service.Client{Conn: n.conn, Cluster: "default"}
	call := func(request service.Request) string {
		ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
		defer cancel()
		if err := ask.Call(ctx, nodeName, request, nil); err != nil {
			return err.Error()
		}
		return "done"
	}
	list := func(app string, bytes int) [][]node.Name {
		var names [][]node.Name
		for i := range bytes / 250 {
			names = append(names, []node.Name{node.Name(fmt.Sprintf("%s%0*d@lxw", app, 240-len(app), i))})
		}
		return names
	}
	load := func(app string, bytes int) string {
		return call(service.Request{Verb: service.VerbLoad, App: policy.App(app), Nodes: list(app, bytes)})
	}
	for _, app := range []string{"a", "b", "c"} {
		if said := load(app, 40<<10); said != "done" {
			t.Fatalf("load %s: %s", app, said)
		}
	}
	if said := load("d", 40<<10); !strings.HasPrefix(said, "too many apps: 4 apps loaded ") || !strings.Contains(said, "regent apply FILE") {
		t.Errorf("load one too many: %s", said)
	}
	config := service.Request{Verb: service.VerbConfig, Voters: []node.Name{nodeName}, Apps: []policy.Spec{
		{App: "web", Timeout: policy.Infinite, Groups: [][]node.Name{{nodeName}}}, {App: "huge", Timeout: policy.Infinite, Groups: list("huge", 450<<10)},
	}}
	if said := call(config); !strings.HasPrefix(said, "too many apps: 5 apps ") {
		t.Errorf("a configuration that is too large: %s", said)
	}
	if said := load("e", 250); said != "done" {
		t.Errorf("load a small one: %s", said)
	}
}

// An attacker overwrites the bucket's identity with garbage, and writes the
// largest possible epoch into an app's record. The app must keep running.
func TestPoisonedRecordsStopNoApp(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	js, err := jetstream.New(c.asNode(t, c.nodes[0].Unstable().URL()))
	rig.Check(t, err)
	bucket, err := js.KeyValue(t.Context(), "regent_default")
	rig.Check(t, err)
	value := func(key string) (text string) {
		wait.For(t, "the key "+key+" can be read", func() bool {
			e, err := bucket.Get(t.Context(), key)
			if err == nil {
				text = string(e.Value())
			}
			return err == nil
		})
		return text
	}
	wait.For(t, "the app runs", func() bool { return strings.Contains(value("app.myapp"), `"running"`) })
	const largest = "18446744073709551615"
	for key, poison := range map[string]string{
		"identity":  `{"v":1,"id":"` + largest + `"}`,
		"app.myapp": regexp.MustCompile(`"high":\d+`).ReplaceAllString(value("app.myapp"), `"high":`+largest),
	} {
		var written uint64
		wait.For(t, key+" is poisoned", func() bool { written, err = bucket.PutString(t.Context(), key, poison); return err == nil })
		wait.For(t, key+" is repaired", func() bool {
			e, err := bucket.Get(t.Context(), key)
			return err == nil && e.Revision() > written && !strings.Contains(string(e.Value()), largest)
		})
	}
	wait.For(t, "the status shows the same instance", func() bool { // the node may see the repair later than this test
		doc, err := c.nodes[0].Status(t.Context())
		return err == nil && doc.Apps[0].Node != "" && doc.Apps[0].Epoch == c.app.Epoch
	})
}
