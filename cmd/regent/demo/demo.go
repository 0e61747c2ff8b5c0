// Package demo (not for users) runs "regent demo": three real nodes on this machine, with a file like that of
// the quickstart. It kills one node and starts it again.
//
// The demo checks each step from outside: in the log that the app writes, and in the app's record,
// which it reads like any NATS client.
package demo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

type demo struct {
	*cluster
	ctx   context.Context
	out   io.Writer
	begun time.Time
	nc    *nats.Conn
	err   error // why the demo has failed

	starts  int      // how many instances have started
	current instance // the latest instance
	claim   record   // the app's record just after the latest instance started
}

// Run runs the demo, and returns nil only if every step has passed its checks. It leaves no process and
// no file. A fast demo has a shorter failover timeout.
func Run(ctx context.Context, out io.Writer, fast bool) error {
	executable, err := os.Executable()
	if err != nil {
		return err
	}
	c, err := newCluster(executable, fast)
	if err != nil {
		return fmt.Errorf("prepare the demo: %w", err)
	}
	defer c.close()
	d := &demo{cluster: c, ctx: ctx, out: out, begun: time.Now()}
	<-async.Go(func() { // a failed check ends this goroutine
		runtime.LockOSThread() // Linux kills the nodes when the thread that started them ends
		d.play()
	})
	d.nc.Close()
	if d.err != nil && ctx.Err() != nil {
		return errors.New("interrupted")
	}
	if d.err != nil {
		c.printLogs(out)
	}
	return d.err
}

func (d *demo) play() {
	fmt.Fprintf(d.out, `Three nodes run on this machine, in %s. They all read this %s:

%s
myapp writes into a log when it starts, while it runs, and when it stops.
The demo checks each statement below against that log, or against the cluster's records in NATS.
`, d.dir, configFile, d.config())
	d.barrier()
	d.firstStart()
	d.failover()
	d.takeover()
	d.shortAbsence()
	d.stopApp()
	d.stopNodes()
	fmt.Fprintf(d.out, "\nEverything was seen, in %.1f s.\n", time.Since(d.begun).Seconds())
}

func (d *demo) barrier() {
	d.heading("1. Boot: the nodes wait for one another")
	d.startNode(node1)
	d.connect()
	d.await(4*time.Second, "node1@localhost waits for node2@localhost and node3@localhost", func() error {
		doc, err := d.status()
		waits := slices.Contains(nodesIn(doc, status.NodeSyncing), node1) && slices.Equal(doc.WaitingFor, standbys)
		return cmp.Or(err, expect(waits, "the node waits for %v", doc.WaitingFor))
	})
	d.say("node1@localhost waits for node2@localhost and node3@localhost, as the key sync says")
	d.startNode(node2)
	d.startNode(node3)
	d.await(15*time.Second, "all three nodes are up", func() error {
		doc, err := d.status()
		up := nodesIn(doc, status.NodeUp)
		return cmp.Or(err, expect(len(up) == len(allNodes), "only %v are up", up))
	})
	d.say("all three nodes are connected and up")
}

func (d *demo) firstStart() {
	d.heading("2. Start: the app runs on the first node of its list")
	d.awaitStart(15*time.Second, "normal", node1)
	d.say("the app runs: %s", d.current)
	d.say("%s", d.claim)
}

func (d *demo) failover() {
	d.heading("3. kill -9: another node takes over after the failover timeout, not before")
	killed, reads := d.killOwner(), 0
	for time.Since(killed) < d.timeout {
		if r, err := d.record(); err == nil && time.Since(killed) < d.timeout {
			d.require(r.Owner == node1 && r.Epoch == d.claim.Epoch, "too early: %v after the kill %s", time.Since(killed), r)
			reads++
		}
		d.pause()
	}
	d.say("for %v no node ran the app: its log has no new line, and the demo checked its record %d times", d.timeout, reads)
	d.awaitStart(10*time.Second, "failover", node2)
	after := d.current.Time.Sub(killed)
	d.require(after >= d.timeout, "too early: %s started %v after the kill", d.current, after)
	d.say("%.3f s after the kill the app started: %s", after.Seconds(), d.current)
	d.say("%s", d.claim)
}

