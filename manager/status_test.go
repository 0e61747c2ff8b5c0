package manager

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/node/link"
	"github.com/regent/regent/manager/internal/node/voter"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/bubble"
)

func httpNode(t *testing.T, addr string, log io.Writer) *Node {
	t.Helper()
	n, err := New(Options{Name: self, Settings: unstable.Settings{HTTP: addr, Version: "1.2.3"}, Config: configured(t, threeNodes), Logger: slog.New(slog.NewJSONHandler(log, nil))})
	if err != nil {
		t.Fatal(err)
	}
	return n
}

// Before the node is connected, it is healthy but not ready, and it serves its metrics.
func TestUnconnectedNodeIsHealthyButNotReady(t *testing.T) {
	var log bytes.Buffer
	p := httpNode(t, "127.0.0.1:0", &log)
	if err := p.openHTTP(t.Context()); err != nil {
		t.Fatal(err)
	}
	defer p.close()
	var logged struct{ Address string }
	if err := json.Unmarshal(log.Bytes(), &logged); err != nil {
		t.Fatal(err)
	}
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DisableKeepAlives: true}}
	for path, want := range map[string]struct {
		code int
		text string
	}{
		"/healthz":      {200, "ok\n"},
		"/readyz":       {503, "not connected yet\n"},
		"/metrics":      {200, `regent_build_info{cluster="default",node="node1@lxw",version="1.2.3"} 1`},
		"/active/myapp": {503, "does not run on this node"},
		"/":             {401, "/metrics"},
		"/other":        {404, ""},
	} {
		resp, err := client.Get("http://" + logged.Address + path)
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(resp.Body)
		if err != nil {
			t.Fatal(err)
		}
		_ = resp.Body.Close()
		if resp.StatusCode != want.code || !strings.Contains(string(text), want.text) {
			t.Errorf("%s: %d %s", path, resp.StatusCode, text)
		}
	}
	taken := httpNode(t, logged.Address, io.Discard)
	err := taken.openHTTP(t.Context())
	if e := exitFor(err, false); !errors.Is(err, errHTTP) || e.Code != ExitFailed || !strings.HasPrefix(e.Reason, "http: ") || !strings.Contains(e.Hint, "--http") {
		t.Errorf("a taken address: %+v", e)
	}
}

func TestHTTPIsOffByDefault(t *testing.T) {
	p := httpNode(t, "", io.Discard)
	if err := p.openHTTP(t.Context()); err != nil || len(p.cleanups) != 0 {
		t.Errorf("%v, %d servers", err, len(p.cleanups))
	}
}

// A node accepts requests shortly before its state machine starts. During that gap it must not report
// an empty list of apps.
func TestStatusWaitsForTheFirstStepOfTheStateMachine(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		n := nodeWith(t, threeNodes)
		n.reporter.roster.Store(n.newRoster("", nil))
		n.reporter.connected(nil, new(link.Store), &voter.Seat{Server: &n.server, Clock: clock{}}, &keys.Logins{Servers: func() access.Servers { return access.Servers{} }})
		answer := make(chan ClusterStatus, 1)
		go func() { answer <- n.reporter.status(t.Context()) }()
		synctest.Wait() // the request waits now
		runAgent(t, n)
		if st := <-answer; len(st.Apps) == 0 {
			t.Errorf("the status has no apps: %+v", st)
		}
	})
}
