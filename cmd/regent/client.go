package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// Time limits of client commands.
const (
	quorumMax   = 30 * time.Second       // give up after this time without a quorum
	askMax      = 2 * time.Second        // for answers that a node can give at once
	answerMax   = time.Minute            // then the request is sent again: while the cookie is replaced, a server can lose an answer
	absentMax   = time.Second            // a named node may be starting just now
	againPause  = 200 * time.Millisecond // pause between attempts
	watchPeriod = time.Second            // time between checks of the quorum
)

// Reasons for giving up.
var (
	errNoQuorum = errors.New("no quorum")
	errTimeout  = errors.New("not done in time")
)

// client sends requests to the nodes of a cluster.
type client struct {
	*link
	svc    *service.Client
	target *target
}

// open connects for requests to nodes. It uses the login cred.Holder, so that the NATS servers tell
// the nodes where a request comes from.
func (t *target) open(ctx context.Context, warn io.Writer) (*client, error) {
	return t.openAs(ctx, cred.Holder, warn)
}

// openAs is like open, with another user. Some commands need more rights than an admin.
func (t *target) openAs(ctx context.Context, user cred.User, warn io.Writer) (*client, error) {
	l, err := t.dial(ctx, user, warn)
	if err != nil {
		return nil, err
	}
	key := t.key
	if l.authority != nil && user == cred.Holder {
		key, l.apiPrefix = l.authority.Get().PublicKey(user), domainPrefix(cred.RoleDomain)
	}
	return &client{l, &service.Client{Conn: l.nc, Cluster: l.cluster, Key: key}, t}, nil
}

// record writes a command into the history, at node n, or at any node if n is empty. It is for
// commands that no node records by itself. They go on without the record, because they also help
// to repair a cluster.
func (t *target) record(ctx context.Context, n node.Name, command string, warn io.Writer) {
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	c, err := t.open(ctx, io.Discard)
	if err == nil {
		defer c.close()
		if n = cmp.Or(n, cmp.Or(c.near()...)); n == "" {
			n = cmp.Or(c.others(ctx)...)
		}
		err = c.svc.Call(ctx, n, service.VerbRecord, service.RecordRequest{Command: command}, nil)
	}
	if err != nil && !errors.Is(err, service.ErrNoNode) {
		fmt.Fprintln(warn, "regent: warning: this command may be missing in the history:", oneLine(err.Error()))
	}
}

// status returns the status of the cluster as one node sees it. It asks nodes on this machine
// first, then the node whose server we use, then all others. If all answers are errors, it returns
// the last one.
func (c *client) status(ctx context.Context) (*status.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	var failure error = &ExitError{
		Code: exitNoCluster, Err: fmt.Errorf("no cluster: no node of cluster %q answers", c.cluster),
		Hint: "NATS answers, but no node does. Check that nodes run, and that --cluster is right",
	}
	for names, wait := c.near(), nearMax; ; names, wait = append(c.near(), c.others(ctx)...), reachMax {
		if len(names) == 0 {
			names = c.others(ctx)
		}
		attempt, done := context.WithTimeout(ctx, wait) // the near nodes may be cut off from the others
		doc, err := c.firstStatus(attempt, names)
		done()
		if err == nil && doc != nil {
			return doc, nil
		}
		if err != nil {
			failure = err
		}
		if !c.nc.IsConnected() && c.target.expired() {
			return nil, c.target.refusedError(bus.ErrRefused)
		}
		if code := codeOf(err); code != 0 && code != service.CodeUnavailable || !pause(ctx, againPause) {
			return nil, failure
		}
	}
}

