package embedded

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/kit/bubble"
)

var _ server.Logger = (*serverLog)(nil)

func newTestLog() (*serverLog, *bytes.Buffer) {
	var out bytes.Buffer
	log := slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelInfo}))
	return newServerLog(log, []Peer{{"n2@b", "10.0.0.2:6222"}}, nil), &out
}

func TestServerLogLevels(t *testing.T) {
	b, out := newTestLog()
	b.Noticef("Listening on %d", 4222)
	b.Debugf("x")
	b.Tracef("x")
	b.Warnf("Waiting for routing to be established...")
	b.Errorf("Error trying to connect to route (attempt %d): refused", 1)
	if out.Len() > 0 {
		t.Errorf("ordinary lines show: %s", out)
	}
	b.Warnf("disk is %s", "slow")
	b.Errorf("disk is %s", "full")
	if got := out.String(); !strings.Contains(got, `level=WARN msg="disk is slow"`) || !strings.Contains(got, `level=ERROR msg="disk is full"`) {
		t.Error(got)
	}
}

func TestLostQuorumIsNoWarningWhileStopping(t *testing.T) {
	b, out := newTestLog()
	const stalled = "JetStream cluster stream 'ABZOI > KV_regent_default' has NO quorum, stalled"
	b.Warnf(stalled)
	if got := out.String(); !strings.Contains(got, `level=WARN msg="no quorum: `) || strings.Contains(got, "ABZOI") {
		t.Error(got)
	}
	out.Reset()
	b.Warnf("RAFT [bORh4s4S - _meta_] Falling behind in health check, commit 2 != applied 0")
	(&Server{log: b}).ExpectStop()
	b.Warnf(stalled)
	b.Errorf("10.0.0.2:6222 - rid:7 - Error flushing: broken pipe")
	b.Errorf("disk is full")
	if got := out.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "disk is full") {
		t.Error(got)
	}
}

func TestRefusedHandshakesAreLoggedOncePerPeer(t *testing.T) {
	b, out := newTestLog()
	for i := range 5 {
		b.Errorf("10.0.0.2:6222 - rid:%d - TLS route handshake error: x509: certificate signed by unknown authority (CN=n2)", i)
		b.Errorf("10.0.0.3:%d - rid:%d - TLS route handshake error: remote error: tls: unknown certificate authority", 40000+i, i)
		b.Errorf("10.0.0.3:%d - cid:%d - TLS handshake error: tls: client didn't provide a certificate", 50000+i, i)
		b.Errorf("[fe80::1]:%d - cid:%d - TLS handshake error: remote error: tls: bad certificate", 50000+i, i)
	}
	got := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(got) != 4 {
		t.Fatalf("%d lines:\n%s", len(got), out)
	}
	for i, want := range []string{"from=server peer=n2@b addr=10.0.0.2:6222", `from=server peer="" addr=10.0.0.3:40000`, `from=client peer="" addr=10.0.0.3:50000`, "addr=[fe80::1]:50000"} {
		if !strings.Contains(got[i], want) || !strings.Contains(got[i], "level=WARN") {
			t.Errorf("line %d: %s, want %s", i, got[i], want)
		}
	}

	out.Reset()
	b.Errorf("10.0.0.4:1 - rid:9 - TLS route handshake error: EOF")
	if got := out.String(); strings.Contains(got, "cookie") || !strings.Contains(got, "level=INFO") {
		t.Errorf("somebody who hangs up has another cookie: %s", got)
	}
}

// An app that repeats a forbidden request must not flood the log.
func TestViolationsAreLoggedOncePerHost(t *testing.T) {
	b, out := newTestLog()
	for i := range 5 {
		b.Errorf(`127.0.0.1:51152 - cid:16 - "v1.55.0:go" - "AD4E/regent/jwt:UAER" - Publish Violation - Subject "$KV.x.%d"`, i)
		b.Errorf(`127.0.0.2:51153 - cid:17 - "v1.55.0:go" - "AD4E/regent/jwt:UAEQ" - Subscription Violation - Subject ">", SID %d`, i)
	}
	got := strings.Split(strings.TrimSpace(out.String()), "\n")
	if len(got) != 2 || !strings.Contains(got[0], "level=WARN") || !strings.Contains(got[0], "what=publish") || !strings.Contains(got[0], "$KV.x.0") || !strings.Contains(got[1], "what=subscription") {
		t.Errorf("%d lines:\n%s", len(got), out)
	}
}

