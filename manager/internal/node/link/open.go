package link

import (
	"context"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
)

const (
	openCheck   = 5 * time.Second
	openRecheck = time.Minute // a question may get no answer, and a reload of the servers' settings need not end the connection
)

// WatchOpenServers reports each change of isOpen, until ctx ends.
func (c *Connections) WatchOpenServers(ctx context.Context, report func(open bool)) {
	var open bool
	var askedAt time.Time
	var reconnects uint64
	for {
		count := c.Reconnects()
		isDue := askedAt.IsZero() || count != reconnects || time.Since(askedAt) > openRecheck
		if isDue && c.NATS().IsConnected() {
			askedAt, reconnects = time.Now(), count
			if now := c.isOpen(ctx); now != open {
				open = now
				report(open)
			}
		}
		if !bus.SleepToBeat(ctx, openCheck) {
			return
		}
	}
}

// isOpen reports whether a server on another machine has neither TLS nor a login.
func (c *Connections) isOpen(ctx context.Context) bool {
	if _, err := c.NATS().TLSConnectionState(); err == nil {
		return false
	}
	if bus.ClearText(c.NATS()) != "" {
		return c.NeedsNoLogin(ctx)
	}
	if !c.Clustered() || !c.NeedsNoLogin(ctx) {
		return false
	}
	// The answer must not depend on which server of a cluster the node has happened to choose.
	elsewhere := false
	c.survey(ctx, func(nc *nats.Conn) { elsewhere = elsewhere || bus.ClearText(nc) != "" })
	return elsewhere
}
