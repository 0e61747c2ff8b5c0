package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const evalList = "application:start/1,2, stop/1, takeover/2, permit/2, load/1,2, ensure_all_started/1 and net_kernel:connect_node/1, joined by commas"

// evalCall is one function call in an -eval expression.
type evalCall struct {
	machine.Command
	Ensure bool      // ensure_all_started: an app that is already started is no error
	Node   node.Name // for connect_node/1, which has no Command
	Text   string    // source text

	Distribution *manager.Distribution // for load/2
}

// evalArity has the number of arguments of each function.
var evalArity = map[string]int{
	"application:start":              2, // the second argument is optional
	"application:stop":               1,
	"application:takeover":           2,
	"application:permit":             2,
	"application:load":               1, // and an optional term: see distribution
	"application:ensure_all_started": 1,
	"net_kernel:connect_node":        1,
}

// setArgument stores argument i, counted from 0.
func (c *evalCall) setArgument(i int, atom string) (err error) {
	switch {
	case c.Verb == "connect_node":
		c.Node, err = node.Parse(atom)
	case i == 0:
		c.App, err = policy.ParseApp(atom)
	case c.Verb != machine.VerbPermit:
		c.Type, err = policy.ParseRestartType(atom)
	case atom == "true" || atom == "false":
		c.Permitted = atom == "true"
	default:
		err = fmt.Errorf("expected true or false but found %s", atom)
	}
	return err
}

// parseEval reads function calls, separated by commas. A dot at the end is allowed.
func parseEval(expr string) ([]evalCall, error) {
	r := evalReader{expr: expr}
	var calls []evalCall
	for {
		c, err := r.call()
		calls = append(calls, c)
		if err == nil {
			switch token := r.next(); {
			case token == ",":
				continue
			case token == "", token == "." && r.next() == "":
				return calls, nil
			}
			err = r.expected("a comma or the end")
		}
		return nil, fmt.Errorf("column %d: %w", utf8.RuneCountInString(expr[:r.at])+1, err)
	}
}

type evalReader struct {
	expr    string
	at, end int // position of the last token
}

// evalToken matches module:function, an atom, any other character, or the end.
var evalToken = lazy.Compile(`^\s*([a-z]\w*:\w+|[a-z][\w@]*|'[^']*'|.?)`)

// evalAtom matches the tokens that are atoms, with or without quotes.
var evalAtom = lazy.Compile(`^([a-z]|'[^']*')`)

func (r *evalReader) next() string {
	m := evalToken.FindStringSubmatchIndex(r.expr[r.end:])
	r.at, r.end = r.end+m[2], r.end+m[3]
	return r.expr[r.at:r.end]
}

func (r *evalReader) expected(what string) error {
	return fmt.Errorf("expected %s but found %s", what, cmp.Or(r.expr[r.at:r.end], "the end"))
}

func (r *evalReader) take(token string) error {
	if r.next() != token {
		return r.expected("'" + token + "'")
	}
	return nil
}

// call reads one call: module:function(atom, …).
func (r *evalReader) call() (c evalCall, err error) {
	f := r.next()
	start := r.at
	if evalArity[f] == 0 {
		return c, fmt.Errorf("%q is not a call that -eval understands", f)
	}
	_, name, _ := strings.Cut(f, ":")
	if c.Verb = machine.Verb(name); name == "ensure_all_started" {
		c.Verb, c.Ensure = machine.VerbStart, true
	}
	for i, before := range []string{"(", ","}[:evalArity[f]] {
		if ahead := *r; i == 1 && c.Verb == machine.VerbStart && ahead.next() == ")" {
			break // application:start without its optional second argument
		}
		if err := r.take(before); err != nil {
			return c, err
		}
		atom := r.next()
		if !evalAtom.MatchString(atom) {
			return c, r.expected("an atom")
		}
		if err := c.setArgument(i, strings.Trim(atom, "'")); err != nil {
			return c, err
		}
	}
	if ahead := *r; c.Verb == machine.VerbLoad && ahead.next() == "," {
		r.next()
		if c.Distribution, err = r.distribution(c.App); err != nil {
			return c, fmt.Errorf("%w: %w", manager.ErrBadDistribution, err)
		}
	}
	err = r.take(")")
	c.Text = r.expr[start:r.end]
	return c, err
}

// distribution reads the second argument of application:load/2. It is an entry of the key "distributed".
func (r *evalReader) distribution(app policy.App) (*manager.Distribution, error) {
	ahead, begin := *r, r.end
	for !slices.Contains([]string{")", ""}, ahead.next()) {
		r.end = ahead.end
	}
	p, err := config.ParseParam("kernel", "distributed", "["+r.expr[begin:r.end]+"]")
	if err != nil {
		return nil, err
	}
	c, err := config.LoadWithParams(nil, nil, []config.Param{p})
	if all, ok := errors.AsType[config.Diagnostics](err); ok {
		return nil, errors.New(all[0].Message)
	}
	if len(c.Specs) != 1 || c.Specs[0].App != app || c.Specs[0].Timeout == policy.Infinite {
		return nil, fmt.Errorf("expected {%s, Nodes} or {%[1]s, Milliseconds, Nodes}", app)
	}
	return &manager.Distribution{Timeout: time.Duration(c.Specs[0].Timeout), Nodes: c.Specs[0].Groups}, nil
}

// evalNode is the node on which -eval runs.
type evalNode interface {
	// Call sends a command to the node and waits for the answer.
	Call(ctx context.Context, c machine.Command) error
	// LoadDistributed sets where an app may run.
	LoadDistributed(ctx context.Context, a policy.App, d manager.Distribution) error
	// View returns the status of the cluster as the node sees it.
	View() *machine.Status
}

// connectMax is how long connect_node waits for a node.
const connectMax = 5 * time.Second

// runEval runs the calls one after the other, as erl does, until ctx ends. A start that blocks
// delays the calls after it. If a call fails, runEval reports the error and continues.
func runEval(ctx context.Context, n evalNode, calls []evalCall, failed func(evalCall, error)) {
	for _, c := range calls {
		if err := c.evaluate(ctx, n); err != nil && ctx.Err() == nil {
			failed(c, err)
		}
	}
}

func (c evalCall) evaluate(ctx context.Context, n evalNode) error {
	if c.Node != "" {
		return awaitPeer(ctx, n, c.Node)
	}
	if c.Distribution != nil {
		return n.LoadDistributed(ctx, c.App, *c.Distribution)
	}
	cmd := c.Command
	cmd.AtBoot = true // like --start: the command stays valid as long as the node runs
	if !c.Ensure {
		return n.Call(ctx, cmd)
	}
	for _, cmd.App = range n.View().StartOrder(c.App) {
		if err := n.Call(ctx, cmd); err != nil && !errors.Is(err, machine.RefuseAlreadyStarted) {
			return err
		}
	}
	return nil
}

// awaitPeer waits until the node sees the peer. It need not connect them: all nodes of a cluster are
// connected through NATS.
func awaitPeer(ctx context.Context, n evalNode, peer node.Name) error {
	ctx, cancel := context.WithTimeoutCause(ctx, connectMax, fmt.Errorf("%s sent no heartbeat within %v", peer, connectMax))
	defer cancel()
	for !seesNode(n.View(), peer) {
		if !async.Sleep(ctx, 50*time.Millisecond) {
			return context.Cause(ctx)
		}
	}
	return nil
}

func seesNode(s *machine.Status, peer node.Name) bool {
	return s.Node == peer || slices.ContainsFunc(s.Nodes, func(n status.Node) bool { return n.Name == peer && n.State.Alive() })
}
