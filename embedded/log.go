package embedded

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/regent/regent/embedded/internal/natsd"
	"github.com/regent/regent/internal/async"
)

// RefusalCause says why the server refused a connection or a request.
type RefusalCause string

// Reasons for a refusal.
const (
	RefusedCertificate RefusalCause = "certificate" // no certificate, or one of another cookie or cluster
	RefusedLogin       RefusalCause = "login"       // revoked, expired or unknown login
	RefusedSubject     RefusalCause = "subject"     // the login may not publish or subscribe to this subject
	RefusedMessage     RefusalCause = "message"     // a command or a request to JetStream that regent does not pass on
	RefusedFull        RefusalCause = "full"        // too many connections
)

// Refusals lists all refusals.
var Refusals = []RefusalCause{RefusedCertificate, RefusedLogin, RefusedSubject, RefusedMessage, RefusedFull}

// serverLog writes nats-server's log to slog, and finds the refusals in it.
type serverLog struct {
	*slog.Logger
	voters     []Peer
	onRefusal  func(RefusalCause) // may be nil
	perHost    limit              // limits log lines about connections, which anybody on the network can cause
	perFormat  limit              // limits all other log lines
	routeNews  chan struct{}      // has a value if a route has opened or closed
	truncating chan string        // raft groups that remove entries from their logs: see catchup.go
	fatal      atomic.Pointer[error]
	stopping   atomic.Bool
}

func newServerLog(log *slog.Logger, voters []Peer, onRefusal func(RefusalCause)) *serverLog {
	return &serverLog{
		Logger: log, voters: voters, onRefusal: onRefusal, routeNews: make(chan struct{}, 1), truncating: make(chan string, 16),
		perHost:   limit{most: 1, keys: 30, counts: map[string]*lineCount{}},
		perFormat: limit{most: 10, keys: 1000, counts: map[string]*lineCount{}},
	}
}

// The methods of server.Logger. Notices are logged at level Debug, because the node logs the same events.

func (l *serverLog) Tracef(format string, v ...any)  { l.line(slog.LevelDebug, format, v) }
func (l *serverLog) Debugf(format string, v ...any)  { l.line(slog.LevelDebug, format, v) }
func (l *serverLog) Noticef(format string, v ...any) { l.line(slog.LevelDebug, format, v) }
func (l *serverLog) Warnf(format string, v ...any)   { l.line(slog.LevelWarn, format, v) }
func (l *serverLog) Errorf(format string, v ...any)  { l.line(slog.LevelError, format, v) }

// Fatalf is called when the server cannot start. The process need not exit.
func (l *serverLog) Fatalf(format string, v ...any) {
	err := fmt.Errorf(format, v...)
	for _, arg := range v {
		if cause, _ := arg.(error); errors.Is(cause, syscall.EADDRINUSE) {
			err = fmt.Errorf("%w: %w", ErrPortTaken, err)
		}
	}
	l.fatal.CompareAndSwap(nil, &err)
}

// failure returns the first fatal error.
func (l *serverLog) failure() error {
	if err := l.fatal.Load(); err != nil {
		return *err
	}
	return nil
}

// ExpectStop says that the server will stop soon. From then on, it is no warning that other voters go away.
func (s *Server) ExpectStop() { s.log.stopping.Store(true) }

const (
	fromClient, fromServer = "client", "server"
	textMax                = 1 << 10 // how much one client's error can write into the log
)

func (l *serverLog) line(level slog.Level, format string, v []any) {
	text := fmt.Sprintf(format, v...)
	line := natsd.ParseLine(text)
	if line.Route {
		async.Offer(l.routeNews, struct{}{})
	}
	if line.Truncating != "" {
		async.Offer(l.truncating, line.Truncating)
	}
	switch {
	case line.NotAccepting: // takeClusterPort causes this line every second
	case level == slog.LevelDebug || line.Ordinary:
		l.Debug(text)
	case l.stopping.Load() && (line.Stalled != "" || line.Route && refusalOf(line.Problem) == ""):
		l.Debug(text)
	case line.Stalled != "":
		l.limited(&l.perFormat, format, level, "no quorum: this server hears no leader of a stream",
			"stream", line.Stalled, "hint", "to see which voters are down, run: regent status")
	case line.Addr == "":
		l.limited(&l.perFormat, format, level, text)
	case line.Route:
		l.conn(level, line.Addr, fromServer, line.Problem)
	default:
		l.conn(level, line.Addr, fromClient, line.Problem)
	}
}

