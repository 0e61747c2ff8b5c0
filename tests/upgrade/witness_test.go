//go:build linux

package upgrade

import (
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// The owner can't write to the store, and lives on pulses. Then a node of the oldest mate boots, which can write.
func TestTheOldestMateWaitsForPulses(t *testing.T) {
	t.Parallel()
	old := rig.Release(t, oldestMate.Commit) // the build can take longer than pulses keep an app
	const lease, owner, allowed, denied = 6 * time.Second, "node3@lxw", `deny: "none"`, `deny: "$KV.>"`
	server := rig.StartServer(t, rig.JetStream+`authorization { users: [
		{user: owner, password: x, permissions: {publish: {`+allowed+`}}}, {user: other, password: x}
	] }`)
	page := fmt.Sprint("127.0.0.1:", port.Free(t, 1)[0])
	s := newSite(t, rig.Regent(t), 0, 3)
	s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), rig.LongLease, "lease: "+lease.String()+"\nkv_outage: 1s\n", 1))
	s.flags = []string{"--server", server.URL("owner:x"), "--new-cluster", "--http", page}
	s.boot(owner)
	epoch := s.awaitRun(owner, 0)
	s.flags = []string{"--server", server.URL("other:x")}
	s.boot("node2@lxw")
	js, err := jetstream.New(natstest.Connect(t, server.URL("other:x")))
	rig.Check(t, err)
	session := func() jetstream.KeyValueEntry {
		bucket, err := js.KeyValue(t.Context(), "regent_default")
		rig.Check(t, err)
		entry, err := bucket.Get(t.Context(), policy.NodeKey(owner).String())
		rig.Check(t, err)
		return entry
	}
	wait.For(t, "the owner has witnesses", func() bool { return strings.Contains(string(session().Value()), `"witnesses"`) })
	time.Sleep(lease / 2) // the owner must have got the acknowledgement, too

	server.Reload(allowed, denied)
	wait.For(t, "the owner's renewal is denied", func() bool { return strings.Contains(s.nodes[owner].Stderr(), "forbids") })
	s.Program = old
	s.boot("node1@lxw")
	s.nodes["node1@lxw"].Says("node_up")
	time.Sleep(2 * lease)
	answer, err := http.Get("http://" + page + "/metrics")
	rig.Check(t, err)
	metrics, err := io.ReadAll(answer.Body)
	rig.Check(t, err, answer.Body.Close())
	var doc status.Document
	client := service.Client{Conn: natstest.Connect(t, server.URL("other:x")), Cluster: "default"}
	rig.Check(t, client.Call(t.Context(), owner, service.Request{Verb: service.VerbStatus}, &doc))
	shown := fmt.Sprint(explain.Troubles(&doc).Sentences(), string(metrics))
	if !regexp.MustCompile(`(?s)Apps run on for another \d+ s.*regent_store_stall_seconds [1-9]`).MatchString(shown) {
		t.Errorf("the stall is not shown:\n%s", shown)
	}
	stalled := session().Revision()
	server.Reload(denied, allowed)
	wait.For(t, "the owner writes again", func() bool { return session().Revision() > stalled })
	if runs := s.runs(); len(runs) != 1 || runs[0].epoch != epoch {
		t.Errorf("web has not kept its process: %v", runs)
	}
	s.nodes[owner].Says("store_stalled")
}
