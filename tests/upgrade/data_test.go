//go:build linux

package upgrade

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// After a graceful stop, JetStream has its list of streams in a snapshot. After a kill it has the list in a raft log.
func TestStoppedClusterOpensWhole(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) { opensWhole(newSite(t, rig.Release(t, r.Commit), 3, 1), r, false) })
}

func TestKilledClusterOpensWhole(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) { opensWhole(newSite(t, rig.Release(t, r.Commit), 3, 0), r, true) })
}

func TestSingleVoterOpensWhole(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) { opensWhole(newSite(t, rig.Release(t, r.Commit), 1, 0), r, false) })
}

// opensWhole fills a cluster with all kinds of data, and looks for them after the upgrade.
func opensWhole(s *site, r rig.Released, kill bool) {
	t, best, replicas := s.T, s.names[len(s.names)-1], min(len(s.names), 3)
	s.boot()
	s.awaitRun(best, 0)
	s.Write("cluster.yaml", strings.Replace(s.Read("cluster.yaml"), "timeout: 0s", "timeout: 10ms", 1))
	s.do("config", "apply", "cluster.yaml")
	s.do("permit", "web", fmt.Sprint(best == "node1@lxw"), "--on", "node1@lxw", "--persist")
	if r == first { // its logins for apps and for people are in the same account
		js := s.jetStream()
		scratch := jetstream.MemoryStorage
		if replicas == 1 { // a single server forgets such a stream when it stops
			scratch = jetstream.FileStorage
		}
		fillAppAccount(t, js, replicas, scratch)
		fillBucket(t, js, "notes", 1)
		js.Conn().Close()
	} else {
		if r.Name == "0.1.0" {
			s.makeStreamDirs("web", "imported")
		}
		fillAppAccount(t, s.jetStream("--app", "web"), replicas, jetstream.FileStorage)
		fillBucket(t, s.jetStream("--app", "imported"), "notes", 1)
		s.do("cookie", "creds", "--role", "viewer", "--name", "alice", "--dir", "alice")
		s.do("cookie", "creds", "--role", "viewer", "--name", "bob", "--dir", "bob")
		s.do("cookie", "revoke", "bob")
	}
	history, records := s.history(), s.records()
	if kill {
		for _, n := range s.nodes {
			n.Kill()
		}
	} else {
		s.halt()
	}

	epoch := s.epoch()
	s.upgrade()
	s.boot()
	s.continues(best, epoch)
	s.keeps(history)
	now := s.records()
	if now["permit.web"] != records["permit.web"] || records["permit.web"] == "" {
		promise.Broken(t, "the permissions were %s, and are %s", records["permit.web"], now["permit.web"])
	}
	if !strings.Contains(now["config"], `"applied":true`) || !strings.Contains(now["config"], `"timeout_ms":10,`) {
		promise.Broken(t, "the applied configuration was %s, and is %s", records["config"], now["config"])
	}
	checkAppAccount(t, s.jetStream("--app", "web"))
	checkBucket(t, s.jetStream("--app", "imported"), "notes")
	if r != first {
		s.do("status", "--creds", "alice")
		s.Fails(4, nil, "status", "--creds", "bob")
	}
	s.awaitCopies()
	for name, n := range s.nodes {
		if log := n.Stderr(); strings.Contains(log, "differ") || strings.Contains(log, "damaged") || strings.Contains(log, "removed") {
			t.Errorf("%s has found fault with the data:\n%s", name, log)
		}
	}

	s.halt() // the second start finds what the first one has written
	epoch = s.epoch()
	s.boot()
	s.continues(best, epoch)
	checkBucket(t, s.jetStream("--app", "web"), ledger)
}

// makeStreamDirs avoids a race in nats-server 2.15.2. If an account has no directory for its streams, that server makes
// one and removes it again, at times with the account's first stream in it. The data is then gone before the upgrade.
func (s *site) makeStreamDirs(apps ...string) {
	id := rig.Authority(s.T, strings.TrimSpace(s.Read("cookie"))).Identity()
	stores, _ := filepath.Glob(s.File("*/nats/jetstream"))
	if len(stores) == 0 {
		s.T.Fatal("no node has a store")
	}
	for _, store := range stores {
		for _, app := range apps {
			rig.Check(s.T, os.MkdirAll(filepath.Join(store, id.AppAccount(app), "streams"), 0o700))
		}
	}
}

// ledger is the name of web's stream, and of its bucket.
const ledger = "regent_default_app_web"

// fillAppAccount makes a stream of five messages, consumers that have read two of them, a bucket and an empty stream.
// It also makes a stream and removes it.
func fillAppAccount(t *testing.T, js jetstream.JetStream, replicas int, scratch jetstream.StorageType) {
	t.Helper()
	for _, c := range []jetstream.StreamConfig{
		{Name: ledger, Subjects: []string{"regent.default.app.web.>"}, Replicas: replicas, DenyDelete: true},
		{Name: "OBJ_" + ledger, Replicas: replicas, Storage: scratch},
		{Name: "gone"},
	} {
		retry(t, "create "+c.Name, func(ctx context.Context) error { _, err := js.CreateStream(ctx, c); return err })
	}
	retry(t, "remove a stream", func(ctx context.Context) error {
		if err := js.DeleteStream(ctx, "gone"); !errors.Is(err, jetstream.ErrStreamNotFound) {
			return err
		}
		return nil
	})
	for i := range 5 {
		retry(t, "publish", func(ctx context.Context) error {
			_, err := js.Publish(ctx, "regent.default.app.web.line", fmt.Append(nil, "line ", i+1), jetstream.WithMsgID(fmt.Sprint(i)))
			return err
		})
	}
	var reader jetstream.Consumer
	retry(t, "create a consumer", func(ctx context.Context) (err error) {
		reader, err = js.CreateConsumer(ctx, ledger, jetstream.ConsumerConfig{Durable: "reader", AckWait: time.Second, MaxAckPending: 1})
		return err
	})
	retry(t, "read two messages", func(ctx context.Context) error {
		for {
			info, err := reader.Info(ctx)
			if err != nil || info.AckFloor.Stream >= 2 {
				return err
			}
			m, err := reader.Next(jetstream.FetchMaxWait(time.Second))
			if err == nil && string(m.Data()) <= "line 2" {
				err = m.DoubleAck(ctx)
			}
			if err != nil {
				return err
			}
		}
	})
	fillBucket(t, js, ledger, replicas)
}

