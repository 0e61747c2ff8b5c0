package examples

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// ledger runs three nodes in a directory with the example "fencing".
type ledger struct {
	*rig.Host
	flags   []string // command-line flags for every node
	clients map[string]string
	nodes   map[int]*rig.Process
}

// newLedger prepares the example, and adds the given text to its configuration.
func newLedger(t *testing.T, more string) *ledger {
	t.Parallel()
	r := &ledger{Host: rig.NewHost(t), nodes: map[int]*rig.Process{}}
	rig.Check(t, exec.Command("install", rig.Build(t, "./examples/fencing"), r.File("fencing")).Run())
	r.Write("cluster.yaml", r.Read(rig.Path("examples/fencing/cluster.yaml")))
	r.clients = r.Configure("test.yaml", more, "node1@lxw", "node2@lxw", "node3@lxw")
	t.Cleanup(func() { // a writer may have outlived its node
		for _, p := range r.processes(func(dir string) bool { exe, _ := os.Readlink(dir + "/exe"); return exe == r.File("fencing") }) {
			_ = syscall.Kill(p.PID, syscall.SIGKILL)
		}
	})
	return r
}

// start runs node i with the line from README.md, and with free ports.
func (r *ledger) start(i int) {
	r.T.Helper()
	line := regexp.MustCompile(fmt.Sprintf(`(?m)^regent (node --sname node%d@lxw .*)$`, i)).FindStringSubmatch(r.Read(rig.Path("examples/fencing/README.md")))
	if line == nil {
		r.T.Fatalf("README.md does not say how to run node %d", i)
	}
	r.nodes[i] = r.Begin(slices.Concat(strings.Fields(line[1]), []string{"--config", "test.yaml"}, r.flags)...)
}

// processes returns the running processes for which ok(dir) is true. dir is the process's directory in
// /proc.
func (r *ledger) processes(ok func(dir string) bool) (list []samehost.Process) {
	dirs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		r.T.Fatal(err)
	}
	for _, dir := range dirs {
		pid, err := strconv.Atoi(filepath.Base(dir))
		if err != nil || !ok(dir) {
			continue
		}
		if p, err := samehost.Find(pid); err == nil && !p.Gone() {
			list = append(list, p)
		}
	}
	return list
}

// tree returns the process of node i and all its descendants.
func (r *ledger) tree(i int) []samehost.Process {
	of := map[int]bool{r.nodes[i].PID: true}
	parent := func(dir string) int {
		text, _ := os.ReadFile(filepath.Join(dir, "stat"))
		_, after, _ := strings.Cut(string(text), ") ")
		fields := strings.Fields(after)
		if len(fields) < 2 {
			return 0
		}
		pid, _ := strconv.Atoi(fields[1])
		return pid
	}
	for {
		list := r.processes(func(dir string) bool {
			pid, _ := strconv.Atoi(filepath.Base(dir))
			return of[pid] || of[parent(dir)]
		})
		known := len(of)
		for _, p := range list {
			of[p.PID] = true
		}
		if len(of) == known {
			return list
		}
	}
}

// gone reports whether p has ended, even if a new process has reused its PID.
func gone(p samehost.Process) bool {
	now, err := samehost.Find(p.PID)
	return err != nil || now.Gone() || now.StartTime != p.StartTime
}

// output returns what the apps of all nodes have printed.
func (r *ledger) output() (text string) {
	for _, p := range r.nodes {
		text += p.Stdout()
	}
	return text
}

// says waits until the app prints a line with the given epoch and text.
func (r *ledger) says(epoch, more string) {
	r.T.Helper()
	wait.For(r.T, "epoch "+epoch+" says "+more, func() bool { return strings.Contains(r.output(), "epoch "+epoch+": "+more) })
}

// message is an entry of the ledger, or the mark with which an instance fences off older ones.
type message struct {
	N, Epoch uint64
	Node     string
}

// history reads the stream through node2, as a separate client. It checks that the entries have no
// gap, and that each has the epoch of the last mark.
func (r *ledger) history() (all []message) {
	r.T.Helper()
	url := "tls://" + r.clients["node2@lxw"]
	r.Must("cookie", "creds", "--app", "ledger", "--dir", "creds", "--server", url)
	js, err := jetstream.New(natstest.Connect(r.T, url, nats.UserCredentials(r.File("creds/creds")), nats.RootCAs(r.File("creds/ca")),
		nats.ClientCert(r.File("creds/cert"), r.File("creds/key"))))
	rig.Check(r.T, err)
	var stream jetstream.Stream
	retry := func(call func(context.Context) error) { // the store may be electing a leader
		wait.Seeing(r.T, "the ledger can be read", func() (string, bool) {
			ctx, cancel := context.WithTimeout(r.T.Context(), 2*time.Second)
			defer cancel()
			err := call(ctx)
			return fmt.Sprint(err), err == nil
		})
	}
	retry(func(ctx context.Context) (err error) {
		stream, err = js.Stream(ctx, "regent_default_app_ledger")
		return err
	})
	var epoch, n uint64
	for seq := range stream.CachedInfo().State.LastSeq {
		var raw *jetstream.RawStreamMsg
		retry(func(ctx context.Context) (err error) { raw, err = stream.GetMsg(ctx, seq+1); return err })
		var m message
		rig.Check(r.T, json.Unmarshal(raw.Data, &m))
		switch mark := strings.HasSuffix(raw.Subject, ".fence"); {
		case mark && m.Epoch >= epoch:
			epoch = m.Epoch
		case !mark && m.Epoch == epoch && m.N == n+1:
			n++
		default:
			promise.Broken(r.T, "%+v on %s follows entry %d and the mark of epoch %d", m, raw.Subject, n, epoch)
			r.T.FailNow()
		}
		all = append(all, m)
	}
	if n == 0 {
		r.T.Fatal("the ledger has no entry")
	}
	return all
}

