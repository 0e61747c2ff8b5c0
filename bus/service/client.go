package service

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Errors of a Client, besides *Error.
var (
	ErrNoNode     = errors.New("no such node is running") // nothing was done
	ErrUnanswered = errors.New("no answer, so the result is unknown")
	ErrNoQuorum   = errors.New("no quorum")
)

// Time limits of clients.
const (
	QuorumMax = 30 * time.Second // give up after this time without a quorum
	AskMax    = 2 * time.Second  // for answers that a node can give at once

	answerMax  = time.Minute // after this time the client asks again: a server can lose an answer while the cookie is replaced
	absentMax  = time.Second // how long to wait for an absent node, which may be starting
	retryPause = 200 * time.Millisecond
	watchEvery = time.Second
)

// Client sends requests to the nodes of a cluster.
type Client struct {
	Conn    *nats.Conn
	Cluster bus.Cluster
	Key     string // public key of a login with a role; empty in the cluster's own account

	// For makes the nodes treat each request as one of this person. It needs the cluster's own account.
	For *Asker

	Recent *Recent // may be nil

	id string // see headerID
}

// Status returns the cluster as node n sees it.
func (c Client) Status(ctx context.Context, n node.Name) (*status.Document, error) {
	var doc status.Document
	if err := c.Call(ctx, n, Request{Verb: VerbStatus}, &doc); err != nil {
		return nil, err
	}
	return &doc, nil
}

// Call sends a request once, and decodes the answer into reply, which may be nil. It waits until
// ctx ends or the node stops answering pings. The errors are *Error, ErrNoNode and ErrUnanswered.
func (c Client) Call(ctx context.Context, n node.Name, r Request, reply any) (err error) {
	msg := nats.NewMsg(c.Cluster.API(n, r.Verb))
	if c.Key != "" {
		msg.Subject = c.Cluster.APIAs(n, r.Verb, c.Key)
	}
	if msg.Data, err = json.Marshal(r); err != nil {
		return err
	}
	msg.Header.Set(headerAccepts, "gzip")
	if c.id != "" {
		msg.Header.Set(headerID, c.id)
	}
	if c.For != nil {
		asker, _ := json.Marshal(c.For) // can't fail
		msg.Header.Set(headerFor, string(asker))
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() { cancel(c.watchNode(ctx, n)) }()
	answer, err := c.Conn.RequestMsgWithContext(ctx, msg)
	if errors.Is(err, nats.ErrNoResponders) { // nobody got it; the server may have chosen an instance that SetSession just stopped
		answer, err = c.Conn.RequestMsgWithContext(ctx, msg)
	}
	switch {
	case err == nil:
		return decodeReply(answer, reply)
	case errors.Is(err, nats.ErrNoResponders):
		return ErrNoNode
	case errors.Is(err, nats.ErrReconnectBufExceeded):
		return err // the request was not sent
	}
	return fmt.Errorf("%w: %w", ErrUnanswered, cmp.Or(context.Cause(ctx), err))
}

var (
	errNodeDown  = errors.New("the node went down")
	errRestarted = errors.New("the node was restarted")
)

// watchNode pings a node until ctx ends. It returns an error when no answer can come any more.
func (c Client) watchNode(ctx context.Context, n node.Name) error {
	reconnects := c.Conn.Stats().Reconnects
	var lastPong []byte // changes when the node restarts
	for misses := 0; bus.Sleep(ctx, watchEvery); {
		switch pong, err := c.ping(ctx, n, "", watchEvery); {
		case c.Conn.Stats().Reconnects != reconnects:
			return errors.New("the connection to NATS was interrupted")
		case errors.Is(err, nats.ErrNoResponders):
			if misses++; misses == 2 { // one ping may fail while the node moves to another server
				return errNodeDown
			}
		case err == nil && lastPong != nil && !bytes.Equal(lastPong, pong.Data):
			return errRestarted
		case err == nil:
			lastPong, misses = pong.Data, 0
		}
	}
	return nil
}

func (c Client) ping(ctx context.Context, n node.Name, text string, timeout time.Duration) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return c.Conn.RequestWithContext(ctx, c.Cluster.Ping(n), []byte(text))
}

// Do is like Call, but repeats the request after a lost answer or a short outage. The node carries
// out the request only once. When Do gives up, the node drops the request, unless it is in the store already.
// The errors are *Error, ErrNoNode, ErrUnanswered, ErrNoQuorum and the cause of ctx.
func (c Client) Do(ctx context.Context, n node.Name, r Request, reply any) error {
	c.id = rand.Text()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	hadQuorum := make(chan bool, 1)
	go func() { hadQuorum <- c.watchQuorum(ctx, n, cancel) }()
	tell := func(word string) { _ = c.Conn.Publish(c.Cluster.Ping(n), []byte(word+" "+c.id)) }
	go func() {
		for bus.Sleep(ctx, keepaliveEvery) {
			tell(callerWaits)
		}
	}()

	err := c.repeat(ctx, n, r, reply)
	if err == nil || ctx.Err() == nil {
		return err
	}
	tell(callerLeft)
	_ = c.Conn.FlushTimeout(keepaliveEvery)
	if errors.Is(ctx.Err(), context.DeadlineExceeded) && !<-hadQuorum {
		return fmt.Errorf("%w: %w", ErrNoQuorum, context.Cause(ctx))
	}
	return context.Cause(ctx)
}