// conn logs a problem with one connection. It rewords certificate errors, so that an operator can see
// that the other end has a different cookie.
func (l *serverLog) conn(level slog.Level, addr, from string, p natsd.Problem) {
	if r := refusalOf(p); r != "" && l.onRefusal != nil {
		l.onRefusal(r) // report the refusal even if its log line is suppressed
	}
	// addr matches a voter's address only if this server dialed. Incoming connections have random ports.
	host, _ := splitAddr(addr)
	peer := ""
	if i := slices.IndexFunc(l.voters, func(p Peer) bool { return p.ClusterAddr == addr }); i >= 0 {
		peer = l.voters[i].Name
	}
	log := func(topic string, level slog.Level, msg string, args ...any) {
		l.limited(&l.perHost, topic+" "+from+" "+cmp.Or(peer, host, addr), level, msg, args...)
	}
	switch text := p.Text[:min(len(p.Text), textMax)]; {
	case p.Kind == natsd.Handshake && strings.Contains(text, "certificate"):
		log("cookie", slog.LevelWarn, "connection refused: other cookie or other cluster", "from", from, "peer", peer, "addr", addr, "cause", text)
	case p.Kind == natsd.Handshake && strings.Contains(text, "timeout"):
		log("handshake", slog.LevelInfo, "TLS handshake failed", "from", from, "addr", addr, "cause", text, "hint", "if this lasts, the network may drop large packets. Check its MTU")
	case p.Kind == natsd.Handshake: // the other side closed or spoke no TLS
		log("handshake", slog.LevelInfo, "TLS handshake failed", "from", from, "addr", addr, "cause", text)
	case p.Kind == natsd.Publish || p.Kind == natsd.Subscription:
		log("violation", slog.LevelWarn, "the server refused a forbidden request of a NATS client", "addr", addr, "what", string(p.Kind), "detail", text)
	default:
		log("other", level, text, "from", from, "addr", addr)
	}
}

// refusalOf returns "" if the problem is no refusal.
func refusalOf(p natsd.Problem) RefusalCause {
	if p.Kind == natsd.Handshake && !strings.Contains(p.Text, "certificate") && !strings.Contains(p.Text, "does not look like a TLS") {
		return "" // crypto/tls has no type for a missing certificate
	}
	return map[natsd.ProblemKind]RefusalCause{
		natsd.Handshake: RefusedCertificate, natsd.Publish: RefusedSubject, natsd.Subscription: RefusedSubject,
		natsd.Login: RefusedLogin, natsd.Full: RefusedFull, natsd.Filtered: RefusedMessage,
	}[p.Kind]
}

// limited logs a line, unless there were too many with this key.
func (l *serverLog) limited(limit *limit, key string, level slog.Level, msg string, args ...any) {
	suppressed, ok := limit.allow(key)
	if suppressed > 0 {
		args = append(args, "suppressed", suppressed)
	}
	if ok {
		l.Log(context.Background(), level, msg, args...)
	}
}

// limitEvery is the period for which a limit counts lines.
const limitEvery = 10 * time.Second

// limit is a rate limit for similar log lines. It keeps the log readable and the disk from filling up.
type limit struct {
	most int // lines with the same key per period
	keys int // how many different keys the limit remembers

	mu     sync.Mutex
	counts map[string]*lineCount
}

type lineCount struct {
	since time.Time
	lines int
}

// allow counts a line. When a new period begins, it returns how many lines the last period suppressed.
func (l *limit) allow(key string) (suppressed int, ok bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch c := l.counts[key]; {
	case c != nil && time.Since(c.since) < limitEvery:
		c.lines++
		return 0, c.lines <= l.most
	case c != nil:
		suppressed = max(c.lines-l.most, 0)
	case len(l.counts) >= l.keys:
		maps.DeleteFunc(l.counts, func(_ string, c *lineCount) bool { return time.Since(c.since) >= limitEvery })
		if len(l.counts) >= l.keys {
			return 0, false
		}
	}
	l.counts[key] = &lineCount{since: time.Now(), lines: 1}
	return suppressed, true
}
