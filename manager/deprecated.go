package manager

import (
	"cmp"
	"context"
	"errors"
)

// This file keeps programs working that were written before version 0.1.0.

// StartKind says why an instance was started.
//
// Deprecated: Use StartType.
type StartKind = StartType

// Confirmer was told when an instance became the owner after an overlapping takeover.
//
// Deprecated: Every instance is the owner from its start, so the node never calls Confirmed.
type Confirmer interface {
	Confirmed(ctx context.Context)
}

// TurnCookie changes the cookies of the running node.
//
// Deprecated: Use ChangeCookies.
func (n *Node) TurnCookie(ctx context.Context, want CookieState) (CookieState, error) {
	return n.ChangeCookies(ctx, want)
}

// forwardDeprecated moves the deprecated fields into Options.NATS.
func (o *Options) forwardDeprecated() error {
	old := o.Access
	old.Server, old.Creds = cmp.Or(o.Server, old.Server), cmp.Or(o.Creds, old.Creds)
	old.JetStream, old.InboxPrefix = cmp.Or(o.JetStream, old.JetStream), cmp.Or(o.InboxPrefix, old.InboxPrefix)
	switch {
	case old == Access{}:
	case o.NATS != Access{}:
		return errors.New("set either NATS, or the deprecated fields Server, Creds, Access, JetStream and InboxPrefix")
	default:
		o.NATS = old
	}
	return nil
}
