package service

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/policy/node"
)

// A command must not take effect after its caller has gone. NATS does not tell a node when a client
// ends. So a client that has named its request sends signs on the node's ping subject: one of these
// words, a blank, and the name.
const (
	signWaits = "waits"
	signLeft  = "left"
)

const (
	signEvery  = 200 * time.Millisecond
	silenceMax = 4 * signEvery // after that, a node that can't write drops the request
)

var errCallerGone = &Error{CodeUnavailable, "given up: the caller has gone"}

// Wait tells node n that this client waits for its request, until the caller calls leave. The node
// then drops the request, unless it has done it already.
func (c Client) Wait(n node.Name) (leave func(answered bool)) {
	sign := func(word string) { _ = c.Conn.Publish(c.Cluster.Ping(n), []byte(word+" "+c.Request)) } // a lost sign is silence
	done := make(chan struct{})
	go func() {
		for {
			select {
			case <-done:
				return
			case <-time.After(signEvery):
				sign(signWaits)
			}
		}
	}()
	return func(answered bool) {
		close(done)
		if !answered {
			sign(signLeft)
			_ = c.Conn.FlushTimeout(signEvery)
		}
	}
}

// Stalled reports whether node n is connected, but does not answer before ctx ends. Don't send a
// command then. It would wait in a buffer, and the node might do it after its caller has gone.
func (c Client) Stalled(ctx context.Context, n node.Name) bool {
	_, err := c.Conn.RequestWithContext(ctx, c.Cluster.Ping(n), []byte(signWaits+" "+c.Request))
	return err != nil && ctx.Err() != nil
}

// waiter is the caller of a running request.
type waiter struct {
	waits chan struct{} // has a value after a sign
	drop  context.CancelCauseFunc
}

func (s *Service) subscribeSigns() error {
	sub, err := s.o.Conn.Subscribe(s.o.Cluster.Ping(s.o.Node), func(m *nats.Msg) {
		word, name, _ := strings.Cut(string(m.Data), " ")
		if word == signWaits && m.Reply != "" {
			_ = m.Respond(nil) // see Stalled
		}
		found, _ := s.waiters.Load(name)
		switch w, running := found.(*waiter); {
		case !running:
		case word == signLeft:
			w.drop(errCallerGone)
		case len(w.waits) == 0:
			w.waits <- struct{}{}
		}
	})
	if err != nil {
		return fmt.Errorf("listen to callers: %w", err)
	}
	s.subs = append(s.subs, sub)
	return nil
}

// whileCallerWaits returns a context that ends when the caller of a request has gone. Silence counts
// only while the node can't write. At other times the command is in the records already, and a slow
// network must not end the wait for its result.
func (s *Service) whileCallerWaits(ctx context.Context, name string) (_ context.Context, done func()) {
	ctx, drop := context.WithCancelCause(ctx)
	w := &waiter{make(chan struct{}, 1), drop}
	s.waiters.Store(name, w)
	go func() {
		for pause := silenceMax; ctx.Err() == nil; {
			select {
			case <-ctx.Done():
			case <-w.waits:
				pause = silenceMax
			case <-time.After(pause):
				if pause = signEvery; s.o.CanWrite != nil && !s.o.CanWrite() {
					drop(errCallerGone)
				}
			}
		}
	}()
	return ctx, func() {
		s.waiters.CompareAndDelete(name, w)
		drop(nil)
	}
}
