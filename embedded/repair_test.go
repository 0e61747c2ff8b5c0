//go:build linux

package embedded_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// The test corrupts the oldest message on one voter's disk. After fetching the stream again, the voter
// must have all messages.
func TestRefetchRepairsADamagedCopy(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	embeddedtest.RestartsJetStream(t)
	c := embeddedtest.StartCluster(t, 3)
	nc := c.Client()
	kv := bucket(t, nc, 3)
	putSoon(t, nc, "value") // wait until writes work, so that no retry writes the key "first" twice
	for _, key := range []string{"first", "key", "last"} {
		wait.For(t, "the new bucket takes "+key, func() bool {
			_, err := kv.PutString(t.Context(), key, "value")
			return err == nil
		})
	}
	c.WaitCurrent("KV_b")
	const whole, bad = 0, 2
	c.Stop(whole)
	healthy := embeddedtest.StartWith(t, c.Options(whole))
	dir := c.Options(bad).DataDir
	const first = "$KV.b.first"
	hasFirst := func(file string) bool {
		text, _ := os.ReadFile(file)
		return bytes.Contains(text, []byte(first))
	}
	compactLog := func() { // of the stopped voter. A stop usually does that, but not always
		wait.For(t, "a raft log that can't replace the message", func() bool {
			if blocks, _ := filepath.Glob(filepath.Join(dir, "jetstream/*/_js_/S-*/msgs/*.blk")); !slices.ContainsFunc(blocks, hasFirst) {
				return true
			}
			c.Restart(bad)
			c.WaitCurrent("KV_b")
			c.Stop(bad)
			return false
		})
	}
	c.Stop(bad)
	compactLog()
	c.Restart(bad)
	c.WaitCurrent("KV_b")
	putSoon(t, nc, "value")
	c.WaitCurrent("KV_b")
	c.Kill(bad)

	for _, end := range []string{"a crash", "a stop"} {
		compactLog()
		damage(t, dir, "KV_b", first)
		s := embeddedtest.StartWith(t, c.Options(bad))
		embeddedtest.WaitReady(t, s)
		wait.For(t, "the damage is found after "+end, func() bool {
			last, newest, err := s.ReadCopy("KV_b")
			return s.StreamLeader("KV_b") != "" && (err != nil || last > 0 && newest[first] == 0)
		})
		if err := s.Refetch(t.Context(), "KV_b", func() bool { return true }); err != nil {
			t.Fatal(err)
		}
		wait.For(t, "the copies are the same after "+end, func() bool {
			return s.WhyIncomplete() == "" && reflect.DeepEqual(copyOf(t, s), copyOf(t, healthy))
		})
		embeddedtest.Stop(t, s)
	}
}

// The test damages each kind of Raft file on one voter. The voter must regain a complete replica.
// Damaged stream snapshots are left to TestVoterRepairsDamagedSnapshots, because they make
// nats-server leak a goroutine.
func TestVoterRecoversFromDamagedRaftFiles(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	options := allOptions(t, embeddedtest.Voters(t, 3))
	servers := startVoters(t, options)
	healthy, s, o := servers[0], servers[2], options[2]
	nc := embeddedtest.Connect(t, healthy.Authority(), healthy.ClientURL())
	bucket(t, nc, 3)
	complete := func(when string) {
		putSoon(t, nc, when)
		wait.For(t, "the copies are the same "+when, func() bool {
			return s.Ready() && s.WhyIncomplete() == "" && s.StreamLeader("KV_b") != "" && reflect.DeepEqual(copyOf(t, s), copyOf(t, healthy))
		})
	}
	complete("at first")
	flip := func(b []byte) []byte {
		if len(b) > 0 {
			b[len(b)/2] ^= 1
		}
		return b
	}
	cut := func(b []byte) []byte { return b[:min(len(b), 3)] }
	for _, tc := range []struct {
		files  string
		change func([]byte) []byte
	}{
		{"*/snapshots/*", cut},
		{"_meta_/snapshots/*", flip},
		{"*/*.*", flip}, // tav.idx, peers.idx, meta.inf and the like
		{"*/*.*", cut},
		{"*/tav.idx", func([]byte) []byte { return bytes.Repeat([]byte{0xff}, 16) }}, // erased flash memory reads as 0xff
		{"*/tav.idx", func(b []byte) []byte { return append(b, make([]byte, 16)...) }},
		{"*/msgs/*", flip},
	} {
		var files []string
		wait.For(t, "the voter has stopped with "+tc.files, func() bool {
			embeddedtest.Stop(t, s) // stopping usually writes snapshots
			files, _ = filepath.Glob(filepath.Join(o.DataDir, "jetstream/*/_js_", tc.files))
			found := strings.Contains(strings.Join(files, " "), "_meta_")
			if !found {
				s = embeddedtest.StartWith(t, o)
				complete("after a restart")
			}
			return found
		})
		for _, file := range files {
			data, err := os.ReadFile(file)
			if err := errors.Join(err, os.WriteFile(file, tc.change(data), 0o600)); err != nil {
				t.Fatal(err)
			}
		}
		s = embeddedtest.StartWith(t, o)
		if s.HasDamagedLogs() {
			t.Fatalf("%s: a log counts as damaged", tc.files)
		}
		complete("after damage to " + tc.files)
		if tc.files == "_meta_/snapshots/*" {
			wait.For(t, "the voter knows the size of the group again", func() bool {
				peers, _ := os.ReadFile(filepath.Join(files[0], "../../peers.idx"))
				return bytes.HasPrefix(peers, []byte{3, 0})
			})
		}
	}
}

