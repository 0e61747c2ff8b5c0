package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// demoRun is the state of the demo between two steps.
type demoRun struct {
	*observer
	current    instance // the running instance
	lastRecord record   // ownership record of that instance
}

// step is a step of the demo. run returns an error if it did not see what it expected.
type step struct {
	title string
	run   func(*demoRun, context.Context) error
}

var steps = []step{
	{"The barrier: a node waits for the nodes it must have", (*demoRun).barrier},
	{"Start: the app runs on the first node of its list", (*demoRun).firstStart},
	{"kill -9: another node takes over after the timeout, not before", (*demoRun).failover},
	{"Return: the first node of the list gets its app back", (*demoRun).takeover},
	{"A short absence: back within the timeout, no failover", (*demoRun).shortRestart},
	{"Stop", (*demoRun).stop},
	{"End", (*demoRun).end},
}

func (d *demoRun) launch(n node.Name) error {
	d.say("$ regent %s", commandLine(n))
	return d.cluster.start(n)
}

func commandLine(n node.Name) string {
	args := arguments(n)
	args[len(args)-1] = `"` + evalStart + `"`
	return strings.Join(args, " ")
}

func (d *demoRun) barrier(ctx context.Context) error {
	if err := d.launch(node1); err != nil {
		return err
	}
	if err := d.connect(ctx); err != nil {
		return err
	}
	if err := d.await(ctx, 4*time.Second, "node1@lxw waits for node2@lxw and node3@lxw", d.waits); err != nil {
		return err
	}
	d.say("node1@lxw waits for node2@lxw and node3@lxw, as sync_nodes_mandatory says")
	for _, n := range []node.Name{node2, node3} {
		if err := d.launch(n); err != nil {
			return err
		}
	}
	if err := d.await(ctx, 15*time.Second, "all three nodes are up", d.allUp); err != nil {
		return err
	}
	d.say("all three have met and are up")
	return nil
}

func (d *demoRun) waits(ctx context.Context) (observation, error) {
	doc, err := d.status(ctx, node1)
	if err != nil {
		return observation{seen: err.Error()}, nil
	}
	i := slices.IndexFunc(doc.Nodes, named(node1))
	return observation{
		ok:   i >= 0 && doc.Nodes[i].State == status.NodeSyncing && slices.Equal(doc.WaitingFor, []node.Name{node2, node3}),
		seen: fmt.Sprintf("waiting for %v", doc.WaitingFor),
	}, nil
}

func (d *demoRun) allUp(ctx context.Context) (observation, error) {
	doc, err := d.status(ctx, node1)
	if err != nil {
		return observation{seen: err.Error()}, nil
	}
	var states []string
	up := 0
	for _, n := range doc.Nodes {
		states = append(states, fmt.Sprintf("%s %s", n.Name, n.State))
		if n.State == status.NodeUp {
			up++
		}
	}
	return observation{up == len(allNodes), strings.Join(states, ", ")}, nil
}

func (d *demoRun) firstStart(ctx context.Context) error {
	if err := d.starts(ctx, 15*time.Second, "the app runs on node1@lxw", time.Time{}, onNode(node1, "normal")); err != nil {
		return err
	}
	d.say("it runs: %s", d.current)
	d.say("%s", d.lastRecord)
	return nil
}

// onNode accepts an instance with this node and start type.
func onNode(n node.Name, kind string) func(instance) error {
	return func(r instance) error {
		if r.first.Node != string(n) || r.first.StartType != kind {
			return fmt.Errorf("the app's log has a start at %s, expected one at %s (%s)", r, n, kind)
		}
		return nil
	}
}

// starts waits until an instance that started after t is running, and the ownership record names
// it.
func (d *demoRun) starts(ctx context.Context, most time.Duration, expected string, t time.Time, accept func(instance) error) error {
	before := d.current.first.Epoch
	return d.await(ctx, most, expected, func(ctx context.Context) (observation, error) {
		r, rec, s, err := d.running(ctx, t, accept)
		if err != nil || !s.ok {
			return s, err
		}
		if r.first.Epoch <= before {
			return s, fmt.Errorf("epoch %d after epoch %d: it must grow", r.first.Epoch, before)
		}
		d.current, d.lastRecord = r, rec
		return s, nil
	})
}

