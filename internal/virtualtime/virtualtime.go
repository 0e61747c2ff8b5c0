// Package virtualtime has the two places at which a test in virtual time replaces the machine: the clock of
// leases, and the network of a command. Only tests set them.
package virtualtime

import (
	"context"
	"net"
	"time"
)

// Boottime replaces the clock of leases, unless it is nil. A test sets it in a process of its own, before it starts a node.
var Boottime func() time.Duration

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
