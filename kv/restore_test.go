package kv_test

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/google/uuid"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/wait"
)

// A backup is restored into another bucket. App records lose their owner, sessions are skipped, and other
// keys are copied. Neither a second restore nor a dry run changes anything.
func TestBackupAndRestore(t *testing.T) {
	t.Parallel()
	from := open(t, connect(t, []*server.Server{startServer(t)}))
	for _, c := range []policy.Record{
		{Key: policy.AppKey("a"), App: &policy.AppRecord{App: "a", High: 5, Want: policy.WantRun, Owner: policy.Slot{Node: "n1@h", Session: "s", Epoch: 5}, Phase: policy.PhaseRunning}},
		{Key: policy.NodeKey("n1@h"), Node: &policy.SessionRecord{Node: "n1@h", Session: "s", State: policy.SessionLive}},
	} {
		if _, outcome, err := from.CAS(t.Context(), policy.Write{Record: c, ID: uuid.NewString()}); outcome != policy.OutcomeOK {
			t.Fatal(outcome, err)
		}
	}
	if _, outcome, err := from.CASKey(t.Context(), "permit.a", []byte(`{"v":1}`), 0, uuid.NewString()); outcome != policy.OutcomeOK {
		t.Fatal(outcome, err)
	}
	entries, err := from.Entries(t.Context())
	if err != nil || len(entries) != 3 {
		t.Fatalf("%v, %v", entries, err)
	}

	to := open(t, connect(t, []*server.Server{startServer(t)}))
	for i, plan := range []bool{true, false, false} {
		restored, err := to.Restore(t.Context(), entries, plan)
		if err != nil {
			t.Fatal(err)
		}
		for _, r := range restored {
			want := i < 2 && r.Key != "node.n1=40h"
			if r.Changed != want {
				t.Errorf("restore %d, plan %v: %+v, want changed: %v", i, plan, r, want)
			}
		}
	}
	cell, err := to.Read(t.Context(), policy.AppKey("a"))
	if err != nil || cell.App == nil || !cell.App.Owner.Empty() || cell.App.High != 5+policy.RestoreGap || cell.App.Want != policy.WantRun {
		t.Errorf("restored: %+v, %v", cell.App, err)
	}
	ctx, stop := context.WithCancel(t.Context())
	_ = to.Watch(ctx, func(v policy.View) { // ends with the first snapshot
		if v.Snapshot {
			if stop(); v.Floor != 5+policy.RestoreGap {
				t.Errorf("an app that is not in the backup begins at %d", v.Floor)
			}
		}
	})
	stop()
	if value, _, err := to.ReadKey(t.Context(), "permit.a"); string(value) != `{"v":1}` || err != nil {
		t.Errorf("restored: %s, %v", value, err)
	}
	if cell, err := to.Read(t.Context(), policy.NodeKey("n1@h")); err != nil || !cell.Absent() {
		t.Errorf("a session was restored: %+v, %v", cell, err)
	}
}

// Somebody created a login in the new cluster before the restore. The revocations in the backup must
// still apply.
func TestRestoreKeepsRevocations(t *testing.T) {
	t.Parallel()
	from := open(t, connect(t, []*server.Server{startServer(t)}))
	if outcome, err := from.WriteLogins(t.Context(), access.Logins{{Name: "alice", Key: "A", Revoked: true}, {Name: "carol", Key: "C"}}, 0); outcome != policy.OutcomeOK {
		t.Fatal(err)
	}
	entries, err := from.Entries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	to := open(t, connect(t, []*server.Server{startServer(t)}))
	if outcome, err := to.WriteLogins(t.Context(), access.Logins{{Name: "bob", Key: "B"}, {Name: "carol", Key: "C", Revoked: true}}, 0); outcome != policy.OutcomeOK {
		t.Fatal(err)
	}
	for i, plan := range []bool{true, false, false} {
		done, err := to.Restore(t.Context(), entries, plan)
		if err != nil || len(done) != 1 || done[0].Changed != (i < 2) {
			t.Errorf("restore %d, plan %t: %+v, %v", i, plan, done, err)
		}
	}
	all, _, err := to.ReadLogins(t.Context())
	if err != nil || len(all) != 3 || !slices.Equal(all.RevokedKeys(), []string{"C", "A"}) {
		t.Errorf("%+v, %v", all, err)
	}
}

// Grow adds replicas to a bucket that was created with fewer voters. It refuses a bucket that has too
// many replicas.
func TestGrowAddsReplicas(t *testing.T) {
	t.Parallel()
	servers := startCluster(t, 3)
	nc := connect(t, servers)
	one, err := tryOpen(t, nc, patience, kv.Options{Replicas: 1})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := kv.OpenHistory(t.Context(), one); err != nil {
		t.Fatal(err)
	}
	three, err := tryOpen(t, nc, patience, kv.Options{Replicas: 3})
	if err != nil {
		t.Fatal(err)
	}
	for range 2 { // a second call must be harmless
		wait.For(t, "grown", func() bool { return three.Resize(t.Context(), []string{"a", "b", "c"}) == nil })
	}
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"KV_" + three.Bucket(), three.Bucket() + "_events"} {
		wait.For(t, name+" is at three servers", func() bool {
			stream, err := js.Stream(t.Context(), name)
			if err != nil {
				return false
			}
			c := stream.CachedInfo().Cluster
			return len(c.Replicas) == 2 && c.Replicas[0].Current && c.Replicas[1].Current
		})
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{Replicas: 1}); err == nil {
		t.Error("a bucket with more replicas than voters was taken")
	}
}

func TestRestoreWarnsOfDifferentNodeLists(t *testing.T) {
	t.Parallel()
	with := func(n node.Name) *kv.Store {
		s := open(t, connect(t, []*server.Server{startServer(t)}))
		spec := policy.Spec{App: "db", Takeover: policy.Exclusive, OnCrashLoop: policy.CrashStop, Groups: [][]node.Name{{n}}}
		put(t, s, policy.Write{ID: "1", Record: policy.Record{Key: policy.ConfigKey(), Config: &policy.SpecRecord{Node: n, Digest: string(n), Specs: []policy.Spec{spec}}}})
		return s
	}
	entries, err := with("n3@h").Entries(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	for n, warns := range map[node.Name]bool{"n1@h": true, "n3@h": false} {
		got, err := with(n).Restore(t.Context(), entries, false)
		if err != nil || len(got) != 1 || strings.Contains(got[0].Warning, "n3@h") != warns {
			t.Errorf("the cluster has db on %s: %+v, %v", n, got, err)
		}
	}
}
