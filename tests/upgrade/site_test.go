//go:build linux

package upgrade

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// first is the release that can't run beside a later one.
var first = rig.Releases[0]

// oldestMate differs most from the present nodes, of those that can run beside them.
var oldestMate = rig.Mates[0]

// forEachRelease runs a test for each released version.
func forEachRelease(t *testing.T, test func(*testing.T, rig.Released)) {
	forEachReleaseSince(t, first.Name, test)
}

// forEachReleaseSince is for data that the named release has added.
func forEachReleaseSince(t *testing.T, name string, test func(*testing.T, rig.Released)) {
	t.Parallel()
	i := slices.IndexFunc(rig.Releases, func(r rig.Released) bool { return r.Name == name })
	for _, r := range rig.Releases[i:] {
		t.Run(r.Name, func(t *testing.T) {
			t.Parallel()
			test(t, r)
		})
	}
}

// site is a host with all nodes of a cluster. They run the app "web", which logs when, where and with which epoch it runs.
type site struct {
	*rig.Host
	names []string
	flags []string // for nodes and for commands
	nodes map[string]*rig.Process
}

// newSite configures node1, node2 and so on. The list of web has the last node first. It starts nothing.
func newSite(t *testing.T, program string, voters, clients int) *site {
	t.Helper()
	s := &site{Host: rig.NewHost(t), nodes: map[string]*rig.Process{}}
	s.Program = program
	for i := range voters + clients {
		s.names = append(s.names, fmt.Sprintf("node%d@lxw", i+1))
	}
	list := slices.Clone(s.names)
	slices.Reverse(list)
	config := fmt.Sprintf("distributed:\n  - {app: web, timeout: 0s, nodes: [%s]}\napps:\n  web: {command: [%q, %q]}\n",
		strings.Join(list, ", "), rig.Build(t, "./tests/upgrade/pulse"), s.File("web"))
	if voters > 0 {
		config += "servers: [" + strings.Join(s.names[:voters], ", ") + "]\n"
	}
	s.Configure("cluster.yaml", config, s.names...)
	s.Write("web", "")
	return s
}

// upgrade makes the present program the one for new nodes and for commands.
func (s *site) upgrade() { s.Program = rig.Regent(s.T) }

// boot starts some nodes; without names, all.
func (s *site) boot(names ...string) {
	s.T.Helper()
	if names == nil {
		names = s.names
	}
	for _, n := range names {
		s.nodes[n] = s.Begin(append([]string{"node", "--sname", n, "--config", "cluster.yaml", "--data", s.File(n), "--start", "web"}, s.flags...)...)
	}
}

// halt stops some nodes; without names, all. The last node is the first to stop.
func (s *site) halt(names ...string) {
	s.T.Helper()
	if names == nil {
		names = slices.Sorted(maps.Keys(s.nodes))
	}
	for _, n := range slices.Backward(names) {
		if code := s.nodes[n].Terminate(); code != 0 {
			s.T.Fatalf("%s has ended with %d when it was told to stop", n, code)
		}
		delete(s.nodes, n)
	}
}

// do runs a command that must succeed, and returns its output. It repeats the command only while the cluster does not answer.
func (s *site) do(args ...string) string {
	s.T.Helper()
	var r rig.Result
	wait.Within(wait.Patience, func() bool {
		r = s.Run(append(args, s.flags...)...)
		return r.Code == 0 || !rig.IsUnavailable(r.ErrOut)
	})
	if r.Code != 0 {
		s.T.Fatalf("regent %s: exit code %d\n%s%s", strings.Join(args, " "), r.Code, r.Out, r.ErrOut)
	}
	return r.Out
}

// awaitCopies waits until all nodes are up, and each voter has a complete copy of all streams.
func (s *site) awaitCopies() {
	s.T.Helper()
	wait.Seeing(s.T, "all copies are complete", func() (string, bool) {
		out := s.Run("doctor").Out
		return out, strings.Contains(out, "ok       nodes:") && strings.Contains(out, "ok       copies:")
	})
}

// run is one instance of an app.
type run struct {
	node  string
	epoch policy.Epoch
}

// runsIn returns the instances in the log of the program pulse. It fails the test if two have overlapped, or if an epoch has fallen.
func runsIn(t *testing.T, log string) (all []run) {
	t.Helper()
	for line := range strings.Lines(log) {
		words := strings.Fields(line)
		if !strings.HasSuffix(line, "\n") {
			break
		}
		epoch, err := strconv.ParseUint(words[2], 10, 64)
		rig.Check(t, err)
		switch r := (run{words[1], policy.Epoch(epoch)}); {
		case len(all) == 0 || r.epoch > all[len(all)-1].epoch:
			all = append(all, r)
		case r != all[len(all)-1]:
			promise.Broken(t, "%v has run after %v", r, all)
			t.FailNow()
		}
	}
	return all
}