// killRunner kills the agent of the node that runs the app. It waits until the app has died too.
func (d *demoRun) killRunner(ctx context.Context) (at time.Time, err error) {
	runner := d.cluster.nodes[node.Name(d.current.first.Node)]
	at = time.Now()
	d.say("$ kill -9 %d    # %s", runner.pid(), runner.node)
	if err := runner.kill(); err != nil {
		return at, err
	}
	pid := d.current.first.PID
	err = d.await(ctx, 2*time.Second, fmt.Sprintf("the app's process %d dies with its node", pid), func(context.Context) (observation, error) {
		return observation{gone(pid), "it lives"}, nil
	})
	if err != nil {
		return at, err
	}
	d.say("its app (pid %d) died with it", pid)
	return at, nil
}

func (d *demoRun) failover(ctx context.Context) error {
	killed, err := d.killRunner(ctx)
	if err != nil {
		return err
	}
	asked, err := d.checkNobodyRuns(ctx, killed)
	if err != nil {
		return err
	}
	d.say("for %v nobody ran it: nothing in its log, and the record was read %d times", d.cluster.timeout, asked)
	if err := d.starts(ctx, 10*time.Second, "node2@lxw or node3@lxw runs the app", killed, d.startedByFailover(killed)); err != nil {
		return err
	}
	d.say("%.3f s after the kill it was started: %s", d.current.first.Time.Sub(killed).Seconds(), d.current)
	d.say("%s", d.lastRecord)
	return nil
}

// checkNobodyRuns checks, until the timeout has passed since t, that no node runs the app. asked is how
// often it has read the record.
func (d *demoRun) checkNobodyRuns(ctx context.Context, t time.Time) (asked int, err error) {
	for {
		rec, err := d.record(ctx)
		now := time.Now()
		if ctx.Err() != nil {
			return asked, context.Cause(ctx)
		}
		if now.Sub(t) >= d.cluster.timeout {
			return asked, nil
		}
		if err == nil {
			asked++
			if rec.Owner != node1 || rec.Epoch != d.lastRecord.Epoch {
				return asked, fmt.Errorf("%.3f s after the kill %s: too early", now.Sub(t).Seconds(), rec)
			}
		}
		if err := d.anyDead(); err != nil {
			return asked, err
		}
		pause(ctx, lookEvery)
	}
}

// startedByFailover accepts an instance on one of the other nodes that started after the timeout. Its start
// type is normal: OTP reports a failover only to apps with start phases.
func (d *demoRun) startedByFailover(killed time.Time) func(instance) error {
	return func(r instance) error {
		after := r.first.Time.Sub(killed)
		switch n := node.Name(r.first.Node); {
		case n != node2 && n != node3:
			return fmt.Errorf("the app's log has a start at %s, expected one at node2@lxw or node3@lxw", r)
		case after < d.cluster.timeout:
			return fmt.Errorf("the app's log has a start at %s %.3f s after the kill: too early", r, after.Seconds())
		case r.first.StartType != "normal":
			return fmt.Errorf("the app was started as %s, expected normal", r)
		}
		return nil
	}
}

func (d *demoRun) takeover(ctx context.Context) error {
	other := d.current
	back := time.Now()
	if err := d.launch(node1); err != nil {
		return err
	}
	err := d.starts(ctx, 20*time.Second, "node1@lxw takes the app over", back, func(r instance) error {
		if r.first.From != other.first.Node {
			return fmt.Errorf("the app's log has a start at %s, expected a takeover from %s", r, other.first.Node)
		}
		return onNode(node1, "takeover")(r)
	})
	if err != nil {
		return err
	}
	stop, err := d.endOf(other)
	if err != nil {
		return err
	}
	d.say("%s was asked to stop, and stopped", other.first.Node)
	d.say("%.0f ms later node1@lxw started it: %s", float64(d.current.first.Time.Sub(stop).Microseconds())/1000, d.current)
	d.say("%s", d.lastRecord)
	return nil
}

// endOf returns the time at which an instance stopped. It must be before the start of the current
// instance.
func (d *demoRun) endOf(old instance) (time.Time, error) {
	h, err := d.log()
	if err != nil {
		return time.Time{}, err
	}
	runs := h.instances()
	i := slices.IndexFunc(runs, func(r instance) bool { return r.first == old.first })
	switch {
	case i < 0 || !runs[i].stopped:
		return time.Time{}, fmt.Errorf("the app's log has no stop of %s", old)
	case runs[i].last.Time.After(d.current.first.Time):
		return time.Time{}, fmt.Errorf("the app's log has the stop of %s after the start of %s", old, d.current)
	}
	return runs[i].last.Time, nil
}

