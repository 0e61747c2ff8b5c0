// Package demo (not for users) runs "regent demo": three real nodes on this machine, with the default
// settings. It kills one node and starts it again.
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
	"maps"
	"os"
	"runtime"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// patience limits each wait for the cluster. It is long, because the machine may be busy.
const patience = time.Minute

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
// no file. A fast demo ends after the failover.
func Run(ctx context.Context, out io.Writer, fast bool) error {
	executable, err := os.Executable()
	if err != nil {
		return err
	}
	c, err := newCluster(executable)
	if err != nil {
		return fmt.Errorf("prepare the demo: %w", err)
	}
	defer c.close()
	d := &demo{cluster: c, ctx: ctx, out: out, begun: time.Now()}
	<-async.Go(func() { // a failed check ends this goroutine
		runtime.LockOSThread() // Linux kills the nodes when the thread that started them ends
		d.play(fast)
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

func (d *demo) play(fast bool) {
	fmt.Fprintf(d.out, `Three nodes run on this machine, in %s. On real machines, each would be a systemd service.
They all read this %s:

%s
myapp writes into a log when it starts, while it runs, and when it stops.
The demo checks each statement below against that log, or against the cluster's records in NATS.
`, d.dir, configFile, d.config())
	d.boot()
	d.firstStart()
	d.failover()
	if !fast {
		d.failback()
		d.plannedMove()
		d.stopApp()
	}
	d.stopNodes()
	fmt.Fprintf(d.out, "\nEverything was seen, in %.1f s. To set up real machines, follow docs/install.md.\n", time.Since(d.begun).Seconds())
}

func (d *demo) boot() {
	d.heading("Boot: three nodes form a cluster")
	d.startNode(node1)
	d.connect()
	d.startNode(node2)
	d.startNode(node3)
	d.await(patience, "all three nodes are up", func() error {
		doc, err := d.status()
		up := nodesIn(doc, status.NodeUp)
		return cmp.Or(err, expect(len(up) == len(allNodes), "only %v are up", up), expect(doc.Quorum.OK, "they have no quorum"))
	})
	d.say("all three nodes are connected and up")
}

func (d *demo) firstStart() {
	d.heading("Start: the app runs on the first node")
	d.order("start", "myapp")
	d.awaitStart(patience, "normal", node1)
	d.say("the app runs: %s", d.current)
	d.say("%s", d.claim)
}

func (d *demo) failover() {
	d.heading("Failover: the app's node dies, and the next one takes over")
	killed := d.killOwner()
	d.awaitStart(patience, "failover", node2)
	d.say("%.3f s after the kill the app started: %s", d.current.Time.Sub(killed).Seconds(), d.current)
	d.say("%s", d.claim)
	d.say("here only a process died; if a whole machine is lost, the others wait about 3 s, until its app is certainly dead")
}

func (d *demo) failback() {
	d.heading("Return: the first node gets its app back")
	d.startNode(node1)
	d.awaitMove(node1)
}

func (d *demo) plannedMove() {
	d.heading("A planned move")
	d.order("takeover", "myapp", "--to", string(node3))
	d.awaitMove(node3)
}

// awaitMove waits until the old instance has stopped in order, and a new one runs on the node.
func (d *demo) awaitMove(to node.Name) {
	d.awaitStart(patience, "takeover", to)
	old := d.instances()[d.starts-2]
	d.require(d.current.From == old.Node, "%s started, expected a takeover from %s", d.current, old.Node)
	d.require(old.stopped, "the app's log has no stop of %s", old)
	d.say("the app on %s was asked to stop, and stopped", old.Node)
	d.say("%d ms later the app started: %s", d.current.Time.Sub(old.lastSeen).Milliseconds(), d.current)
	d.say("%s", d.claim)
}

// order runs a command as a user would. It repeats the command, because the cluster refuses it while the voters elect a leader.
func (d *demo) order(args ...string) {
	line := "regent " + strings.Join(args, " ")
	d.say("$ %s", line)
	d.await(patience, line+" succeeds", func() error {
		out, err := d.command(d.ctx, args...).CombinedOutput()
		return expect(err == nil, "%w: %s", err, out)
	})
}

func (d *demo) stopApp() {
	d.heading("Stop")
	d.order("stop", "myapp")
	d.await(patience, "the app is stopped everywhere", func() error {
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
	d.heading("End")
	maps.DeleteFunc(d.nodes, func(_ node.Name, p *process) bool { return p.signaled }) // a fast demo has not restarted the killed node
	for _, p := range d.nodes {
		d.check(p.signal(syscall.SIGTERM))
	}
	for n, p := range d.nodes {
		d.await(patience, "all nodes end", func() error { return expect(async.Closed(p.done), "%s still runs", n) })
		d.require(p.ProcessState.Success(), "%s has ended: %s", n, p.ProcessState)
	}
	d.say("all nodes have ended with exit code 0")
	d.say("in %d starts no two instances ever ran at once, and each had a higher epoch", len(d.instances()))
}

func (d *demo) startNode(n node.Name) {
	d.say("%s starts", n)
	d.check(d.start(n, d.command(d.ctx, "node", "--sname", string(n), "--config", configFile)))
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
