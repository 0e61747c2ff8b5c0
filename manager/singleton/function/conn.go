package function

import (
	"context"
	"errors"
	"log/slog"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/candidate"
)

// What does a candidate do with the connection and the logger of its program?

// WarnOfClose warns if nats.go may close the connection by itself. effect says what would follow.
func WarnOfClose(nc *nats.Conn, log *slog.Logger, effect string) {
	if !nc.Opts.AllowReconnect || nc.Opts.MaxReconnect >= 0 || !nc.Opts.IgnoreAuthErrorAbort {
		log.Warn("an outage of NATS or a refused login can close the connection, and "+effect,
			"hint", "connect with nats.MaxReconnects(-1) and nats.IgnoreAuthErrorAbort()")
	}
}

// NotesTo returns a campaign.Options.Note that logs.
func NotesTo(log *slog.Logger) func(candidate.Note) {
	return func(n candidate.Note) {
		if n.Warning {
			log.Warn(n.Text)
		} else {
			log.Info(n.Text)
		}
	}
}

// LeaveSilentServers makes nc reconnect if its server misses two pings, until ctx ends. With its default settings, nats.go
// would wait for four to six minutes.
func LeaveSilentServers(ctx context.Context, nc *nats.Conn, lease time.Duration) {
	every := max(lease/10, time.Second)
	unanswered := func() bool { return nc.IsConnected() && errors.Is(nc.FlushTimeout(every), nats.ErrTimeout) }
	for misses := 0; async.Sleep(ctx, every); {
		if misses++; !unanswered() {
			misses = 0
		} else if misses >= 2 && nc.IsConnected() { // one ping may time out because this process was frozen
			misses = 0
			_ = nc.ForceReconnect() // fails only if nc is closed
		}
	}
}
