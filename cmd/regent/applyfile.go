package main

// This file is the part of "regent apply FILE" that gives the file to the nodes. Package applying has the rules.

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/applying"
	"github.com/regent/regent/policy/applying/rollout"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// courier takes one file to the nodes.
type courier struct {
	*client // in the cluster's own account
	name    string
	file    []byte
	id      string
	cookies []*cred.Authority // two during a rotation
}

// applyFile checks the file on all nodes, installs it, and applies it.
func (f *applyFlags) applyFile(name string) error {
	file, err := runInterruptibly(f.command.Context(), func() ([]byte, error) { return unstable.ReadConfigFile(name) })
	switch {
	case err != nil:
		return usage("apply", "%w", err)
	case len(bytes.TrimSpace(file)) == 0:
		return usage("apply", "%s is empty", name)
	case len(file) > config.SizeMax:
		return usage("apply", "%s is larger than %d MiB", name, config.SizeMax>>20)
	}
	f.command.Annotations = changes(onlyCookie)
	return f.run(forRequests, func(ctx context.Context, c *client) error {
		cookie, next, err := f.cookie.authorities(f.cluster)
		if err != nil {
			return err
		}
		second := f.target
		second.quiet = true
		full, err := second.dial(ctx, forFullAccess)
		if err != nil {
			return err
		}
		defer full.close()
		k := &courier{client: full, name: name, file: file, id: rand.Text(), cookies: []*cred.Authority{cookie}}
		if next != nil {
			k.cookies = append(k.cookies, next)
		}
		for tries := 1; ; tries++ {
			if err := f.deliverAndApply(ctx, c, k); !errors.Is(err, errOtherNodes) || !f.yes || tries == 3 {
				return err
			}
		}
	})
}

var errOtherNodes = errors.New("nothing was changed: a node has come or gone meanwhile")

// proposal is what the nodes say about the file.
type proposal struct {
	rollout.Plan
	replaced []checkedNode // the nodes whose file differs
}

type checkedNode struct {
	applying.Answer
	name node.Name
	err  error
}

func (f *applyFlags) deliverAndApply(ctx context.Context, c *client, k *courier) error {
	doc, err := f.statusWithQuorum(ctx, c)
	if err != nil {
		return err
	}
	nodes := answeringNodes(doc)
	var agreed proposal
	if !f.yes || f.dryRun { // the question holds no node, because the user may never answer
		if agreed, err = f.propose(ctx, c, k, nodes, true); err != nil {
			return err
		} else if done, err := f.endsEarly(agreed.Plan, len(agreed.replaced) > 0); done {
			return err
		} else if err := confirm(f.command, "Install the file, and apply these changes?"); err != nil {
			return err
		}
	}
	release, err := k.hold(ctx, nodes)
	defer release()
	if err != nil {
		return err
	}
	p, err := f.propose(ctx, c, k, nodes, f.yes)
	sameFile := func(a, b checkedNode) bool { return a.name == b.name && a.Present == b.Present }
	if err != nil {
		return err
	} else if !f.yes && (!slices.Equal(p.Effects, agreed.Effects) || !slices.EqualFunc(p.replaced, agreed.replaced, sameFile)) {
		return errChangedSinceQuestion()
	} else if done, err := f.endsEarly(p.Plan, len(p.replaced) > 0); done {
		return err
	} else if err := k.install(ctx, p.replaced, &f.result); err != nil {
		return err
	}
	err = f.applyInstalled(ctx, c, p.Plan)
	if err != nil && len(p.replaced) > 0 {
		warnf(f.command, "the nodes keep the new file. To go back, run on %s: regent apply %s", p.replaced[0].name.Host(), trouble.ShellWord(p.replaced[0].Path+applying.BackupSuffix))
	}
	return err
}