func (s *site) runs() []run { return runsIn(s.T, s.Read("web")) }

// epoch returns the highest epoch with which web has run.
func (s *site) epoch() policy.Epoch {
	s.T.Helper()
	all := append([]run{{}}, s.runs()...)
	return all[len(all)-1].epoch
}

// awaitRun waits until web runs on a node with an epoch above the given one, and returns that epoch.
func (s *site) awaitRun(node string, above policy.Epoch) (epoch policy.Epoch) {
	s.T.Helper()
	wait.Seeing(s.T, fmt.Sprintf("web runs on %s with an epoch above %d", node, above), func() (string, bool) {
		all := append([]run{{}}, s.runs()...)
		epoch = all[len(all)-1].epoch
		return fmt.Sprint(all), all[len(all)-1].node == node && epoch > above
	})
	return epoch
}

// continues waits until web runs on a node again, and checks that its epoch has made no jump. Each claim
// takes one epoch, and a slow machine may need some claims. A new bucket would add 100,000.
func (s *site) continues(node string, before policy.Epoch) {
	s.T.Helper()
	if epoch := s.awaitRun(node, before); epoch > before+20 {
		s.T.Errorf("the epoch has jumped from %d to %d", before, epoch)
	}
}

// history returns what identifies each event, once web's start is among them.
func (s *site) history() (events []string) {
	s.T.Helper()
	epoch := s.epoch()
	wait.For(s.T, "the history has the start of web", func() (found bool) {
		events = nil
		for line := range strings.Lines(s.do("events", "--json")) {
			var e audit.Event
			rig.Check(s.T, json.Unmarshal([]byte(line), &e))
			events = append(events, fmt.Sprintf("%6d ", e.Seq)+fmt.Sprintln(e.Time, e.Type, e.App, e.Node, e.Epoch, e.Detail))
			found = found || e.Type == audit.AppStarting && e.Epoch >= epoch
		}
		return found
	})
	slices.Sort(events) // by their numbers: in the order of time, an event that is stored late would land among the others
	return events
}

// keeps checks that the history begins with the given events, and that "regent verify" finds nothing.
func (s *site) keeps(before []string) {
	s.T.Helper()
	if now := s.history(); len(now) < len(before) || !slices.Equal(now[:len(before)], before) {
		promise.Broken(s.T, "the history has lost events. It was\n%s\nand is\n%s", before, now)
	} else if len(now) == len(before) {
		s.T.Errorf("the history has no new event:\n%s", now)
	}
	s.do("verify")
}

// records returns the values of the bucket by key, from a backup.
func (s *site) records() map[string]string {
	s.T.Helper()
	var backup struct {
		Keys []struct {
			Key   string
			Value json.RawMessage
		}
	}
	rig.Check(s.T, json.Unmarshal([]byte(s.do("backup", "-")), &backup))
	values := map[string]string{}
	for _, k := range backup.Keys {
		text, err := json.Marshal(k.Value)
		rig.Check(s.T, err)
		values[k.Key] = string(text)
	}
	return values
}

// jetStream logs in with what "regent cookie creds" makes with these flags.
func (s *site) jetStream(flags ...string) jetstream.JetStream {
	s.T.Helper()
	dir := s.T.TempDir() + "/login/"
	s.do(append([]string{"cookie", "creds", "--dir", dir}, flags...)...)
	nc := natstest.Connect(s.T, strings.TrimSpace(s.Read(dir+"url")), nats.UserCredentials(dir+"creds"), nats.RootCAs(dir+"ca"), nats.ClientCert(dir+"cert", dir+"key"))
	js, err := jetstream.New(nc)
	rig.Check(s.T, err)
	return js
}

// retry repeats requests to JetStream until they succeed.
func retry(t *testing.T, what string, try func(context.Context) error) {
	t.Helper()
	var err error
	if wait.Within(wait.Patience, func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		err = try(ctx)
		return err == nil
	}) {
		return
	}
	missing := []error{jetstream.ErrStreamNotFound, jetstream.ErrMsgNotFound, jetstream.ErrBucketNotFound, jetstream.ErrKeyNotFound}
	if slices.ContainsFunc(missing, func(e error) bool { return errors.Is(err, e) }) {
		promise.Broken(t, "stored data is lost: %v", err)
	}
	t.Fatalf("not within %v: %s: %v", wait.Patience, what, err)
}
