package service

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// Errors of a Client, besides *Error.
var (
	// ErrNoNode: the node is not connected. Nothing was done.
	ErrNoNode = errors.New("node is not connected")

	// ErrUnanswered: the request was sent, but no answer came. ctx was done, the node went away, or
	// our connection broke. The node may have done the request or not.
	ErrUnanswered = errors.New("no answer: it may have been done or not")
)

// Client sends requests to the nodes of a cluster.
type Client struct {
	Conn    *nats.Conn
	Cluster bus.Cluster
	Key     string // public key of a login with a role; empty: we are in the cluster's own account

	// Request is a name for the request. A node does a request only once, even if Call sends it
	// again under the same name.
	Request string
}

// Call asks node n to do a verb and decodes the answer into reply, unless reply is nil. It waits
// until ctx is done or the node stops answering pings ([bus.Bus.AnswerPings]).
//
// Errors: *Error as the node sent it, ErrNoNode, ErrUnanswered.
func (c Client) Call(ctx context.Context, n node.Name, verb string, request, reply any) error {
	body, err := json.Marshal(request)
	if err != nil {
		return fmt.Errorf("encode request: %w", err)
	}
	if request == nil {
		body = []byte(`{}`)
	}
	msg, err := c.ask(ctx, n, verb, body)
	if err != nil {
		return fmt.Errorf("%s on %s: %w", verb, n, err)
	}
	if err := replyError(msg); err != nil {
		return err
	}
	if reply == nil {
		return nil
	}
	if body, err = bodyOf(msg); err == nil {
		err = json.Unmarshal(body, reply)
	}
	if err != nil {
		return fmt.Errorf("%s on %s: decode reply: %w", verb, n, err)
	}
	return nil
}

// ask sends a request and waits for the reply. Meanwhile it checks that the node is still there.
func (c Client) ask(ctx context.Context, n node.Name, verb string, body []byte) (*nats.Msg, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	watched := make(chan struct{})
	go func() {
		defer close(watched)
		if err := c.watch(ctx, n); err != nil {
			cancel(err)
		}
	}()
	subject := c.Cluster.API(n, verb)
	if c.Key != "" {
		subject = c.Cluster.APIAs(n, verb, c.Key)
	}
	request := nats.NewMsg(subject)
	request.Data = body
	request.Header.Set(headerAccepts, encodingGzip)
	if c.Request != "" {
		request.Header.Set(headerRequest, c.Request)
	}
	msg, err := c.Conn.RequestMsgWithContext(ctx, request)
	cause := context.Cause(ctx)
	cancel(nil)
	<-watched
	switch {
	case err == nil:
		return msg, nil
	case errors.Is(err, nats.ErrNoResponders):
		return nil, ErrNoNode
	case cause != nil:
		return nil, fmt.Errorf("%w: %w", ErrUnanswered, cause)
	case errors.Is(err, nats.ErrReconnectBufExceeded):
		return nil, err // no connection: the request was not sent
	}
	return nil, fmt.Errorf("%w: %w", ErrUnanswered, err)
}

// watchEvery is the time between two pings to the node, and the timeout of each ping. A call that
// is shorter sends no ping.
const watchEvery = time.Second

// missesMax is how many pings in a row must find no subscriber before the node counts as gone. One
// ping may fail while the node reconnects to another server.
const missesMax = 2

// Reasons why watch gives up.
var (
	errWentAway  = errors.New("the node went away")
	errRestarted = errors.New("the node was restarted")
	errCut       = errors.New("our connection to NATS broke meanwhile")
)

// watch returns an error when no answer can come any more. It returns nil when ctx is done.
func (c Client) watch(ctx context.Context, n node.Name) error {
	ticker := time.NewTicker(watchEvery)
	defer ticker.Stop()
	reconnects := c.Conn.Stats().Reconnects
	var first []byte
	for misses := 0; misses < missesMax; {
		select {
		case <-ctx.Done():
			return nil
		case <-ticker.C:
		}
		pong, err := c.ping(ctx, n)
		switch {
		case c.Conn.Stats().Reconnects != reconnects:
			return errCut // the answer may have come while we were disconnected
		case errors.Is(err, nats.ErrNoResponders):
			misses++
		case err == nil && first != nil && !bytes.Equal(first, pong):
			return errRestarted // the pong names another agent
		case err == nil:
			first, misses = pong, 0
		}
	}
	return errWentAway
}

func (c Client) ping(ctx context.Context, n node.Name) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, watchEvery)
	defer cancel()
	msg, err := c.Conn.RequestWithContext(ctx, c.Cluster.Ping(n), nil)
	if err != nil {
		return nil, err
	}
	return msg.Data, nil
}

// Instance is the service of one node.
type Instance struct {
	ID      string // of the instance, as "nats micro" shows it
	Node    node.Name
	Session policy.Session
	Version string
}

// Limits of Discover.
const (
	discoverQuiet = 300 * time.Millisecond // stop after this time without a further answer
	discoverMax   = 10_000                 // answers
)

// Discover returns the nodes of the cluster that answer, sorted by name. It ends when no more
// answers come. If ctx ends first, Discover returns the nodes that it has found so far, without an
// error.
func (c Client) Discover(ctx context.Context) ([]Instance, error) {
	subject, err := micro.ControlSubject(micro.InfoVerb, Name, "")
	if err != nil {
		return nil, fmt.Errorf("discover: %w", err)
	}
	inbox := c.Conn.NewInbox()
	sub, err := c.Conn.SubscribeSync(inbox)
	if err != nil {
		return nil, fmt.Errorf("discover: %w", err)
	}
	defer func() { _ = sub.Unsubscribe() }() // fails only if the connection is gone
	if err := c.Conn.PublishRequest(subject, inbox, nil); err != nil {
		return nil, fmt.Errorf("discover: %w", err)
	}
	return c.collect(ctx, sub)
}

func (c Client) collect(ctx context.Context, sub *nats.Subscription) ([]Instance, error) {
	var found []Instance
	for range discoverMax {
		msg, err := nextWithin(ctx, sub, discoverQuiet)
		if errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || errors.Is(err, nats.ErrNoResponders) {
			break
		}
		if err != nil {
			return nil, fmt.Errorf("discover: %w", err)
		}
		if i, ok := c.instance(msg.Data); ok {
			found = append(found, i)
		}
	}
	slices.SortFunc(found, func(a, b Instance) int {
		return cmp.Or(cmp.Compare(a.Node, b.Node), cmp.Compare(a.ID, b.ID))
	})
	return slices.Compact(found), nil
}

func nextWithin(ctx context.Context, sub *nats.Subscription, d time.Duration) (*nats.Msg, error) {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	return sub.NextMsgWithContext(ctx)
}

// instance reads an answer. It ignores services of other clusters, which have the same name, and
// unreadable answers.
func (c Client) instance(data []byte) (Instance, bool) {
	var info micro.Info
	if json.Unmarshal(data, &info) != nil || info.Name != Name || info.Metadata[MetaCluster] != string(c.Cluster) {
		return Instance{}, false
	}
	n, err := node.Parse(info.Metadata[MetaNode])
	if err != nil {
		return Instance{}, false
	}
	return Instance{
		ID: info.ID, Node: n, Session: policy.Session(info.Metadata[MetaSession]), Version: info.Metadata[MetaVersion],
	}, true
}