// propose lets the nodes check the file, and makes the plan.
func (f *applyFlags) propose(ctx context.Context, c *client, k *courier, nodes []node.Name, show bool) (p proposal, _ error) {
	checks := async.Map(nodes, func(n node.Name) checkedNode {
		a, err := k.send(ctx, n, applying.Request{Step: applying.Check, File: k.file})
		return checkedNode{a, n, err}
	})
	if err := k.refusals(checks); err != nil {
		return p, k.withWayBack(err, checks)
	}
	if err := refuseUntried(checks); err != nil && !f.allowUntried {
		return p, k.withWayBack(err, checks)
	}
	doc, err := f.statusWithQuorum(ctx, c)
	if err != nil {
		return p, err
	} else if !slices.Equal(answeringNodes(doc), nodes) { // the question, or the wait for another command, may take long
		return p, failure("apply", "%w", errOtherNodes).WithHint("run the command again")
	}
	var reloads []nodePlan
	var closing, replaced []node.Name
	for _, n := range checks {
		reload := nodePlan{node: n.name, detailed: true}
		if n.Path != "" {
			reload.ReloadReply = service.ReloadReply{Plan: k.id, Changes: n.Changes, Files: n.Files, Hashes: n.InUse}
		}
		reload.Cookie = n.Cookie
		reloads = append(reloads, reload)
		if applying.Lacks(n.Answer, k.file) {
			p.replaced, replaced = append(p.replaced, n), append(replaced, n.name)
		}
		if n.Closes {
			closing = append(closing, n.name)
		}
	}
	if show {
		f.showWarnings(k.warnings(checks))
		if len(replaced) > 0 {
			_ = printf(f.command, "checked %s on %s\n", oneLine(k.name), status.Join(nodes, ", ")) // the plan reports a broken output
		}
		if err := showReloads(f.command, reloads, nodePlan.textForApply); err != nil {
			return p, err
		}
	}
	if p.Plan, err = f.decide(doc, reloads); err != nil || !show {
		return p, k.withWayBack(err, checks)
	}
	shown := p.Plan
	if len(replaced) > 0 {
		shown.Effects = append([]string{fmt.Sprintf("install %s on %s", k.name, status.Join(replaced, ", "))}, shown.Effects...)
	}
	for _, n := range absentNodes(doc) {
		if doc.FindNode(n).Name != "" { // the plan's own note is for files that were copied by hand
			shown.Notes = slices.DeleteFunc(slices.Clone(shown.Notes), func(note string) bool { return note == trouble.NotCompared(n) })
			shown.Notes = append(shown.Notes, fmt.Sprintf("%s does not answer, so it keeps its old file. When the node is back, run this command again", n))
		}
	}
	if len(closing) > 0 {
		shown.Notes = append(shown.Notes, fmt.Sprintf("%s lacks remote_apply: true, so %s will accept no further file", k.name, status.Join(closing, ", ")))
	}
	return p, f.showPlan(doc, shown)
}

// absentNodes returns the nodes that are down or silent, also those that no list names.
func absentNodes(doc *status.Document) []node.Name {
	down := doc.NodesWhere(func(n status.Node) bool { return n.State == status.NodeDown || n.State == status.NodeSuspect })
	return slices.Compact(slices.Sorted(slices.Values(append(down, doc.MissingNodes()...))))
}

// named puts the name of the file into a node's message about it.
func (k *courier) named(message string) string {
	if strings.HasPrefix(message, ":") {
		return k.name + message
	}
	return message
}

// refusals names the nodes that have the same objection together.
func (k *courier) refusals(checks []checkedNode) error {
	var nodes []node.Name
	var errs []error
	for _, n := range checks {
		if len(n.Errors) > 0 {
			for i := range n.Errors {
				n.Errors[i] = k.named(n.Errors[i])
			}
			n.err = usage("apply on "+string(n.name), "%s", strings.Join(n.Errors, "; ")).WithHint("fix the file, and run the command again")
		}
		if i := slices.IndexFunc(n.Changes, func(c config.Change) bool { return c.Effect == config.Unusable }); i >= 0 {
			c := n.Changes[i]
			cause := c.Advice
			if c.Detail != "" { // the advice lacks a cause that may quote a command
				cause = fmt.Sprintf("%s could not start with the new settings: %s", config.AppOf(c.Key), c.Detail)
			}
			n.err = failure("apply on "+string(n.name), "%s", cause).WithHint("fix that on the machine or in the file, and run the command again")
		}
		nodes, errs = append(nodes, n.name), append(errs, n.err)
	}
	return changedNothing(remote.JoinOfNodes(nodes, errs))
}

func changedNothing(err error) error {
	if e, ok := errors.AsType[*remote.Error](err); ok {
		e.Hint = strings.TrimSuffix("nothing was changed; "+e.Hint, "; ")
	}
	return err
}

var errHeld = errors.New("another regent apply has taken the node over")

// send does one step at a node, with a new ticket. A refusal is an error.
func (k *courier) send(ctx context.Context, n node.Name, r applying.Request) (a applying.Answer, err error) {
	for _, cookie := range k.cookies {
		greeting, cancel := context.WithTimeoutCause(ctx, reachMax, service.ErrNoNode) // the node may be frozen
		a, err = k.Service.Deliver(greeting, n, cookie, applying.Request{Step: applying.Greet})
		if cancel(); err == nil {
			r.Ticket, r.Command = a.Ticket, k.id
			a, err = k.Service.Deliver(ctx, n, cookie, r)
		}
		if service.Code(err) != service.CodeForbidden {
			break
		}
	}
	what := "apply on " + string(n)
	switch {
	case errors.Is(err, service.ErrNoNode):
		return a, failure(what, "the node does not answer").WithHint("to see the nodes, run: regent nodes")
	case service.Code(err) == service.CodeForbidden:
		return a, &remote.Error{Code: exitRefused, What: what, Err: err, Hint: "use the cluster's cookie. To compare two machines, run on both: regent cookie show"}
	case service.Code(err) == service.CodeTooLarge:
		return a, failure(what, "%w", err).WithHint("copy the file to all machines, and run regent apply without FILE")
	case err != nil:
		return a, remote.RequestError(n, "apply", err)
	case a.Busy:
		return a, failure(what, "%w", errHeld).WithHint("run the command again")
	case a.Refusal != "":
		return a, failure(what, "%s", a.Refusal).WithHint(a.Hint)
	}
	return a, nil
}

