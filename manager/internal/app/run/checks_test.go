package run

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/bubble"
)

// scriptedProbe returns a probe that takes one result per call from the script: '+' passes, '-' fails,
// 'h' hangs and '?' can't run. The last result repeats.
func scriptedProbe(script string) Probe {
	return func(ctx context.Context) error {
		step := script[0]
		if len(script) > 1 {
			script = script[1:]
		}
		if step == 'h' {
			<-ctx.Done()
		}
		return map[byte]error{'-': errors.New("no"), 'h': ctx.Err(), '?': policy.ErrNotChecked}[step]
	}
}

func TestWhenHealthChecksEndAnApp(t *testing.T) {
	const never = 1000
	for _, tt := range []struct {
		name, ready, health string
		seconds             time.Duration
		reason              string
	}{
		{"three failures", "", "+-", 3, "health check failed (3 of 3): no; stopped"},
		{"not in a row", "", "+--+--+", never, "stopped"},
		{"a check that hangs", "", "+h", 9, "health check failed (3 of 3): no answer within the timeout (2s); stopped"},
		{"a slow start", "", "---------+", never, "stopped"},
		{"never healthy", "", "-", 12, "health check failed (3 of 3): no; stopped"},
		{"only when ready", "-----+", "-", 7, "health check failed (3 of 3): no; stopped"},
		{"never ready", "h", "-", never, "never ready: stopped"},
		{"the node's problem", "", "+?", never, "stopped"},
	} {
		bubble.Test(t, func(t *testing.T) {
			check := func(script string) policy.Check {
				return policy.Check{TCP: script, Interval: time.Second, Timeout: 2 * time.Second, Retries: 3}
			}
			checks, began := policy.Checks{Ready: check(tt.ready), Health: check(tt.health), StartTimeout: 10 * time.Second}, time.Now()
			i := Launch(time.Minute, func(i *Instance) (Result, error) {
				i.Watch(checks, scriptedProbe(tt.ready), scriptedProbe(tt.health))
				err := i.MarkStarted()
				<-i.Ending().Done()
				return Result{Started: true, Normal: true, Reason: "stopped"}, err
			})
			defer time.AfterFunc(never*time.Second, i.Stop).Stop()
			e := i.Result()
			if time.Since(began) != tt.seconds*time.Second || e.Reason != tt.reason || e.Normal != (tt.reason == "stopped") ||
				e.Started != (tt.ready != "h") || (e.Unhealthy == 0) != (tt.seconds == never) || (e.Cause.Kind == status.ExitUnhealthy) != (e.Unhealthy > 0) {
				t.Errorf("%s: after %v: %+v", tt.name, time.Since(began), e)
			}
		})
	}
}

// An app in Go has no exit status. Its crash must not look like status 0.
func TestGoAppThatEndsBeforeReadyReportsWhetherItCrashed(t *testing.T) {
	for _, normal := range []bool{false, true} {
		e := Launch(time.Minute, func(i *Instance) (Result, error) {
			i.Watch(policy.Checks{Ready: policy.Check{TCP: "-", Interval: time.Second, Timeout: time.Second}}, scriptedProbe("-"), scriptedProbe(""))
			return Result{Started: true, Normal: normal}, i.MarkStarted()
		}).Result()
		if e.Started || !e.NeverReady || (e.Status == 0) != normal {
			t.Errorf("normal %v: %+v", normal, e)
		}
	}
}

func TestNetworkProbesAreBounded(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/redirect":
			http.Redirect(w, r, "/broken", http.StatusFound)
		case "/broken":
			w.WriteHeader(http.StatusServiceUnavailable)
		case "/hang":
			<-r.Context().Done()
		case "/upgrade":
			conn, _, _ := http.NewResponseController(w).Hijack()
			_, _ = fmt.Fprint(conn, "HTTP/1.1 101 OK\r\nConnection: Upgrade\r\nUpgrade: x\r\n\r\n")
			_, _ = conn.Read(make([]byte, 1)) // until the check closes the connection
			_ = conn.Close()
		case "/header":
			w.Header().Set("Flood", strings.Repeat("x", 1<<20))
		case "/flood":
			for r.Context().Err() == nil {
				_, _ = w.Write(make([]byte, 4096))
			}
		}
	}))
	defer server.Close()
	for path, want := range map[string]string{
		"/": "<nil>", "/redirect": "<nil>", "/flood": "<nil>", "/broken": "HTTP status 503", "/header": "exceeded 65536", "/hang": "",
		"/upgrade": "HTTP status 101",
	} {
		limit := time.Minute
		if path == "/hang" {
			limit = 50 * time.Millisecond
		}
		ctx, cancel := context.WithTimeout(t.Context(), limit)
		got := fmt.Sprint(NetworkProbe(policy.Check{HTTP: server.URL + path + "?secret"})(ctx))
		cancel()
		if !strings.Contains(got, want) || strings.Contains(got, "secret") || got == "<nil>" && want != got {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
	if NetworkProbe(policy.Check{TCP: "127.0.0.1:0"})(t.Context()) == nil {
		t.Error("a closed port has passed")
	}
}

func TestFailedHealthCheckEndsAGoApp(t *testing.T) {
	t.Parallel()
	var code atomic.Int32
	code.Store(http.StatusOK)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(int(code.Load())) }))
	defer server.Close()
	i := Go{
		New:         func() Application { return Func(func(ctx context.Context, _ Start) error { <-ctx.Done(); return nil }) },
		StopTimeout: time.Minute,
		Checks: policy.Checks{
			Ready:  policy.Check{TCP: server.Listener.Addr().String(), Timeout: time.Minute},
			Health: policy.Check{HTTP: server.URL, Interval: 10 * time.Millisecond, Timeout: time.Minute, Retries: 1},
		},
	}.Start(Start{})
	<-i.Started()
	code.Store(http.StatusInternalServerError)
	if e := i.Result(); !e.Started || e.Normal || !strings.Contains(e.Reason, "HTTP status 500") {
		t.Errorf("%+v", e)
	}
}

func TestAppExtendsItsStop(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		i := Launch(10*time.Second, func(i *Instance) (Result, error) {
			killed := make(chan error, 1)
			i.OnKill(func(cause error) { killed <- cause })
			return Result{}, <-killed
		})
		began := time.Now()
		i.Stop()
		for _, d := range []time.Duration{time.Second, 20 * time.Second, time.Second} { // at 0 s, 5 s and 10 s
			i.Extend(d)
			time.Sleep(5 * time.Second)
		}
		if e := i.Result(); !errors.Is(e.Err, ErrStopTimeout) || time.Since(began) != 25*time.Second {
			t.Errorf("after %v: %+v", time.Since(began), e)
		}
	})
}

func TestAnAppsOwnStartTimeDelaysItsFirstFailedHealthCheck(t *testing.T) {
	for own, want := range map[time.Duration]time.Duration{time.Second: 30 * time.Second, time.Hour: time.Hour} {
		bubble.Test(t, func(t *testing.T) {
			began := time.Now()
			i := Launch(time.Minute, func(i *Instance) (Result, error) {
				i.AllowStartTime(own)
				i.Watch(policy.Checks{Health: policy.Check{TCP: "x", Interval: time.Second, Timeout: time.Second, Retries: 1}}, nil, scriptedProbe("-"))
				err := i.MarkStarted()
				<-i.Ending().Done()
				return Result{Started: true}, err
			})
			if <-i.Done(); time.Since(began) != want || i.StartExtension() != own {
				t.Errorf("with %v, it has ended after %v, and its start could take %v", own, time.Since(began), i.StartExtension())
			}
		})
	}
}
