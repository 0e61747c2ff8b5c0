//go:build linux

package external

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	policyvoters "github.com/regent/regent/policy/voters"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var long = flag.Bool("long", false, "try every kind of change of the voters")

// writer writes the numbers 1, 2, 3, … to a stream, each until it is acknowledged.
type writer struct {
	js     jetstream.JetStream
	stream string
	stop   func()

	mu    sync.Mutex
	seqs  []uint64 // where each number is stored
	last  time.Time
	pause time.Duration // the longest since the last call of longestPause
}

func write(t *testing.T, nc *nats.Conn, stream, prefix string) *writer {
	w := &writer{js: streams(t, nc), stream: stream, last: time.Now()}
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	w.stop = func() { cancel(); running.Wait() }
	t.Cleanup(w.stop)
	running.Go(func() {
		for n, tick := 0, time.Tick(20*time.Millisecond); ctx.Err() == nil; <-tick {
			attempt, cancel := context.WithTimeout(ctx, 100*time.Millisecond)
			ack, err := w.js.Publish(attempt, prefix+strconv.Itoa(n), []byte(strconv.Itoa(n)), jetstream.WithMsgID(prefix+strconv.Itoa(n)), jetstream.WithRetryAttempts(0))
			if cancel(); err == nil {
				w.mu.Lock()
				w.seqs, w.pause, w.last = append(w.seqs, ack.Sequence), max(w.pause, time.Since(w.last)), time.Now()
				w.mu.Unlock()
				n++
			}
		}
	})
	return w
}

// longestPause waits for the next acknowledged write.
func (w *writer) longestPause(t *testing.T) (pause time.Duration) {
	t.Helper()
	now := time.Now()
	wait.For(t, "a write to "+w.stream, func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		if w.last.After(now) {
			pause, w.pause = w.pause, 0
		}
		return pause > 0
	})
	return pause.Round(time.Millisecond)
}

// check stops the writer, and reads each acknowledged write.
func (w *writer) check(t *testing.T) {
	t.Helper()
	w.stop()
	var stream jetstream.Stream
	for n, seq := range w.seqs {
		var msg *jetstream.RawStreamMsg
		var err error
		wait.Within(wait.Patience, func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			if stream == nil {
				stream, err = w.js.Stream(ctx, w.stream)
			}
			if stream != nil {
				msg, err = stream.GetMsg(ctx, seq)
			}
			return msg != nil
		})
		switch {
		case errors.Is(err, jetstream.ErrMsgNotFound), errors.Is(err, jetstream.ErrStreamNotFound):
			promise.Broken(t, "%s has lost the acknowledged write %d: %v", w.stream, n, err)
		case err != nil:
			t.Errorf("can't read the write %d to %s: %v", n, w.stream, err)
		case string(msg.Data) != strconv.Itoa(n):
			promise.Broken(t, "%s has %q in place of the acknowledged write %d", w.stream, msg.Data, n)
		default:
			continue
		}
		t.FailNow()
	}
}

func (v *voters) writeRecords(at string) *writer {
	return write(v.T, v.reconnecting(v.holder(rig.HostCookie, at)), "KV_regent_default", "$KV.regent_default.test.")
}

// writeAsApp makes a stream in the app's account, and writes to it.
func (v *voters) writeAsApp(at, name string, replicas int) *writer {
	nc := v.reconnecting(v.asApp(at))
	wait.For(v.T, "the app has the stream "+name, func() bool {
		ctx, cancel := context.WithTimeout(v.T.Context(), time.Second)
		defer cancel()
		_, err := streams(v.T, nc).CreateStream(ctx, jetstream.StreamConfig{Name: name, Subjects: []string{name + ".*"}, Replicas: replicas})
		return err == nil
	})
	return write(v.T, nc, name, name+".")
}

// reconnecting returns a connection with the same login that finds the other voters as fast as a node does.
func (v *voters) reconnecting(like *nats.Conn) *nats.Conn {
	o := like.Opts
	o.AllowReconnect, o.MaxReconnect, o.ReconnectWait, o.ReconnectJitterTLS, o.ReconnectBufSize = true, -1, 50*time.Millisecond, time.Millisecond, -1
	like.Close()
	nc, err := o.Connect()
	if err != nil {
		v.T.Fatal(err)
	}
	v.T.Cleanup(nc.Close)
	return nc
}

func atLxw(names string) []string {
	return strings.Fields(strings.ReplaceAll(names+" ", " ", "@lxw "))
}