func (d *demo) takeover() {
	d.heading("4. Return: the first node of the list gets its app back")
	d.startNode(node1)
	d.awaitStart(20*time.Second, "takeover", node1)
	old := d.instances()[d.starts-2]
	d.require(d.current.From == old.Node, "%s started, expected a takeover from %s", d.current, old.Node)
	d.require(old.stopped, "the app's log has no stop of %s", old)
	d.say("%s was asked to stop, and stopped", old.Node)
	d.say("%d ms later node1@localhost started the app: %s", d.current.Time.Sub(old.lastSeen).Milliseconds(), d.current)
	d.say("%s", d.claim)
}

func (d *demo) shortAbsence() {
	d.heading("5. A short absence: the node returns within the failover timeout and keeps the app")
	oldSession := d.claim.Session
	killed := d.killOwner()
	d.startNode(node1)
	d.awaitStart(d.timeout+10*time.Second, "normal", node1)
	after := d.current.Time.Sub(killed)
	d.require(after < d.timeout, "node1@localhost ran the app again only after %v: this machine is too slow for the demo", after)
	d.require(d.claim.Session != oldSession, "the record names the session of the dead node")
	d.say("%.3f s after the kill node1@localhost runs the app again: %s; new session, higher epoch, no failover", after.Seconds(), d.current)
	d.say("%s", d.claim)
}

func (d *demo) stopApp() {
	d.heading("6. Stop")
	d.say("$ regent stop myapp")
	out, err := d.command(d.ctx, "stop", "myapp").CombinedOutput()
	d.require(err == nil, "regent stop: %w: %s", err, out)
	d.await(5*time.Second, "the app is stopped everywhere", func() error {
		all := d.instances()
		last := all[len(all)-1]
		r, recordErr := d.record()
		doc, statusErr := d.status()
		stopped := len(doc.Apps) == 1 && doc.Apps[0].State == status.AppStopped && len(doc.Apps[0].StartedOn) == 0
		return cmp.Or(recordErr, statusErr,
			expect(last.stopped && gone(last.PID), "%s has not stopped", last),
			expect(r.Owner == "" && r.Want == "stopped", "%s", r),
			expect(stopped, "the status has %+v", doc.Apps))
	})
	d.say("the app has stopped: its process has ended, it is not started on any node, and the record names no owner")
}

func (d *demo) stopNodes() {
	d.heading("7. End")
	d.say("$ kill %d %d %d", d.nodes[node1].Process.Pid, d.nodes[node2].Process.Pid, d.nodes[node3].Process.Pid)
	for _, p := range d.nodes {
		d.check(p.signal(syscall.SIGTERM))
	}
	for n, p := range d.nodes {
		d.await(15*time.Second, "all nodes end", func() error { return expect(async.Closed(p.done), "%s still runs", n) })
		d.require(p.ProcessState.Success(), "%s has ended: %s", n, p.ProcessState)
	}
	d.say("all nodes have ended with exit code 0")
	d.say("in %d starts no two instances ever ran at once, and each had a higher epoch", len(d.instances()))
}

func (d *demo) startNode(n node.Name) {
	args := []string{"node", "--sname", string(n), "--config", configFile, "--start", "myapp"}
	d.say("$ regent %s", strings.Join(args, " "))
	d.check(d.start(n, d.command(d.ctx, args...)))
}

// killOwner kills the node that runs the app, and waits until the app has died too. It returns the
// time of the kill.
func (d *demo) killOwner() time.Time {
	owner, killed := d.nodes[d.current.Node], time.Now()
	d.say("$ kill -9 %d    # %s", owner.Process.Pid, d.current.Node)
	d.check(owner.signal(syscall.SIGKILL))
	<-owner.done
	d.await(2*time.Second, "the app dies with its node", func() error { return expect(gone(d.current.PID), "%s still runs", d.current) })
	d.say("its app (pid %d) died with it", d.current.PID)
	return killed
}