func (d *demoRun) shortRestart(ctx context.Context) error {
	session := d.lastRecord.Session
	killed, err := d.killRunner(ctx)
	if err != nil {
		return err
	}
	if err := d.launch(node1); err != nil {
		return err
	}
	err = d.starts(ctx, d.cluster.timeout+10*time.Second, "node1@lxw runs the app again", killed, onNode(node1, "normal"))
	if err != nil {
		return err
	}
	after := d.current.first.Time.Sub(killed)
	switch {
	case after >= d.cluster.timeout:
		return fmt.Errorf("node1@lxw ran the app again only after %.3f s: this machine is too slow for the demo", after.Seconds())
	case d.lastRecord.Session == session:
		return errors.New("the record names the session of the dead node")
	}
	d.say("%.3f s after the kill node1@lxw runs it again: %s; new session, higher epoch, no failover", after.Seconds(), d.current)
	d.say("%s", d.lastRecord)
	return nil
}

func (d *demoRun) stop(ctx context.Context) error {
	d.say("$ regent stop %s --all", app)
	if _, err := d.cluster.run(ctx, "stop", app, "--all"); err != nil {
		return err
	}
	if err := d.await(ctx, 5*time.Second, "the app is stopped everywhere", d.isStopped); err != nil {
		return err
	}
	d.say("stopped: its process said so and is gone, it is started at no node, and the record names no owner")
	return nil
}

func (d *demoRun) isStopped(ctx context.Context) (observation, error) {
	h, err := d.log()
	if err != nil {
		return observation{}, err
	}
	runs := h.instances()
	last := runs[len(runs)-1]
	if !last.stopped || !gone(last.first.PID) {
		return observation{seen: fmt.Sprintf("%s has not stopped", last)}, nil
	}
	rec, err := d.record(ctx)
	if err != nil || rec.Owner != "" || rec.Want != "stopped" {
		return observation{seen: fmt.Sprint(rec, err)}, nil
	}
	doc, err := d.status(ctx, node1)
	if err != nil || len(doc.Apps) != 1 {
		return observation{seen: fmt.Sprint("status of node1@lxw: ", err)}, nil
	}
	a := doc.Apps[0]
	return observation{
		ok:   a.State == status.AppStopped && len(a.StartedOn) == 0,
		seen: fmt.Sprintf("the app is %s, started on %v", a.State, a.StartedOn),
	}, nil
}

func (d *demoRun) end(ctx context.Context) error {
	d.say("$ kill %d %d %d", d.cluster.nodes[node1].pid(), d.cluster.nodes[node2].pid(), d.cluster.nodes[node3].pid())
	for _, n := range allNodes {
		p := d.cluster.nodes[n]
		p.expected = true
		if err := terminate(p.pid()); err != nil {
			return fmt.Errorf("stop %s: %w", n, err)
		}
	}
	if err := d.await(ctx, 15*time.Second, "all nodes end with exit code 0", d.allEnded); err != nil {
		return err
	}
	d.say("all nodes have ended with exit code 0")
	return d.checkLog()
}

func (d *demoRun) allEnded(context.Context) (observation, error) {
	for _, n := range allNodes {
		p := d.cluster.nodes[n]
		if !p.ended() {
			return observation{seen: fmt.Sprintf("%s still runs", n)}, nil
		}
		if code := p.cmd.ProcessState.ExitCode(); code != 0 {
			return observation{}, fmt.Errorf("%s has ended: %s", n, p.cmd.ProcessState)
		}
	}
	return observation{ok: true}, nil
}

// checkLog checks the whole log at the end.
func (d *demoRun) checkLog() error {
	h, err := d.log()
	if err != nil {
		return err
	}
	if a, b, found := h.overlap(); found {
		return fmt.Errorf("two instances ran at once: %s and %s", a, b)
	}
	if !h.epochsGrow() {
		return errors.New("the epochs in the app's log don't grow")
	}
	d.say("in %d starts no two instances ever ran at once, and each had a higher epoch", len(h.instances()))
	return nil
}