// report returns what "regent voters --json" says, and the names of the voters without their host.
func (v *voters) report() (report policyvoters.Report, names string) {
	v.T.Helper()
	out := v.must("voters", "--json")
	if err := json.Unmarshal([]byte(out), &report); err != nil {
		v.T.Fatal(err)
	}
	newAPI(v.T, nil).check("voters.reply", []byte(out))
	for _, voter := range report.Voters {
		names = strings.TrimSpace(names + " " + voter.Node.Base())
	}
	return report, names
}

func (v *voters) awaitVoters(want string) {
	v.T.Helper()
	wait.Seeing(v.T, "the voters are "+want, func() (string, bool) {
		report, names := v.report()
		return fmt.Sprintf("%+v", report), names == want && len(report.Want) == 0 && !slices.ContainsFunc(report.Voters, func(v policyvoters.Voter) bool { return !v.Complete })
	})
}

func (v *voters) refuses(code int, text string, args ...string) {
	v.T.Helper()
	if out, errOut, got := v.run(args...); got != code || !strings.Contains(out+errOut, text) {
		v.T.Fatalf("regent %v: exit %d, expected %d and %q:\n%s%s", args, got, code, text, out, errOut)
	}
}

func TestVotersChangeWhileEverythingRuns(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	five := append(slices.Clone(three), "node4", "node5")
	v := newVoters(t, five...)
	v.configure("node1")
	v.boot(five, "--start", app)
	v.healthy("node1", 1, five...)
	v.restarted(v.tls("node1"), 0)
	first := v.starts()
	writers := []*writer{v.writeRecords("node1"), v.writeAsApp("node1", "single", 1)}
	change := func(what, names string) {
		t.Helper()
		for _, w := range writers {
			w.longestPause(t)
		}
		begun := time.Now()
		v.must(append([]string{"voters"}, atLxw(names)...)...)
		if _, now := v.report(); now != names {
			t.Fatalf("%s: the voters are %s", what, now)
		}
		var pauses []time.Duration
		for _, w := range writers {
			pauses = append(pauses, w.longestPause(t))
		}
		t.Logf("%s took %v; longest pauses of writes: %v", what, time.Since(begun).Round(time.Millisecond), pauses)
	}
	v.refuses(2, "1, 3 or 5 voters", "voters", "node1@lxw", "node2@lxw")
	v.refuses(1, "typo@lxw is not running", "voters", "node1@lxw", "node2@lxw", "typo@lxw")
	change("one to three", "node1 node2 node3")
	writers = append(writers, v.writeAsApp("node1", "triple", 3))
	if *long {
		change("three to five", "node1 node2 node3 node4 node5")
		change("five to three", "node3 node4 node5")
		change("another living voter", "node2 node4 node5")
		change("three to one", "node2")
		change("another single voter", "node1")
		change("one to three again", "node1 node2 node3")
		wait.For(t, "the stream triple has three copies again", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			s, err := writers[2].js.Stream(ctx, "triple")
			return err == nil && len(s.CachedInfo().Cluster.Replicas) == 2
		})
	}
	v.awaitVoters("node1 node2 node3")
	report, _ := v.report()
	lost := report.Voters[slices.IndexFunc(report.Voters, func(v policyvoters.Voter) bool { return v.Node != "node1@lxw" && len(v.OnlyCopy) == 0 })].Node.Base()
	last := strings.Replace("node1 node2 node3 node4", lost+" ", "", 1)
	v.nodes[lost].Kill()
	change("a lost voter", last)
	for _, w := range writers {
		w.check(t)
	}
	if now := v.starts(); !slices.Equal(now, first) || !now[0].alive() {
		t.Errorf("the app has moved: %v", now)
	}

	// The lost voter comes back as an ordinary node. The voters survive a restart of all nodes, whatever the file says.
	v.boot([]string{lost})
	v.healthy("node4", 3, five...)
	v.stopAll()
	v.boot(five)
	v.healthy("node4", 3, five...)
	v.awaitVoters(last)
	v.stopAll()
}