// hold keeps other commands off the nodes until release(). All commands take the nodes in the same order, so one of them gets all.
func (k *courier) hold(ctx context.Context, nodes []node.Name) (release func(), _ error) {
	var renewing sync.WaitGroup
	held, end := context.WithCancel(context.WithoutCancel(ctx))
	release = func() { end(); renewing.Wait() }
	for _, n := range slices.Sorted(slices.Values(nodes)) {
		if err := k.awaitTurn(ctx, n); err != nil {
			return release, changedNothing(err)
		}
		renewing.Go(func() {
			for bus.Sleep(held, applying.HoldFor/5) {
				if _, err := k.send(held, n, applying.Request{Step: applying.Hold}); errors.Is(err, errHeld) {
					return // the node refuses the next step
				}
			}
			last, cancel := context.WithTimeout(context.WithoutCancel(ctx), service.AskMax)
			defer cancel()
			_, _ = k.send(last, n, applying.Request{Step: applying.Release}) // otherwise the hold expires
		})
	}
	return release, nil
}

func (k *courier) awaitTurn(ctx context.Context, n node.Name) error {
	_, err := k.send(ctx, n, applying.Request{Step: applying.Hold})
	defer waitsFor(ctx, remote.Wait{Text: "the end of another regent apply"})()
	for errors.Is(err, errHeld) {
		if !bus.Sleep(ctx, time.Second) {
			return failure("apply", "another regent apply is under way: %w", context.Cause(ctx))
		}
		_, err = k.send(ctx, n, applying.Request{Step: applying.Hold})
	}
	return err
}

// install replaces the file on all nodes, or puts the old files back. Ctrl-C does not end it halfway.
func (k *courier) install(ctx context.Context, nodes []checkedNode, result *applyResult) error {
	if ctx.Err() != nil {
		return changedNothing(failure("apply", "%w", context.Cause(ctx)))
	}
	do := func(n checkedNode, step applying.Step) error {
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), service.QuorumMax)
		defer cancel()
		_, err := k.send(ctx, n.name, applying.Request{Step: step, Base: n.Present, File: k.file})
		return err
	}
	for i, n := range nodes { // one after the other, because the nodes of one machine may share a file
		err := do(n, applying.Install)
		if err == nil {
			continue
		}
		for _, n := range nodes[:i+1] {
			if err := do(n, applying.Undo); err != nil {
				result.Changed = true
				warnf(k.command, "%s may have the new file. To give all nodes the same file, run the command again", n.name)
			}
		}
		if result.Changed {
			return err
		}
		return changedNothing(err)
	}
	for _, n := range nodes {
		result.Changed, result.Installed = true, append(result.Installed, n.name)
		_ = printf(k.command, "%s has the new file; the old one is %s%s\n", n.name, oneLine(n.Path), applying.BackupSuffix)
		if n.Applied != "" && n.Present != n.Applied && n.Present != applying.Sum(k.file) {
			warnf(k.command, "the file of %s had an edit that nobody has applied. It is now %s%s", n.name, oneLine(n.Path), applying.EditedSuffix)
		}
	}
	return nil
}

// applyInstalled lets the nodes read their new files, and carries the plan out.
func (f *applyFlags) applyInstalled(ctx context.Context, c *client, shown rollout.Plan) error {
	doc, err := f.statusWithQuorum(ctx, c)
	if err != nil {
		return err
	}
	reloads := c.planReloads(ctx, answeringNodes(doc))
	if err := showReloads(f.command, reloads, func(nodePlan) string { return "" }); err != nil {
		return err
	}
	plan, err := f.decide(doc, reloads)
	if err != nil {
		return err
	}
	if !slices.Equal(plan.Effects, shown.Effects) {
		if !f.yes {
			return failure("apply", "the file is installed, but the cluster has changed since the question").WithHint("run the command again")
		}
		_ = printf(f.command, "%s", paragraph("The cluster has changed meanwhile. This will:", plan.Effects))
		f.result.Effects = append([]string{}, plan.Effects...)
	}
	f.result.Changed = f.result.Changed || !plan.Empty()
	return f.finish(ctx, c, doc, plan, reloads)
}