// firstStatus asks one node after the other and returns the first answer. A slow node may still
// answer while others are asked, because the status of a large cluster takes long. If some nodes
// answer with errors, it returns one of them. If no node answers, it returns nil and nil.
func (c *client) firstStatus(ctx context.Context, nodes []node.Name) (doc *status.Document, failure error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	type answer struct {
		from node.Name
		doc  *status.Document
		err  error
	}
	answers := make(chan answer, len(nodes))
	for asked, answered := 0, 0; answered < len(nodes); {
		if asked < len(nodes) {
			n := nodes[asked]
			asked++
			go func() {
				doc, err := c.statusOf(ctx, n, reachMax)
				answers <- answer{n, doc, err}
			}()
		}
		var next <-chan time.Time
		if asked < len(nodes) {
			next = time.After(askMax)
		}
		select {
		case a := <-answers:
			if a.err == nil {
				return a.doc, nil
			}
			if codeOf(a.err) != 0 {
				failure = commandError(a.from, service.VerbStatus, a.err)
			}
			answered++
		case <-next:
		}
	}
	return nil, failure
}

func (c *client) statusOf(ctx context.Context, n node.Name, wait time.Duration) (*status.Document, error) {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	var doc status.Document
	if err := c.svc.Call(ctx, n, service.VerbStatus, service.StatusRequest{}, &doc); err != nil {
		return nil, err
	}
	return &doc, nil
}

// nearMax is how long near nodes may take before others are asked too.
const nearMax = 4 * time.Second

// near returns the nodes on this machine, and the node whose server we are connected to.
func (c *client) near() (names []node.Name) {
	for _, f := range c.local {
		names = append(names, f.Node)
	}
	if n, err := node.Parse(c.nc.ConnectedServerName()); err == nil {
		names = append(names, n)
	}
	return names
}

// others returns all nodes that answer.
func (c *client) others(ctx context.Context) (names []node.Name) {
	ctx, cancel := context.WithTimeout(ctx, askMax)
	defer cancel()
	found, _ := c.svc.Discover(ctx)
	for _, i := range found {
		names = append(names, i.Node)
	}
	return names
}

// ask sends a request to a node, waits for the answer and decodes it into reply, which may be nil. It
// gives up only if ctx ends, or if the node or the quorum is lost for long. The errors contain the
// exit code.
func (c *client) ask(ctx context.Context, n node.Name, verb string, request, reply any) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var watch sync.WaitGroup
	var healthy bool
	watch.Go(func() { healthy = c.watch(ctx, n, cancel) })
	err := c.persist(ctx, n, verb, request, reply)
	cancel(nil)
	watch.Wait()
	if errors.Is(err, errTimeout) && !healthy {
		err = fmt.Errorf("%w: %w", errNoQuorum, err)
	}
	return commandError(n, verb, err)
}

// persist repeats a request if there was no answer, no quorum, or the node is not there yet.
func (c *client) persist(ctx context.Context, n node.Name, verb string, request, reply any) error {
	begun, absent := time.Now(), time.Time{}
	unanswered := false
	svc := *c.svc
	svc.Request = uuid.NewString()
	leave := svc.Wait(n)
	defer func() { leave(ctx.Err() == nil) }()
	for {
		if err := awaitNode(ctx, svc, n); err != nil {
			return err
		}
		attempt, cancel := context.WithTimeout(ctx, answerMax)
		err := svc.Call(attempt, n, verb, request, reply)
		cancel()
		switch missing := errors.Is(err, service.ErrNoNode); {
		case err == nil, unanswered && alreadyDone(verb, err):
			return nil
		case ctx.Err() != nil:
			return context.Cause(ctx)
		case missing && absent.IsZero():
			absent = time.Now()
		case missing && time.Since(absent) > absentMax:
			return err
		case missing:
		case errors.Is(err, service.ErrUnanswered):
			unanswered, absent = true, time.Time{}
		case codeOf(err) != service.CodeUnavailable:
			return err
		case time.Since(begun) > quorumMax:
			return fmt.Errorf("%w (%w)", errNoQuorum, err)
		default:
			unanswered = true // the node may have written the command before it gave up
		}
		if !pause(ctx, againPause) {
			return context.Cause(ctx)
		}
	}
}

