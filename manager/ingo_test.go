package manager

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager/unstable"
)

// withWork returns the options of a node that has the app "work" in Go, and starts it.
func withWork(t *testing.T, yaml string) Options {
	t.Helper()
	c, err := unstable.ParseConfig([]byte("servers: [n@localhost]\n" + yaml))
	if err != nil {
		t.Fatal(err)
	}
	work := func() Application { return Func(func(context.Context, Start) error { return nil }) }
	return Options{Name: "n@localhost", Config: c, DataDir: t.TempDir(), Apps: map[string]func() Application{"work": work}, Start: []StartRequest{{App: "work"}}}
}

func TestAStartedAppInNoListGetsAWarning(t *testing.T) {
	for yaml, want := range map[string]string{
		"":                            "apps: {work: {nodes: all}}",
		"apps: {work: {nats: false}}": "apps: {work: {nodes: all}}",
		"apps: {wrok: {nodes: all}}":  "lists wrok",
		"apps: {work: {nodes: all}}":  "",
	} {
		var log strings.Builder
		o := withWork(t, yaml)
		o.warnOfLocalApps(slog.New(slog.NewTextHandler(&log, nil)))
		if got := log.String(); !strings.Contains(got, want) || strings.Contains(got, "work is in no list") != (want != "") {
			t.Errorf("%q: the log has %q, want %q", yaml, got, want)
		}
	}
}

func TestTheLeaseHasRoomForTheGrace(t *testing.T) {
	for yaml, want := range map[string]time.Duration{"": 5 * time.Second, "lease: 30s": 30 * time.Second, "lease: 4s": 0, "lease: 1s": 0} {
		o := withWork(t, "apps: {work: {nodes: all}}\n"+yaml)
		o.Grace = 2 * time.Second
		switch n, err := New(o); {
		case want == 0:
			if !errors.Is(err, ErrConfig) || !strings.Contains(err.Error(), "raise lease to 5s") {
				t.Errorf("%q: %v", yaml, err)
			}
		case err != nil:
			t.Errorf("%q: %v", yaml, err)
		case n.plan.lease.TTL != want || o.Config.KillGrace("work", n.plan.lease) < o.Grace:
			t.Errorf("%q: %+v", yaml, n.plan.lease)
		}
	}
}

func TestParseConfigReadsBothFormatsAndNoFile(t *testing.T) {
	if c, err := unstable.ParseConfig([]byte(`[{kernel, [{distributed, [{work, [n@a]}]}]}].`)); err != nil || len(c.Specs) != 1 {
		t.Errorf("Erlang terms: %v", err)
	}
	for text, want := range map[string]string{"lease: 3s\nlaese: 1s": "(configuration):2:1", `["doc.go"].`: "no such file"} {
		if _, err := unstable.ParseConfig([]byte(text)); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