// A spare replaces a lost voter, but not while that voter has the only copy of an app's stream.
func TestSpareReplacesALostVoter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	five := append(slices.Clone(three), "node4", "node5")
	v := newVoters(t, five...)
	v.config += "replace_voter_after: 3s\n"
	v.configure(three...)
	v.boot(five, "--start", app)
	v.healthy("node1", 3, five...)
	v.restarted(v.tls("node1"), 0)
	v.awaitVoters("node1 node2 node3")
	single := v.writeAsApp("node1", "single", 1)
	var i int
	wait.For(t, "a voter has the only copy of the stream", func() bool {
		report, _ := v.report()
		i = slices.IndexFunc(report.Voters, func(v policyvoters.Voter) bool { return len(v.OnlyCopy) > 0 })
		return i >= 0
	})
	holder, lost, other := three[i], three[(i+1)%3], three[(i+2)%3]
	records := v.writeRecords(other)

	v.nodes[lost].Kill()
	v.awaitVoters(strings.Join(slices.Sorted(slices.Values([]string{holder, other, "node4"})), " "))
	v.waitEvents("node4@lxw replaces it")
	t.Logf("longest pause of writes: %v", records.longestPause(t))
	single.check(t)

	v.nodes[holder].Kill()
	const why = "only replica of stream single of app myapp"
	wait.For(t, "a voter says why it replaces nobody", func() bool { return strings.Contains(v.nodes[other].Stderr()+v.nodes["node4"].Stderr(), why) })
	v.refuses(0, why, "voters")
	change := append([]string{"voters"}, atLxw(other+" node4 node5")...)
	v.refuses(1, "stream single of app myapp", change...)
	v.must(append(change, "--lose-data")...)
	records.check(t)
	v.stopAll()
}

func TestRecoverContinuesWithoutTheLostMajority(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	four := append(slices.Clone(three), "node4")
	v := newVoters(t, four...)
	v.config = strings.Replace(v.config, "lease: 20s", "lease: 6s", 1) // the recovery waits for two leases
	v.configure(three...)
	v.boot(four, "--start", app)
	v.healthy("node1", 3, four...)
	v.restarted(v.tls("node1"), 0)
	v.awaitVoters("node1 node2 node3")
	before := v.epoch(v.tls("node1"))
	triple := v.writeAsApp("node3", "triple", 3)
	triple.longestPause(t)
	triple.stop()
	v.awaitVoters("node1 node2 node3")
	v.refuses(1, "nothing to recover", "recover", "--yes")

	v.nodes["node1"].Kill()
	v.nodes["node2"].Kill()
	wait.For(t, "recover asks", func() bool {
		out, _, code := v.runWith("no\n", "recover")
		return code == 1 && strings.Contains(out, "You promise that these voters are switched off: node1@lxw, node2@lxw")
	})
	v.refuses(5, "regent recover", "voters", "node3@lxw")
	v.must("recover", "--yes")
	v.restarted(v.tls("node3"), before+uint64(policy.EpochGap))
	triple.check(t)

	// The lost voters come back together with their old stores, and don't form a second cluster.
	v.boot([]string{"node1", "node2"})
	v.healthy("node3", 1, four...)
	v.must("voters", "node1@lxw", "node3@lxw", "node4@lxw")
	v.stopAll()
}

// The new nodes come first by name, so the new file has other default voters and other ports.
func TestNewNodesChangeNeitherVotersNorPorts(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := &voters{world: newWorld(t, "", "node3"), nodes: map[string]*rig.Process{}}
	client, cluster := port.Consecutive(t, 4), port.Consecutive(t, 4)
	config := v.config + fmt.Sprintf("lease: 20s\nports: {client: %d, cluster: %d}\n", client, cluster)
	v.Write("cluster.yaml", config)
	v.boot([]string{"node3"}, "--start", app)
	v.waitSessions([]string{"node3"})
	was, _ := v.report()

	v.Write("cluster.yaml", strings.Replace(config, "[node3@lxw]", "[node3@lxw, node2@lxw]", 1))
	v.must("config", "apply", v.File("cluster.yaml"))
	v.boot([]string{"node2"})
	v.waitSessions([]string{"node2", "node3"})
	v.stopAll()
	v.boot([]string{"node2", "node3"}, "--start", app)
	v.waitSessions([]string{"node2", "node3"})

	v.Write("cluster.yaml", fmt.Sprintf("addresses: {node3@lxw: {client: %q}}\nhosts: {lxw: 127.0.0.1}\nports: {client: %d, cluster: %d}\n", was.Voters[0].Client, client, cluster))
	v.boot([]string{"client"})
	v.waitSessions([]string{"client", "node2", "node3"})
	if now, _ := v.report(); len(now.Voters) != 1 || now.Voters[0].Seat != was.Voters[0].Seat {
		t.Errorf("the voters were %+v, and are %+v", was.Voters, now.Voters)
	}
	v.must("voters", "client@lxw", "node2@lxw", "node3@lxw")
	v.stopAll()
}