// OnRefusal gets every refusal, although few of them are logged.
func TestOnRefusalGetsEveryRefusal(t *testing.T) {
	told := map[RefusalCause]int{}
	b := newServerLog(slog.New(slog.DiscardHandler), nil, func(r RefusalCause) { told[r]++ })
	for _, line := range []string{
		"cid:1 - TLS handshake error: tls: client didn't provide a certificate",
		"rid:1 - TLS route handshake error: remote error: tls: unknown certificate authority",
		`cid:1 - authentication error - JWT User "UAER"`,
		`cid:1 - "v1.55.0:go" - "AD4E/regent/jwt:UAER" - Publish Violation - Subject "$KV.x"`,
		`cid:1 - "v1.55.0:go" - "AD4E/regent/jwt:UAER" - Subscription Violation - Subject "authentication error", SID 1`,
		"cid:1 - maximum connections exceeded",
		"cid:1 - TLS handshake error: EOF",
		"cid:1 - read error: EOF",
		"cid:1 - TLS handshake error: tls: first record does not look like a TLS handshake",
	} {
		for range 100 {
			b.Errorf("%s", "10.0.0.4:1 - "+line)
		}
	}
	if want := map[RefusalCause]int{RefusedCertificate: 300, RefusedLogin: 100, RefusedSubject: 200, RefusedFull: 100}; !maps.Equal(told, want) {
		t.Errorf("told %v, want %v", told, want)
	}
}

// Frequent log lines are limited, even if many hosts cause them at once.
func TestFrequentLogLinesAreLimited(t *testing.T) {
	for name, say := range map[string]func(*serverLog, int){
		"one host":     func(b *serverLog, i int) { b.Errorf("10.0.0.4:%d - cid:%d - TLS handshake error: EOF", i, i) },
		"many hosts":   func(b *serverLog, i int) { b.Errorf("10.0.%d.%d:1 - cid:1 - authentication error", i/250, i%250) },
		"no host":      func(b *serverLog, i int) { b.Warnf("Account fetch failed: %d", i) },
		"out of files": func(b *serverLog, i int) { b.Errorf("Temporary %s Accept Error(%v), sleeping %dms", "Client", "x", i) },
	} {
		b, out := newTestLog()
		for i := range 3000 {
			say(b, i)
		}
		if n := strings.Count(out.String(), "\n"); n == 0 || n > b.perHost.keys {
			t.Errorf("%s: %d lines", name, n)
		}
	}
}

// The next logged line says how many lines were suppressed.
func TestSuppressedLogLinesAreCounted(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		b, out := newTestLog()
		for range 5 {
			b.Errorf("10.0.0.4:1 - cid:1 - authentication error")
		}
		time.Sleep(limitEvery)
		b.Errorf("10.0.0.4:1 - cid:1 - authentication error")
		if got := out.String(); strings.Count(got, "\n") != 2 || !strings.HasSuffix(got, "suppressed=4\n") {
			t.Errorf("logged\n%s", got)
		}
	})
}

func TestFatalLogLineBecomesStartError(t *testing.T) {
	b, _ := newTestLog()
	b.Fatalf("first %d", 1)
	b.Fatalf("second")
	if err := b.failure(); err == nil || err.Error() != "first 1" {
		t.Errorf("got %v", err)
	}
}

func TestFatalLogLineRevealsPortInUse(t *testing.T) {
	b, _ := newTestLog()
	b.Fatalf("port %d: %v", 1, fmt.Errorf("listen: %w", syscall.EADDRINUSE))
	if err := b.failure(); !errors.Is(err, ErrPortTaken) {
		t.Errorf("got %v", err)
	}
}
