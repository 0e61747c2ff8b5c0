package remote

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/candidate"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// NodeError is the error of a request to one node.
type NodeError struct {
	Node node.Name
	Err  error
}

func (e NodeError) Error() string { return fmt.Sprintf("%s: %v", e.Node, e.Err) }

func (e NodeError) Unwrap() error { return e.Err }

// ErrNoAnswer means that no node has sent a status.
var ErrNoAnswer = errors.New("no node answers")

// Status returns the status, with the singletons among the apps. It asks the preferred node first; that name may be empty.
// It does not wait for a node to come up.
func (c Client) Status(ctx context.Context, preferred node.Name) (*status.Document, error) {
	doc, err := c.anyStatus(ctx, preferred)
	if doc != nil && !doc.Quorum.OK && len(doc.Quorum.Up) >= doc.Quorum.Needed() { // on a busy machine, the store may only have answered late
		doc, err = c.anyStatus(ctx, preferred)
	}
	if doc == nil {
		return nil, cmp.Or(err, ErrNoAnswer)
	}
	if c.Own == nil && !doc.HasStore() {
		doc = cmp.Or(c.secondOpinion(ctx, doc), doc)
	}
	doc.Zone = time.Local
	doc.ShowSingletons()
	return doc, nil
}

func (c Client) anyStatus(ctx context.Context, preferred node.Name) (*status.Document, error) {
	if !c.Service.Conn.IsConnected() {
		return nil, fmt.Errorf("%w: there is no connection to NATS", ErrNoAnswer)
	}
	if c.Own != nil {
		return new(c.Own(ctx)), nil
	}
	const nearMax, allMax = 3 * time.Second, 10 * time.Second
	near := slices.DeleteFunc(append([]node.Name{preferred}, c.NearNodes()...), func(n node.Name) bool { return n == "" })
	doc, err := c.FirstStatus(ctx, near, nearMax)
	if doc == nil {
		if all := c.AllNodes(ctx); len(all) > 0 {
			doc, err = c.FirstStatus(ctx, all, allMax)
		} else if c.Service.Key == "" && len(near) == 0 {
			doc = c.StatusFromStore(ctx)
		}
	}
	return doc, err
}

// FirstStatus asks one node after the other, and returns the first status or else the last error
// reply. Both are nil if no node answers. A slow node may still answer while the next ones are
// asked, because the status of a large cluster takes long.
func (c Client) FirstStatus(ctx context.Context, nodes []node.Name, timeout time.Duration) (_ *status.Document, lastErr error) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	docs, errs := make(chan *status.Document, len(nodes)), make(chan error, len(nodes))
	ask := func(n node.Name) {
		if doc, err := c.Service.Status(ctx, n); err != nil {
			errs <- NodeError{n, err}
		} else {
			docs <- doc
		}
	}
	for next, unanswered := 0, len(nodes); unanswered > 0; next++ {
		if next < len(nodes) {
			go ask(nodes[next])
		}
		select {
		case doc := <-docs:
			return doc, nil
		case err := <-errs:
			if unanswered--; service.Code(err) != 0 {
				lastErr = err
			}
		case <-time.After(service.AskMax):
		}
	}
	return nil, lastErr
}

// StatusFromStore returns nil if the store does not answer, or if only nodes have used it.
func (c Client) StatusFromStore(ctx context.Context) *status.Document {
	ctx, cancel := context.WithTimeout(ctx, service.AskMax)
	defer cancel()
	s, err := kv.Bind(ctx, c.Service.Conn, c.storeOptions())
	if err != nil {
		return nil
	}
	singletons, err := s.ReadSingletons(ctx)
	if err != nil { // an empty list would say that all is well
		return nil
	}
	if config, err := s.Read(ctx, policy.ConfigKey()); err != nil || len(singletons) == 0 && !config.Absent() {
		return nil
	}
	q, _ := s.Quorum(ctx) // after an error, q.OK is false
	return &status.Document{
		Schema: status.Schema, Cluster: string(c.Service.Cluster), Zone: time.Local, Nodes: []status.Node{}, Apps: []status.App{},
		Quorum:     status.Quorum{OK: q.OK, Servers: q.Servers, Leader: q.Leader, Faults: q.Faults, Mode: status.External},
		Singletons: candidate.Describe(singletons, policy.TimeOf(time.Now())),
	}
}

// StatusOf returns nil if the node does not answer.
func (c Client) StatusOf(ctx context.Context, n node.Name) *status.Document {
	doc, _ := c.FirstStatus(ctx, []node.Name{n}, service.AskMax)
	if doc != nil {
		doc.Zone = time.Local
	}
	return doc
}