// awaitNode waits while a node is stalled.
func awaitNode(ctx context.Context, svc service.Client, n node.Name) error {
	ctx, cancel := context.WithTimeoutCause(ctx, quorumMax, fmt.Errorf("%w: the node does not answer", errNoQuorum))
	defer cancel()
	for stalled := true; stalled && ctx.Err() == nil; {
		attempt, done := context.WithTimeout(ctx, askMax)
		stalled = svc.Stalled(attempt, n)
		done()
	}
	return context.Cause(ctx)
}

// alreadyDone reports whether an error means success: the first request had no answer but was done,
// and so its repeat was refused.
func alreadyDone(verb string, err error) bool {
	done := map[string]machine.RefusalKind{
		service.VerbStart:    machine.RefuseAlreadyStarted,
		service.VerbStop:     machine.RefuseNotStarted,
		service.VerbTakeover: machine.RefuseRunsHere,
	}
	return refusedAs(err, done[verb])
}

// refusedAs reports whether a node refused a command for this reason.
func refusedAs(err error, kind machine.RefusalKind) bool {
	e, ok := errors.AsType[*service.Error](err)
	return ok && kind != "" && e.Code == service.CodeRefused && strings.HasPrefix(e.Description, string(kind))
}

func codeOf(err error) int {
	if e, ok := errors.AsType[*service.Error](err); ok {
		return e.Code
	}
	return 0
}

// watch checks the quorum of the node that works on our request. It calls giveUp after quorumMax
// without a quorum. It reports whether there was a quorum at the end.
func (c *client) watch(ctx context.Context, n node.Name, giveUp context.CancelCauseFunc) bool {
	healthy, since := true, time.Now()
	for {
		doc, err := c.statusOf(ctx, n, askMax)
		switch {
		case ctx.Err() != nil:
			return healthy
		case err != nil || doc.Quorum.OK: // persist handles nodes that don't answer
			healthy, since = true, time.Now()
		default:
			healthy = false
		}
		if time.Since(since) > quorumMax {
			giveUp(errNoQuorum)
		}
		if !pause(ctx, watchPeriod) {
			return healthy
		}
	}
}

// commandError adds exit code and hint to the error of a command.
func commandError(n node.Name, verb string, err error) error {
	if err == nil {
		return nil
	}
	e := &ExitError{Code: exitFailed, What: fmt.Sprintf("%s on %s", verb, n), Err: err}
	switch {
	case errors.Is(err, errNoQuorum):
		e.Code = exitNoCluster
		e.Hint = "most voters must run and reach one another. To see which are down, run: regent status"
	case errors.Is(err, service.ErrNoNode):
		e.Err = errors.New("no such node is running")
		e.Hint = "run: regent nodes"
	case codeOf(err) == service.CodeBadRequest:
		e.Code = exitUsage
	case codeOf(err) == service.CodeForbidden:
		e.Code = exitRefused
		e.Hint = "ask somebody who has the cookie to run: regent cookie creds --role ROLE --name NAME --dir DIR"
	case codeOf(err) == service.CodeUnavailable:
		e.Code = exitNoCluster
	case refusedAs(err, machine.RefuseVoters):
		e.Code = exitSpec
	case codeOf(err) == service.CodeUnknown && strings.HasPrefix(err.Error(), string(machine.RefuseNotLoaded)):
		e.Hint = hintNotLoaded
	case errors.Is(err, errTimeout), errors.Is(err, context.Canceled):
		e.Hint = "if the cluster has begun with it, it goes on. Run: regent status"
	}
	return e
}

// hintNotLoaded is the hint for an app that no configuration has (B-26).
const hintNotLoaded = "the cluster's configuration does not have this app. A node reads its local apps only when it starts. To list the apps, run: regent apps"

// pause returns false if ctx ends first.
func pause(ctx context.Context, d time.Duration) bool {
	t := time.NewTimer(d)
	defer t.Stop()
	select {
	case <-t.C:
		return true
	case <-ctx.Done():
		return false
	}
}