func (c Client) repeat(ctx context.Context, n node.Name, r Request, reply any) error {
	var absentSince time.Time
	maybeDone := false
	for begun := time.Now(); ; bus.Sleep(ctx, retryPause) {
		if err := c.awaitNode(ctx, n); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, answerMax)
		err := c.Call(attempt, n, r, reply)
		cancel()
		switch {
		case err == nil, maybeDone && r.AlreadyDone(err):
			return nil
		case errors.Is(err, ErrNoNode):
			if absentSince = cmp.Or(absentSince, time.Now()); time.Since(absentSince) <= absentMax {
				continue
			}
			if maybeDone {
				return fmt.Errorf("%w: %s went down after it got the command", ErrUnanswered, n)
			}
			return err
		case errors.Is(err, ErrUnanswered):
			maybeDone, absentSince = true, time.Time{}
		case Code(err) != CodeUnavailable:
			return err
		case time.Since(begun) > QuorumMax:
			return fmt.Errorf("%w (%w)", ErrNoQuorum, err)
		default:
			maybeDone = true // the node may have written the command before it gave up
		}
	}
}

// AlreadyDone reports whether the node has refused r only because nothing was left to do.
func (r Request) AlreadyDone(err error) bool {
	return r.Verb == VerbStart && errors.Is(err, machine.RefuseAlreadyStarted) ||
		r.Verb == VerbStop && errors.Is(err, machine.RefuseNotStarted) ||
		r.Verb == VerbTakeover && errors.Is(err, machine.RefuseRunsHere)
}

// awaitNode waits while a node is connected but does not answer. A command sent to such a frozen node
// would wait in a buffer, and the node might carry it out after its caller has gone.
func (c Client) awaitNode(ctx context.Context, n node.Name) error {
	ctx, cancel := context.WithTimeoutCause(ctx, QuorumMax, fmt.Errorf("%w: the node does not answer", ErrNoQuorum))
	defer cancel()
	for ctx.Err() == nil {
		if _, err := c.ping(ctx, n, callerWaits+" "+c.id, AskMax); !errors.Is(err, context.DeadlineExceeded) {
			break
		}
	}
	return context.Cause(ctx)
}

// watchQuorum calls giveUp when node n has had no quorum for QuorumMax. When ctx ends, it returns
// whether the node had a quorum at the last check.
func (c Client) watchQuorum(ctx context.Context, n node.Name, giveUp context.CancelCauseFunc) bool {
	ok, lastOK := true, time.Now()
	const firstLook = 100 * time.Millisecond // most requests are done by then
	for pause := firstLook; bus.Sleep(ctx, pause); pause = watchEvery {
		attempt, cancel := context.WithTimeout(ctx, AskMax)
		doc, err := c.RecentStatus(attempt, n, time.Now().Add(-watchEvery))
		cancel()
		if ctx.Err() != nil {
			return ok
		}
		if ok = err != nil || doc.Quorum.OK; ok { // repeat() handles a node that does not answer
			lastOK = time.Now()
		} else if time.Since(lastOK) > QuorumMax {
			giveUp(ErrNoQuorum)
		}
	}
	return ok
}

// Discover returns the sorted names of the cluster's nodes that answer. It returns when no more
// answers come, or when ctx ends.
func (c Client) Discover(ctx context.Context) (names []node.Name, _ error) {
	const quiet, answersMax = 300 * time.Millisecond, 10_000
	sub, err := c.Conn.SubscribeSync(c.Conn.NewInbox())
	if err != nil {
		return nil, err
	}
	defer func() { _ = sub.Unsubscribe() }()
	if err := c.Conn.PublishRequest(micro.APIPrefix+".INFO."+serviceName, sub.Subject, nil); err != nil {
		return nil, err
	}
	for range answersMax {
		msg, err := sub.NextMsg(quiet)
		if errors.Is(err, nats.ErrTimeout) || errors.Is(err, nats.ErrNoResponders) || ctx.Err() != nil {
			break
		} else if err != nil {
			return nil, err
		}
		var info micro.Info
		if json.Unmarshal(msg.Data, &info) != nil || info.Name != serviceName {
			continue
		}
		if n, err := node.Parse(info.Metadata["node"]); err == nil && info.Metadata["cluster"] == string(c.Cluster) {
			names = append(names, n)
		}
	}
	slices.Sort(names)
	return slices.Compact(names), nil
}