// freeze stops every process of node 1, as a pause of its machine would. The argument is the minimum
// number of processes to expect.
func (r *ledger) freeze(least int) []samehost.Process {
	r.T.Helper()
	tree := r.tree(1)
	if len(tree) < least {
		r.T.Fatalf("node1 has the processes %v, at least %d are expected", tree, least)
	}
	for _, p := range tree {
		if err := syscall.Kill(p.PID, syscall.SIGSTOP); err != nil {
			r.T.Fatal(err)
		}
	}
	return tree
}

// escaping is a configuration that runs the writer under setsid. The writer then survives both its
// parent's death and signals to the process group. These tests have no wardens, so no cgroup kills the
// writer either. This imitates a writer on a machine that was paused during a failover.
// The file "servers" leads the writer past its own node, which stays paused.
const escaping = `apps:
  ledger: {command: [sh, -c, "REGENT_NATS_URL=$(cat servers) setsid ./fencing >writer-$REGENT_EPOCH 2>&1 & wait $!"]}
`

// TestPausedWriterIsRefusedAfterFailover pauses a writer together with its node until another instance
// has taken over. Then the writer continues. Nothing has killed it, so only the fence can stop it.
func TestPausedWriterIsRefusedAfterFailover(t *testing.T) {
	rig.Slow(t)
	r := newLedger(t, rig.ShortLease+escaping)
	r.Write("servers", r.clients["node1@lxw"]+","+r.clients["node2@lxw"])
	r.flags = []string{"--warden", "off"}
	for i := range 3 {
		r.start(i + 1)
	}
	log := func(epoch int) string {
		text, _ := os.ReadFile(r.File(fmt.Sprintf("writer-%d", epoch)))
		return string(text)
	}
	wait.For(t, "the first instance writes", func() bool { return strings.Contains(log(1), ": entry 5\n") })
	r.Ready(r.clients, "ledger")
	tree := r.freeze(3) // node, shell, writer
	var writer samehost.Process
	for _, p := range tree {
		if exe, _ := os.Readlink(fmt.Sprintf("/proc/%d/exe", p.PID)); exe == r.File("fencing") {
			writer = p
		}
	}
	if writer.PID == 0 {
		t.Fatalf("the writer is not among %v", tree)
	}
	epoch := 1
	wait.For(t, "another instance writes", func() bool {
		for epoch = 2; epoch < 10; epoch++ {
			if strings.Count(log(epoch), ": entry ") >= 5 {
				return true
			}
		}
		return false
	})
	if gone(writer) {
		t.Fatal("the writer has not survived: nothing is tested")
	}
	before := log(1)
	if err := syscall.Kill(writer.PID, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the old writer has ended", func() bool { return gone(writer) })
	if after := strings.TrimPrefix(log(1), before); !strings.Contains(after, "refused: a newer instance has raised the fence") {
		t.Errorf("the old writer ran on and said:\n%s", after)
	}
	written := strings.Count(log(epoch), ": entry ")
	wait.For(t, "the new one goes on", func() bool { return strings.Count(log(epoch), ": entry ") > written+3 })
	h := r.history()
	if last := h[len(h)-1]; last.Epoch != uint64(epoch) || h[0].Epoch != 1 {
		t.Errorf("the history goes from %+v to %+v", h[0], last)
	}
	t.Logf("%d messages, epochs 1 to %d; the old writer said: %s", len(h), epoch, strings.TrimSpace(strings.TrimPrefix(log(1), before)))
}

// TestPausedNodeIsKilledWithItsApp pauses a node whose app is an ordinary child process. The kernel
// kills the node and its app. After a restart, the node takes the ledger app back.
func TestPausedNodeIsKilledWithItsApp(t *testing.T) {
	rig.Slow(t)
	r := newLedger(t, rig.ShortLease)
	for i := range 3 {
		r.start(i + 1)
	}
	r.says("1", "entry 5\n")
	r.Ready(r.clients, "ledger")
	tree := r.freeze(3) // node, warden, app
	r.says("2", "entry ")
	wait.For(t, "everything of the paused node is gone", func() bool {
		for _, p := range tree {
			if !gone(p) {
				return false
			}
		}
		return true
	})
	r.nodes[1].Wait()
	r.start(1)
	r.says("3", "entry ")
	for i := range 3 {
		r.nodes[i+1].Signal(syscall.SIGTERM)
		if i == 0 {
			h := r.history()
			if h[len(h)-1].Epoch < 3 {
				t.Errorf("the history ends with %+v", h[len(h)-1])
			}
		}
	}
	for i := range 3 {
		r.nodes[i+1].Exits(0)
		if left, err := os.ReadDir(r.File(fmt.Sprintf("data/%d/starts", i+1))); err != nil || len(left) > 0 {
			t.Errorf("credentials are left: %v, %v", left, err)
		}
	}
}

// The ledger has no gap when a command moves the app.
func TestTakeoverLeavesNoGapInTheLedger(t *testing.T) {
	r := newLedger(t, rig.LongLease)
	for i := range 3 {
		r.start(i + 1)
	}
	r.says("1", "entry 5\n")
	r.Ready(r.clients, "ledger")
	r.Must("takeover", "ledger", "--to", "node2@lxw", "--server", "tls://"+r.clients["node2@lxw"])
	r.says("2", "entry ")
	h := r.history()
	if last := h[len(h)-1]; last.Epoch != 2 || last.Node != "node2@lxw" {
		t.Errorf("the history ends with %+v", last)
	}
	if strings.Contains(r.output(), "epoch 3: ") {
		t.Errorf("the takeover took more than one start")
	}
}
