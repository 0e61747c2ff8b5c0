package remote

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Command is one command of a person. It may give several orders, also at once.
type Command struct {
	Client
	Name     string   // as on the command line; errors begin with it
	Progress Progress // may be nil

	// LoginError says why the login can't connect again, or returns nil. It may be nil.
	LoginError func() error

	first atomic.Pointer[status.Document] // the first status that the command has read

	mu       sync.Mutex
	warnings []string
}

// Progress hears what happens during a command. Several goroutines may call it at once.
type Progress interface {
	// Waits says what the command waits for, until it calls done().
	Waits(context.Context, Wait) (done func())
	// Warns gets each warning once.
	Warns(line string)
}

// Wait is one thing that a command waits for. All fields are optional.
type Wait struct {
	Text     string // completes "waiting for"
	Node     node.Name
	App      policy.App
	Expected bool // only a long copy is worth a notice
	ForUser  bool // the command waits for input, or for the reader of its output
}

func (c *Command) waits(ctx context.Context, w Wait) (done func()) {
	if c.Progress == nil {
		return func() {}
	}
	return c.Progress.Waits(ctx, w)
}

func (c *Command) warn(lines ...string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, line := range lines {
		if slices.Contains(c.warnings, line) {
			continue
		}
		c.warnings = append(c.warnings, line)
		if c.Progress != nil {
			c.Progress.Warns(line)
		}
	}
}

// Ask sends a request to a node, and decodes the answer into reply, which may be nil. The error is an *Error.
func (c *Command) Ask(ctx context.Context, n node.Name, r service.Request, reply any) error {
	defer c.waits(ctx, Wait{Node: n, App: r.App})()
	defer c.watchRemarks(ctx, n, r)()
	err := c.Service.Do(ctx, n, r, reply)
	return RequestError(n, r.Verb, c.explainRefusal(ctx, n, r.App, err))
}

// askAny is for a request that any node can take, such as a drain.
func (c *Command) askAny(ctx context.Context, doc *status.Document, r service.Request) error {
	r.User = c.User
	err := c.Ask(ctx, explain.NodeForOrders(doc), r, nil)
	if e, ok := errors.AsType[*Error](err); ok {
		e.What = r.Verb // the node that took the request does not matter
	}
	return err
}

// statusAfter asks the node that has taken the request of askAny, because the others may lag. It returns nil if that node does not answer.
func (c *Command) statusAfter(ctx context.Context, before *status.Document) *status.Document {
	return c.sharedStatus(ctx, explain.NodeForOrders(before), ReachMax)
}

// sharedStatus returns a status that is newer than this call, or nil. Apply runs many steps at once, and one status can serve them all.
// Don't change the result.
func (c *Command) sharedStatus(ctx context.Context, n node.Name, timeout time.Duration) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	doc, _ := c.Service.RecentStatus(ctx, n, time.Now())
	return doc
}

// statusOfActor asks the node that the person has named for a request. Without an answer it returns nil, and the request reports the cause.
func (c *Command) statusOfActor(ctx context.Context, n node.Name, app policy.App) *status.Document {
	defer c.waits(ctx, Wait{Node: n, App: app})()
	return c.StatusOf(ctx, n)
}