func checkAppAccount(t *testing.T, js jetstream.JetStream) {
	t.Helper()
	retry(t, "the stream has its messages, and its consumer has its position", func(ctx context.Context) error {
		stream, err := js.Stream(ctx, ledger)
		if err != nil {
			return err
		}
		for seq := uint64(1); seq <= 5; seq++ {
			if m, err := stream.GetMsg(ctx, seq); err != nil {
				return fmt.Errorf("message %d: %w", seq, err)
			} else if string(m.Data) != fmt.Sprint("line ", seq) {
				promise.Broken(t, "message %d is %q", seq, m.Data)
			}
		}
		reader, err := stream.Consumer(ctx, "reader")
		if err != nil {
			return err
		}
		if m, err := reader.Next(jetstream.FetchMaxWait(time.Second)); err != nil {
			return err
		} else if string(m.Data()) != "line 3" {
			t.Fatalf("the consumer continues with %s", m.Data())
		}
		return nil
	})
	for subject, seq := range map[string]uint64{"regent.default.app.web.line": 6, "OBJ_" + ledger: 1} {
		retry(t, "publish to "+subject, func(ctx context.Context) error {
			ack, err := js.Publish(ctx, subject, nil, jetstream.WithMsgID("after"))
			if err == nil && ack.Sequence != seq {
				promise.Broken(t, "the next message of %s has the sequence %d, want %d", subject, ack.Sequence, seq)
			}
			return err
		})
	}
	checkBucket(t, js, ledger)
}

func fillBucket(t *testing.T, js jetstream.JetStream, name string, replicas int) {
	t.Helper()
	retry(t, "fill the bucket "+name, func(ctx context.Context) error {
		b, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: name, Replicas: replicas})
		if err == nil {
			_, err = b.PutString(ctx, "key", "value")
		}
		return err
	})
}

func checkBucket(t *testing.T, js jetstream.JetStream, name string) {
	t.Helper()
	retry(t, "the bucket "+name+" has its value", func(ctx context.Context) error {
		b, err := js.KeyValue(ctx, name)
		if err != nil {
			return err
		}
		e, err := b.Get(ctx, "key")
		if err == nil && string(e.Value()) != "value" {
			promise.Broken(t, "the value is %q", e.Value())
		}
		return err
	})
}

// newExternalSite has two nodes on a NATS server that lets everybody in.
func newExternalSite(t *testing.T, program string) *site {
	t.Helper()
	s := newSite(t, program, 0, 2)
	s.flags = []string{"--server", rig.StartServer(t, rig.JetStream).URL("")}
	return s
}

func TestBucketOnExternalNATSOpensWhole(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) {
		s := newExternalSite(t, rig.Release(t, r.Commit))
		s.boot()
		s.awaitRun("node2@lxw", 0)
		s.do("permit", "web", "false", "--on", "node2@lxw", "--persist")
		s.awaitRun("node1@lxw", 0)
		wait.For(t, "node2 has written its events too", func() bool { return strings.Contains(s.do("events", "--json"), "app_stopped") })
		history := s.history()
		s.halt()

		epoch := s.epoch()
		s.upgrade()
		s.boot()
		s.continues("node1@lxw", epoch)
		s.keeps(history)
		if permit := s.records()["permit.web"]; !strings.Contains(permit, `"node2@lxw":false`) {
			t.Errorf("the permissions are %s", permit)
		}
	})
}

func TestBackupRestores(t *testing.T) {
	forEachRelease(t, func(t *testing.T, r rig.Released) {
		s := newSite(t, rig.Release(t, r.Commit), 1, 0)
		s.boot()
		epoch := s.awaitRun("node1@lxw", 0)
		s.do("permit", "web", "false", "--on", "node1@lxw", "--persist")
		s.do("backup", "backup.json")
		permit := s.records()["permit.web"]
		s.halt()
		s.Remove("node1@lxw")

		s.upgrade()
		s.Begin("node", "--sname", "node1@lxw", "--config", "cluster.yaml", "--data", s.File("node1@lxw"), "--new-cluster")
		wait.For(t, "the new cluster has its specification", func() bool { return s.records()["config"] != "" })
		if got := s.Run("restore", "backup.json"); got.Code != 0 || strings.Contains(got.ErrOut, "warning") || strings.Contains(got.Out, "unusable") {
			t.Errorf("regent restore: %+v", got)
		}
		if now := s.records()["permit.web"]; now != permit {
			promise.Broken(t, "the permissions were %s, and are %s", permit, now)
		}
		s.do("permit", "web", "true", "--on", "node1@lxw", "--persist")
		s.do("start", "web")
		s.awaitRun("node1@lxw", epoch+policy.RestoreGap)
	})
}