// All voters have lost the list of streams. No voter may become leader, because a leader with an empty
// list would delete the streams.
func TestNoLeaderWithoutMetaLog(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	options := allOptions(t, embeddedtest.Voters(t, 3))
	servers := startVoters(t, options)
	for _, s := range servers {
		s.Close()
	}
	var dir string
	for _, o := range options {
		dir = filepath.Join(o.DataDir, "jetstream", o.Authority.Identity().System, "_js_/_meta_")
		if err := os.WriteFile(filepath.Join(dir, "snapshots/snap.99.99"), nil, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for i, o := range options {
		servers[i] = embeddedtest.StartWith(t, o)
	}
	votes := map[string]bool{}
	wait.For(t, "several elections have failed", func() bool {
		if leader := servers[2].Leader(); leader != "" {
			t.Fatalf("%s leads", leader)
		}
		if vote, err := os.ReadFile(filepath.Join(dir, "tav.idx")); err == nil && len(servers[2].Missing()) == 0 {
			votes[string(vote)] = true
		}
		return len(votes) > 6
	})
}

func copyOf(t *testing.T, s *embedded.Server) map[string]uint64 {
	t.Helper()
	_, newest, err := s.ReadCopy("KV_b")
	if err != nil {
		t.Fatal(err)
	}
	return newest
}

// damage changes one byte of each message of a subject.
func damage(t *testing.T, dir, stream, subject string) {
	t.Helper()
	blocks, err := filepath.Glob(filepath.Join(dir, "jetstream", "*", "streams", stream, "msgs", "*.blk"))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("%q, %v", blocks, err)
	}
	other := subject[:len(subject)-1] + "?"
	for _, block := range blocks {
		text, err := os.ReadFile(block)
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(block, bytes.ReplaceAll(text, []byte(subject), []byte(other)), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

// The disk of one voter was full for a while.
func TestJetStreamRestartsAfterAFullDisk(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	embeddedtest.RestartsJetStream(t)
	c := embeddedtest.StartCluster(t, 3)
	nc := c.Client()
	bucket(t, nc, 3)
	c.WaitCurrent("KV_b")
	const full = 2
	c.Stop(full)
	o := c.Options(full)
	disk := t.TempDir()
	if err := syscall.Mount("tmpfs", disk, "tmpfs", 0, "size=32m"); err != nil {
		t.Skipf("SKIPPED: a full disk needs the right to mount one: %v", err)
	}
	defer func() { _ = syscall.Unmount(disk, syscall.MNT_DETACH) }()
	o.DataDir = filepath.Join(disk, "data")
	s := embeddedtest.StartWith(t, o)
	wait.For(t, "the copy is complete", func() bool { return s.Ready() && s.WhyIncomplete() == "" })
	filler := filepath.Join(disk, "filler")
	if err := os.WriteFile(filler, make([]byte, 64<<20), 0o600); err == nil {
		t.Fatal("the disk is not full")
	}
	wait.For(t, "JetStream is off", func() bool {
		putSoon(t, nc, strings.Repeat("x", 10_000))
		return !s.Ready() && s.RestartJetStream() != nil
	})
	if err := os.Remove(filler); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the copy is complete again", func() bool { return s.RestartJetStream() == nil && s.Ready() && s.WhyIncomplete() == "" })
	embeddedtest.Stop(t, s)
}

// A raft group stops for good when it can't truncate its log after an election. That may happen before the voter looks.
func TestRefetchAfterRaftHasStopped(t *testing.T) {
	repairStoppedRaft(t, func(s *embedded.Server) error { return s.Refetch(t.Context(), "KV_b", func() bool { return true }) })
}

func TestReopenAfterRaftHasStopped(t *testing.T) { repairStoppedRaft(t, (*embedded.Server).Reopen) }

func repairStoppedRaft(t *testing.T, repair func(*embedded.Server) error) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	embeddedtest.RestartsJetStream(t)
	c := embeddedtest.StartCluster(t, 3)
	nc := c.Client()
	bucket(t, nc, 3)
	c.WaitCurrent("KV_b")
	const bad = 2
	c.Stop(bad)
	s := embeddedtest.StartWith(t, c.Options(bad))
	complete := func() bool {
		return s.Ready() && s.WhyIncomplete() == "" && s.StreamLeader("KV_b") != "" && !s.LacksFiles("KV_b")
	}
	wait.For(t, "the copy is complete", complete)
	logs, _ := filepath.Glob(filepath.Join(c.Options(bad).DataDir, "jetstream/*/_js_/S-*"))
	if len(logs) != 1 {
		t.Fatalf("the raft logs are %q", logs)
	}
	wait.For(t, "the log is gone", func() bool { return os.RemoveAll(logs[0]) == nil })
	group := filepath.Base(logs[0])
	if member := natsd.Group(s.NATS(), group); member != nil {
		member.Stop()
	}
	wait.For(t, "raft has stopped", func() bool { return natsd.Group(s.NATS(), group) == nil })
	if !s.LacksFiles("KV_b") {
		t.Fatalf("the voter misses no files, and says %q", s.WhyIncomplete())
	}
	if leader := s.StreamLeader("KV_b"); leader != "" {
		t.Errorf("the stopped member names the leader %s", leader)
	}
	putSoon(t, nc, "missed")
	if err := repair(s); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the copy has the missed write", func() bool { return complete() && copyOf(t, s)["$KV.b.key"] > 0 })
	embeddedtest.Stop(t, s)
}