// node4 has only the address of a voter. It joins an app's list while it runs.
func TestClientNodeBecomesASpareWithoutARestart(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := &voters{world: newWorld(t, "", three...), nodes: map[string]*rig.Process{}}
	client, cluster := port.Consecutive(t, 4), port.Consecutive(t, 4)
	config := v.config + fmt.Sprintf("lease: 20s\nreplace_voter_after: 3s\nservers: [node1@lxw]\nports: {client: %d, cluster: %d}\n", client, cluster)
	v.addresses = map[string][2]int{"node1": {client, cluster}}
	v.Write("cluster.yaml", config)
	v.boot(three)
	v.waitSessions(three)
	v.refuses(0, "servers: [node1@lxw, node2@lxw, node3@lxw]", "voters", "node1@lxw", "node2@lxw", "node3@lxw")

	v.Write("client.yaml", fmt.Sprintf("addresses: {node1@lxw: {client: '127.0.0.1:%d'}}\nhosts: {lxw: 127.0.0.1}\n", client))
	v.nodes["node4"] = v.Begin("node", "--sname", "node4@lxw", "--config", v.File("client.yaml"))
	v.waitSessions(append(slices.Clone(three), "node4"))
	if out := v.must("status"); strings.Contains(out, "differ") {
		t.Errorf("the client node causes a warning:\n%s", out)
	}
	if report, _ := v.report(); len(report.Spares) > 0 {
		t.Errorf("node4 is in no list, but the spares are %v", report.Spares)
	}

	v.Write("cluster.yaml", strings.Replace(config, "node3@lxw]", "node3@lxw, node4@lxw]", 1))
	v.must("config", "apply", v.File("cluster.yaml"))
	v.nodes["node3"].Kill()
	v.awaitVoters("node1 node2 node4")
	if report, _ := v.report(); !strings.HasSuffix(report.Voters[2].Client, fmt.Sprint(":", client+3)) {
		t.Errorf("the ports of the cluster begin at %d, but node4 has %+v", client, report.Voters[2].Seat)
	}

	v.nodes["node2"].Kill()
	v.nodes["node4"].Kill()
	wait.For(t, "the status counts three servers without a quorum", func() bool {
		out, _, _ := v.run("status", "--server", v.tls("node1"))
		return strings.Contains(out, "NO QUORUM (3 servers")
	})
}

// An older regent ran a single voter without a cluster port.
func TestStandaloneStoreKeepsWorking(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, three...)
	v.configure("node1")
	if err := os.MkdirAll(filepath.Join(v.data("node1"), "nats"), 0o700); err != nil {
		t.Fatal(err)
	}
	v.Write("state/regent/node1@lxw/nats/server.json", `{"format":1,"mode":"standalone","name":"node1@lxw","cluster":"default"}`)
	v.boot(three, "--start", app)
	v.waitStatus("the app runs", func(d status.Document) bool { return len(d.Apps) == 1 && d.Apps[0].State == status.AppRunning }, "--server", v.tls("node1"))
	v.awaitVoters("node1")
	v.refuses(1, "for one voter only", "voters", "node1@lxw", "node2@lxw", "node3@lxw")
	v.stopAll()
}

func TestLostVoterIsReplacedWhileAnAppKeepsCreatingStreams(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	all := append(slices.Clone(three), "node4")
	v := newVoters(t, all...)
	v.configure(three...)
	v.boot(all, "--start", app)
	v.healthy("node1", 3, all...)
	v.restarted(v.tls("node1"), 0)
	v.awaitVoters("node1 node2 node3")
	js := streams(t, v.reconnecting(v.asApp("node1")))
	ctx, stop := context.WithCancel(t.Context())
	var creating sync.WaitGroup
	defer creating.Wait()
	defer stop()
	creating.Go(func() {
		for i := 0; ctx.Err() == nil; i++ {
			attempt, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
			_, _ = js.CreateStream(attempt, jetstream.StreamConfig{Name: fmt.Sprint("s", i), Replicas: 3})
			<-attempt.Done()
			cancel()
		}
	})
	v.nodes["node2"].Kill()
	v.beginChange("node1 node3 node4")
	wait.For(t, "node4 has taken the seat of node2", func() bool { _, names := v.report(); return names == "node1 node3 node4" })
	stop() // the change counts as finished only at a moment when all copies are complete
	v.awaitVoters("node1 node3 node4")
}
