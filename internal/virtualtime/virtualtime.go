// Package virtualtime has the places at which a test replaces the machine or its time: the clock of leases,
// the network of a command, and the time for which a failure counts. Only tests set them.
package virtualtime

import (
	"context"
	"net"
	"time"
)

// Boottime replaces the clock of leases, unless it is nil. A test sets it in a process of its own, before it starts a node.
var Boottime func() time.Duration

// calm is set by the linker for the suites that break one machine again and again, and expect each app to move back.
var calm string

// CalmOr returns how long a node's failure counts.
func CalmOr(usual time.Duration) time.Duration {
	if d, err := time.ParseDuration(calm); err == nil {
		return d
	}
	return usual
}

// Link makes connections to a NATS server inside this process.
type Link interface{ InProcessConn() (net.Conn, error) }

type linkKey struct{}

// WithLink makes a command that runs with the returned context connect through the link.
func WithLink(ctx context.Context, l Link) context.Context {
	return context.WithValue(ctx, linkKey{}, l)
}

// LinkOf returns the link of a context, or nil.
func LinkOf(ctx context.Context) Link {
	l, _ := ctx.Value(linkKey{}).(Link)
	return l
}
