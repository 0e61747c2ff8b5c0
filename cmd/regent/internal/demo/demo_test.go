package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/wait"
)

var zero = time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)

// at returns an entry of the app's log, with a timestamp of ms milliseconds.
func at(ms int, event string, pid int, epoch uint64) entry {
	return entry{Time: zero.Add(time.Duration(ms) * time.Millisecond), Event: event, Epoch: epoch, PID: pid}
}

// instancesOf writes the entries to a log, and returns the instances parsed from that log.
func instancesOf(t *testing.T, entries ...entry) []instance {
	t.Helper()
	var text bytes.Buffer
	for _, e := range entries {
		if err := json.NewEncoder(&text).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, text.Bytes(), 0o600); err != nil {
		t.Fatal(err)
	}
	all, err := readLog(path)
	if err != nil {
		t.Fatal(err)
	}
	return all
}

func TestInstancesAreParsedFromTheLog(t *testing.T) {
	all := instancesOf(t, at(0, "start", 1, 1), at(50, "tick", 1, 1), at(5000, "start", 2, 2), at(5050, "tick", 2, 2), at(5060, "stop", 2, 2))
	if len(all) != 2 || all[0].stopped || !all[1].stopped || all[1].PID != 2 || all[1].lastSeen != zero.Add(5060*time.Millisecond) {
		t.Fatalf("instances %v", all)
	}
	if err := checkOrder(all); err != nil {
		t.Error(err)
	}
}

func TestOverlappingInstancesAreDetected(t *testing.T) {
	all := instancesOf(t, at(0, "start", 1, 1), at(60, "start", 2, 2), at(70, "tick", 1, 1))
	if err := checkOrder(all); err == nil || !strings.Contains(err.Error(), fmt.Sprintf("at once: %s and %s", all[0], all[1])) {
		t.Errorf("got %v", err)
	}
}

func TestNonIncreasingEpochIsDetected(t *testing.T) {
	for _, second := range []uint64{1, 2} {
		if checkOrder(instancesOf(t, at(0, "start", 1, 2), at(60, "start", 2, second))) == nil {
			t.Errorf("epoch 2, then %d", second)
		}
	}
}

func TestIncompleteLineIsLeftOut(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(path, []byte(`{"event":"start","pid":1}`+"\n"+`{"event":"ti`), 0o600); err != nil {
		t.Fatal(err)
	}
	if h, err := readLog(path); err != nil || len(h) != 1 || h[0].PID != 1 {
		t.Errorf("read %v, %v", h, err)
	}
	if err := os.WriteFile(path, []byte("garbage\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if h, err := readLog(path); err == nil {
		t.Errorf("read %v from garbage", h)
	}
}

func TestAppLogsStartTickAndStop(t *testing.T) {
	log := filepath.Join(t.TempDir(), "log")
	if err := os.WriteFile(log, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	t.Setenv("REGENT_EPOCH", "7")
	t.Setenv("REGENT_NODE", "node1@lxw")
	t.Setenv("REGENT_START_TYPE", "takeover")
	t.Setenv("REGENT_START_FROM", "node2@lxw")
	ctx, stop := context.WithCancel(t.Context())
	done := make(chan error, 1)
	go func() { done <- App(ctx, log) }()
	wait.For(t, "a tick", func() bool {
		h, err := readLog(log)
		if err != nil {
			t.Fatal(err)
		}
		return len(h) > 0 && h[0].lastSeen.After(h[0].Time)
	})
	stop()
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	runs, err := readLog(log)
	if err != nil {
		t.Fatal(err)
	}
	if len(runs) != 1 || !runs[0].stopped || runs[0].PID != os.Getpid() {
		t.Fatalf("runs %v", runs)
	}
	if got, want := runs[0].String(), fmt.Sprintf("node1@lxw (takeover from node2@lxw, epoch 7, pid %d)", os.Getpid()); got != want {
		t.Errorf("described as %q, want %q", got, want)
	}
}

// An orphaned instance must exit when the demo deletes the log.
func TestAppExitsWhenItsLogIsDeleted(t *testing.T) {
	t.Setenv("REGENT_EPOCH", "1")
	if err := App(t.Context(), filepath.Join(t.TempDir(), "gone")); err == nil {
		t.Error("the app ended without an error")
	}
}

func TestDemoIgnoresTheUsersSettingsAndCleansUp(t *testing.T) {
	t.Setenv("NATS_URL", "nats://elsewhere")
	t.Setenv("REGENT_COOKIE", "elsewhere")
	c, err := newCluster("/bin/regent")
	if err != nil {
		t.Fatal(err)
	}
	for _, kv := range c.command(t.Context()).Env {
		if strings.Contains(kv, "elsewhere") {
			t.Errorf("the nodes see %s", kv)
		}
	}
	c.close()
	if _, err := os.Stat(c.dir); !os.IsNotExist(err) {
		t.Errorf("the directory is still there (%v)", err)
	}
}

func TestShownFileLoadsWithoutWarnings(t *testing.T) {
	const program = `/my "own" programs, #1/regent`
	c, err := newCluster(program)
	if err != nil {
		t.Fatal(err)
	}
	defer c.close()
	text, err := os.ReadFile(c.path(configFile))
	if err != nil || string(text) != c.config() {
		t.Errorf("want the shown file, got (%v):\n%s", err, text)
	}
	loaded, err := config.Load(os.ReadFile, c.path(configFile))
	if err != nil {
		t.Fatal(err)
	}
	if len(loaded.Warnings) > 0 {
		t.Errorf("warnings: %v", loaded.Warnings)
	}
	if got := loaded.Apps[0].Command[0]; got != program {
		t.Errorf("the app runs %q", got)
	}
}
