package embedded

import (
	"context"
	"fmt"
	"log/slog"
	"maps"
	"net"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// bridge writes nats-server's log to slog. Notices become Debug, because the node's own log reports
// the same events better.
type bridge struct {
	log       *slog.Logger
	voters    []Peer
	onRefusal func(Refusal)

	perHost   limit // per remote host: anybody on the network can cause such lines
	perFormat limit // per format string: all other lines

	mu    sync.Mutex
	fatal error // the first fatal error; it makes Start fail
}

func newBridge(log *slog.Logger, voters []Peer, onRefusal func(Refusal)) *bridge {
	if onRefusal == nil {
		onRefusal = func(Refusal) {}
	}
	return &bridge{log: log, voters: voters, onRefusal: onRefusal, perHost: limit{most: 1, keys: 30}, perFormat: limit{most: 10, keys: 1000}}
}

// Noticef is called by the server.
func (b *bridge) Noticef(format string, v ...any) { b.line(slog.LevelDebug, format, v) }

// Warnf is called by the server.
func (b *bridge) Warnf(format string, v ...any) { b.trouble(slog.LevelWarn, format, v) }

// Debugf is called by the server.
func (b *bridge) Debugf(format string, v ...any) { b.line(slog.LevelDebug, format, v) }

// Tracef is called by the server.
func (b *bridge) Tracef(format string, v ...any) { b.line(slog.LevelDebug, format, v) }

// Errorf is called by the server.
func (b *bridge) Errorf(format string, v ...any) { b.trouble(slog.LevelError, format, v) }

// aboutConn matches log lines about one connection, to the cluster port (rid) or the client port
// (cid).
var aboutConn = regexp.MustCompile(`(?s)^(\S+) - ([rc])id:\d+ - (.*)$`)

// trouble logs a warning or an error, unless it has logged many similar ones.
func (b *bridge) trouble(level slog.Level, format string, v []any) {
	text := fmt.Sprintf(format, v...)
	if level = levelOf(text, level); level == slog.LevelDebug {
		b.log.Debug(text)
		return
	}
	if m := aboutConn.FindStringSubmatch(text); m != nil {
		b.conn(level, m[1], m[2] == "r", m[3])
		return
	}
	if more, due := b.perFormat.due(format); due {
		b.log.Log(context.Background(), level, text, suppressed(more)...)
	}
}

// Refusal says why the server refused a connection or a request.
type Refusal string

// The refusals.
const (
	RefusedCertificate Refusal = "certificate" // no certificate, or one of another cookie or cluster
	RefusedLogin       Refusal = "login"       // revoked, expired or unknown login
	RefusedSubject     Refusal = "subject"     // the login may not publish or subscribe to this subject
	RefusedMessage     Refusal = "message"     // a command or a request to JetStream that regent does not pass on
	RefusedFull        Refusal = "full"        // too many connections
)

// Refusals lists all refusals.
var Refusals = []Refusal{RefusedCertificate, RefusedLogin, RefusedSubject, RefusedMessage, RefusedFull}

// refusalOf finds the refusal in a log line about a connection. Empty: the server refused nobody.
func refusalOf(text string) Refusal {
	handshake := handshakeError.FindStringSubmatch(text)
	switch {
	case handshake != nil && (strings.Contains(handshake[1], "certificate") || strings.Contains(handshake[1], "does not look like a TLS")):
		return RefusedCertificate
	case handshake != nil:
		return ""
	case strings.HasPrefix(text, errFiltered.Error()+": "):
		return RefusedMessage
	case violation.MatchString(text):
		return RefusedSubject
	case strings.Contains(text, server.ErrAuthentication.Error()):
		return RefusedLogin
	case strings.Contains(text, "connections exceeded"):
		return RefusedFull
	}
	return ""
}

// suppressed returns the log attribute for n similar lines that were not logged.
func suppressed(n int) []any {
	if n == 0 {
		return nil
	}
	return []any{"suppressed", n}
}

// ordinary are the beginnings of warnings and errors that nats-server logs in normal operation, or
// that Peers and WaitReady report better.
var ordinary = []string{
	"Error trying to connect to route",
	"Temporary Route Accept Error", // see takeClusterPort
	"Waiting for routing to be established",
	"JetStream has not established contact with a meta leader",
	"Metalayer blocking snapshot",
	"Catchup for stream",
	"TLS certificate chain and hostname of solicited routes", // package cred verifies them with the current cookies
}

func levelOf(text string, level slog.Level) slog.Level {
	for _, prefix := range ordinary {
		if strings.HasPrefix(text, prefix) {
			return slog.LevelDebug
		}
	}
	return level
}

// Fatalf is called by the server when it cannot start. The server then stops starting; the process
// need not exit.
func (b *bridge) Fatalf(format string, v ...any) {
	err := fmt.Errorf(format, v...)
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.fatal == nil {
		b.fatal = err
	}
}

func (b *bridge) failure() error {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.fatal
}

func (b *bridge) line(level slog.Level, format string, v []any) {
	if b.log.Enabled(context.Background(), level) {
		b.log.Log(context.Background(), level, fmt.Sprintf(format, v...))
	}
}

var (
	handshakeError = regexp.MustCompile(`(?s)^TLS .*?handshake error: (.*)$`)
	// violation matches the log line about a client that lacks a permission.
	violation = regexp.MustCompile(`^.* - (Publish|Subscription) Violation - (.*)$`)
)

// textMax limits how much one client error can write into the log.
const textMax = 1 << 10

// conn logs a problem with one connection. An operator must be able to see here that a node has
// another cookie.
func (b *bridge) conn(level slog.Level, addr string, server bool, text string) {
	if r := refusalOf(text); r != "" {
		b.onRefusal(r) // for each refusal, also if it is not logged
	}
	text = text[:min(len(text), textMax)]
	from, key := "client", hostOf(addr)
	if server {
		from = "server"
	}
	peer := b.peerAt(addr)
	if peer != "" {
		key = addr
	}
	what, more := text, []any{"from", from, "addr", addr}
	handshake, forbidden := handshakeError.FindStringSubmatch(text), violation.FindStringSubmatch(text)
	switch {
	case handshake != nil && strings.Contains(handshake[1], "certificate"):
		level, what = slog.LevelWarn, "connection refused: other cookie or other cluster"
		more = []any{"from", from, "peer", peer, "addr", addr, "cause", handshake[1]}
	case handshake != nil: // the other side closed, timed out or spoke no TLS
		level, what = slog.LevelInfo, "TLS handshake failed"
		more, key = append(more, "cause", handshake[1]), key+" handshake"
	case forbidden != nil:
		level, what = slog.LevelWarn, "a NATS client may not do that"
		more, key = []any{"addr", addr, "what", strings.ToLower(forbidden[1]), "detail", forbidden[2]}, key+" violation"
	default:
		key += " other"
	}
	if n, due := b.perHost.due(from + " " + key); due {
		b.log.Log(context.Background(), level, what, append(more, suppressed(n)...)...)
	}
}

// peerAt returns the voter that this server has dialed at addr, or "". Incoming connections have a
// random port and can't be matched.
func (b *bridge) peerAt(addr string) string {
	for _, p := range b.voters {
		if p.ClusterAddr == addr {
			return p.Name
		}
	}
	return ""
}

func hostOf(addr string) string {
	host, _, err := net.SplitHostPort(addr)
	if err != nil {
		return addr
	}
	return host
}

// limitEvery is the period for which a limit counts lines.
const limitEvery = 10 * time.Second

// limit limits similar log lines. It keeps the log readable and stops it from filling the disk.
type limit struct {
	most int // lines with the same key per period
	keys int // different keys

	mu     sync.Mutex
	counts map[string]*lineCount
}

type lineCount struct {
	since time.Time
	lines int
	more  int // lines that were not logged
}

// due reports whether a line may be logged. more is how many lines with this key were not logged
// since the last one.
func (l *limit) due(key string) (more int, due bool) {
	now := time.Now()
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.counts[key]
	if s != nil && now.Sub(s.since) < limitEvery {
		if s.lines < l.most {
			s.lines++
			return 0, true
		}
		s.more++
		return 0, false
	}
	if s != nil {
		more = s.more
	} else if len(l.counts) >= l.keys {
		maps.DeleteFunc(l.counts, func(_ string, s *lineCount) bool { return now.Sub(s.since) >= limitEvery })
		if len(l.counts) >= l.keys {
			return 0, false
		}
	}
	if l.counts == nil {
		l.counts = map[string]*lineCount{}
	}
	l.counts[key] = &lineCount{since: now, lines: 1}
	return more, true
}
