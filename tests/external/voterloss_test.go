//go:build linux

package external

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	policyvoters "github.com/regent/regent/policy/voters"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// This file has the losses that hit a cluster during or after a change of its voters.

// changeTo returns the roster with which a change begins. The nodes need not run, so the change can get stuck.
func (v *voters) changeTo(names string) []byte {
	v.T.Helper()
	var r policyvoters.Roster
	wait.For(v.T, "node1 has stored the voters", func() bool {
		data, _ := os.ReadFile(filepath.Join(v.data("node1"), "voters.json"))
		return json.Unmarshal(data, &r) == nil
	})
	for name := range strings.FieldsSeq(names) {
		if v.addresses[name][0] == 0 {
			v.place(name)
		}
		n, ports := node.Name(name+"@lxw"), v.addresses[name]
		r = r.WithSeat(policyvoters.Seat{Node: n, Client: fmt.Sprint("127.0.0.1:", ports[0]), Cluster: fmt.Sprint("127.0.0.1:", ports[1])})
		r.Want = append(r.Want, n)
	}
	r.Replicas, r.Serial = max(r.Replicas, len(r.Want)), r.Serial+1
	data, _ := json.Marshal(r)
	return data
}

func (v *voters) beginChange(names string) {
	v.T.Helper()
	js, roster := streams(v.T, v.holder(rig.HostCookie, "node1")), v.changeTo(names)
	wait.For(v.T, "the change is stored", func() bool {
		_, err := js.Publish(v.T.Context(), "$KV.regent_default.voters", roster)
		return err == nil
	})
}

// oneVoter boots three nodes, of which node1 is the only voter.
func oneVoter(t *testing.T, flags ...string) *voters {
	t.Helper()
	v := newVoters(t, three...)
	v.configure("node1")
	v.boot(three, flags...)
	v.healthy("node1", 1, three...)
	return v
}

// votersToLose boots three voters with a short lease, because a recovery waits for two leases.
func votersToLose(t *testing.T, flags ...string) *voters {
	t.Helper()
	v := newVoters(t, three...)
	v.config = strings.Replace(v.config, "lease: 20s", "lease: 6s", 1)
	v.configure(three...)
	v.boot(three, flags...)
	v.healthy("node1", 3, three...)
	v.awaitVoters("node1 node2 node3")
	return v
}

// recoverSays waits until "regent recover" lists these risks. It doesn't confirm.
func (v *voters) recoverSays(texts ...string) {
	v.T.Helper()
	wait.For(v.T, fmt.Sprint("recover says: ", texts), func() bool {
		out, _, _ := v.runWith("no\n", "recover")
		return saysAll(out, texts)
	})
}

func saysAll(out string, texts []string) bool {
	return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(out, text) })
}

// recoverIf runs "regent recover", and confirms only a plan with these texts. It reports whether the cluster has recovered.
func (v *voters) recoverIf(texts ...string) bool {
	v.T.Helper()
	cmd := v.Command(v.Program, "recover", "--cluster", v.cluster)
	in, errIn := cmd.StdinPipe()
	out, errOut := cmd.StdoutPipe()
	cmd.Stderr = cmd.Stdout
	if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
		v.T.Fatal(err)
	}
	said, lines, confirmed := "", bufio.NewReader(out), false
	for err := error(nil); err == nil; {
		var part string
		part, err = lines.ReadString(':') // the question ends without a line break
		if said += part; strings.HasSuffix(part, "and to recover:") {
			if confirmed = saysAll(said, texts); confirmed {
				fmt.Fprintln(in, "yes")
			}
			in.Close()
		}
	}
	err := cmd.Wait()
	if confirmed && err != nil && !strings.Contains(said, "Run the command again") {
		v.T.Fatalf("regent recover: %v\n%s", err, said)
	}
	return err == nil
}

// The file still names node1 as the only voter. So node1 founds a new cluster if it has lost its disk and reaches nobody.
func TestVoterThatFoundsASecondClusterGivesWay(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := oneVoter(t)
	v.must("voters", "node1@lxw", "node2@lxw", "node3@lxw")
	for _, name := range three {
		v.nodes[name].Kill()
	}
	v.Remove(v.data("node1"))
	signal := func(name string, s syscall.Signal) {
		v.nodes[name].Signal(s)
	}
	refused := func(name, text string) {
		t.Helper()
		wait.For(t, name+" ends and says: "+text, func() bool { return v.nodes[name].Ended() && strings.Contains(v.nodes[name].Stderr(), text) })
	}
	v.boot([]string{"node1"})
	wait.For(t, "node1 has founded a cluster", func() bool {
		_, err := os.Stat(filepath.Join(v.data("node1"), "voters.json"))
		return err == nil
	})
	v.boot([]string{"node2"})
	refused("node2", "to keep the old data, stop that voter")

	signal("node1", syscall.SIGSTOP)
	v.boot([]string{"node2", "node3"})
	v.healthy("node2", 3, "node2", "node3")
	signal("node1", syscall.SIGCONT)
	refused("node1", "a running cluster has the voters node1@lxw, node2@lxw, node3@lxw")

	v.Remove(v.data("node1"))
	v.boot([]string{"node1"})
	v.awaitVoters("node1 node2 node3")
}

func TestSpareReplacesASpareThatNeverJoins(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	four := append(slices.Clone(three), "node4")
	v := newVoters(t, four...)
	v.config += "replace_voter_after: 3s\n"
	v.configure(three...)
	v.boot(four)
	v.healthy("node1", 3, four...)
	v.awaitVoters("node1 node2 node3")
	v.beginChange("node1 node2 node9")
	v.nodes["node3"].Kill()
	v.awaitVoters("node1 node2 node4")
}

// The new voters have joined, but have no copies yet. So most servers are up, while the records have no majority.
func TestRecoverDuringAChange(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	five := append(slices.Clone(three), "node4", "node5")
	v := newVoters(t, five...)
	v.config = strings.Replace(v.config, "lease: 20s", "lease: 6s", 1) // the recovery waits for two leases
	v.configure(three...)
	v.boot(five, "--start", app)
	v.healthy("node1", 3, five...)
	v.restarted(v.tls("node1"), 0)
	v.awaitVoters("node1 node2 node3")
	before := v.epoch(v.tls("node1"))
	v.beginChange("node4 node5 node9")
	wait.For(t, "two new voters have joined", func() bool {
		report, _ := v.report()
		return report.Step == "waiting for node9@lxw to join"
	})
	v.nodes["node1"].Kill()
	v.nodes["node2"].Kill()
	// While JetStream has no leader, a recovery would give up the new voters too. That may begin after the right plan
	// was shown, because JetStream names its dead leader for a while. So one command shows the plan and confirms it.
	wait.For(t, "the cluster recovers with the new voters", func() bool {
		return v.recoverIf("continue with node3@lxw, node4@lxw, node5@lxw", "switched off: node1@lxw, node2@lxw")
	})
	v.restarted(v.tls("node3"), before+uint64(policy.EpochGap))
	v.awaitVoters("node3 node4 node5")
}

// The only voter dies before the new ones have joined. It would give its store up if they could recover.
func TestRecoverRefusesVotersWithoutRecords(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := oneVoter(t)
	roster := v.changeTo("node1 node2 node3")
	for _, name := range three {
		v.nodes[name].Kill()
	}
	for _, name := range three {
		v.Write("state/regent/"+name+"@lxw/voters.json", string(roster))
	}
	v.boot(three[1:])
	wait.For(t, "recover refuses", func() bool {
		out, errOut, _ := v.runWith("no\n", "recover", "--server", v.tls("node2"))
		if strings.Contains(out, "will continue") {
			t.Fatalf("recover offers to continue without any records:\n%s", out)
		}
		return strings.Contains(errOut, "has a replica of the records")
	})
	v.boot(three[:1])
	v.awaitVoters("node1 node2 node3")
}

// The survivor has not restarted since it became a voter, so it reaches its own server through the client port.
func TestRecoverOnANewVoter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := oneVoter(t)
	v.must("voters", "node1@lxw", "node2@lxw", "node3@lxw")
	v.nodes["node1"].Kill()
	v.nodes["node2"].Kill()
	v.recoverSays("switched off: node1@lxw, node2@lxw")
	begin := time.Now()
	v.must("recover", "--yes", "--timeout", "60s")
	if took := time.Since(begin); took < 20*time.Second {
		t.Errorf("the recovery has ended after %v, within the lease of 20 s", took)
	}
}

// The survivor was down at the app's first start, so its copy has no record of the app.
func TestRecoverOnARestartedVoterThatMissedAStart(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := votersToLose(t)
	v.nodes["node3"].Kill()
	v.must("start", app, "--server", v.tls("node1"))
	v.restarted(v.tls("node1"), 0)
	v.nodes["node1"].Kill()
	v.nodes["node2"].Kill()
	v.boot([]string{"node3"}, "--start", app)
	v.recoverSays("switched off: node1@lxw, node2@lxw", "can't list all streams")
	v.must("recover", "--yes")
	v.restarted(v.tls("node3"), uint64(policy.EpochGap))
	warns := func(name string) bool {
		out, _, _ := v.run("status", "--check")
		return strings.Contains(out, name+"@lxw is down, and a recovery has given it up. Empty its data directory")
	}
	wait.For(t, "the status warns of the old data", func() bool { return warns("node1") && warns("node2") })
	v.boot([]string{"node1"})
	v.waitStatus("node1 has set its data aside", func(d status.Document) bool { return slices.Equal(d.Quorum.GivenUp, []node.Name{"node2@lxw"}) })
}

// Two of three voters are up, but the vote of an empty voter does not count.
func TestRecoverBesideAnEmptyVoter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := votersToLose(t, "--start", app)
	v.restarted(v.tls("node1"), 0)
	v.nodes["node1"].Kill()
	v.nodes["node2"].Kill()
	v.Remove(v.data("node2"))
	v.boot([]string{"node2"}, "--start", app)
	v.recoverSays("switched off: node1@lxw.", "node2@lxw has no replica of the records")
	if out := v.must("voters"); !strings.Contains(out, "empty") || !strings.Contains(out, "Start node1@lxw.") || !strings.Contains(out, "regent recover") {
		t.Errorf("voters:\n%s", out)
	}
	v.must("recover", "--yes", "--server", v.tls("node2"))
	v.restarted(v.tls("node3"), uint64(policy.EpochGap))
	v.healthy("node3", 1, "node2", "node3")
}

// The voter with data refuses the routes of the empty ones. So no heartbeat shows that one of them has booted.
func TestStatusKnowsAnEmptyVoterAsSoonAsItRuns(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := votersToLose(t)
	says := func(asked, text string) func() bool {
		return func() bool {
			out, _, _ := v.run("status", "--server", v.tls(asked))
			return strings.Contains(out, text)
		}
	}
	for _, name := range three[:2] {
		v.nodes[name].Kill()
	}
	for _, name := range three[:2] {
		v.Remove(v.data(name))
	}
	v.boot(three[:1])
	wait.For(t, "node3 misses node2", says("node3", "node1@lxw runs without its data. node2@lxw is down"))
	v.boot(three[1:2])
	const both = "node1@lxw and node2@lxw run without their data"
	wait.For(t, "node2 runs", says("node2", both))
	wait.For(t, "node3 knows that too", func() bool {
		begin := time.Now()
		out, _, _ := v.run("status", "--server", v.tls("node3"))
		if !strings.Contains(out, both) && time.Since(begin) < askMax {
			t.Fatalf("node3 has not asked node2, and says:\n%s", out)
		}
		return strings.Contains(out, both)
	})
}

// A voter without routes waits so long for another voter's answer, and then calls it down. A busy machine can be slower.
const askMax = 500 * time.Millisecond

// The only copy of the records lacks a takeover. The empty voters could also outvote the only copy of a stream.
func TestMajorityReturnsWithEmptyDisks(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := votersToLose(t, "--start", app)
	v.restarted(v.tls("node1"), 0)
	var writers []*writer
	for i := range 6 {
		writers = append(writers, v.writeAsApp("node3", fmt.Sprint("s", i), 3))
	}
	for _, w := range writers {
		w.longestPause(t)
		w.stop()
	}
	wait.For(t, "node3 has all messages", func() bool {
		blocks, _ := filepath.Glob(filepath.Join(v.data("node3"), "nats/jetstream/*/streams/s?/msgs/1.blk"))
		return len(blocks) == len(writers) && !slices.ContainsFunc(blocks, func(block string) bool {
			info, err := os.Stat(block) // the file exists before the first message is written
			return err != nil || info.Size() == 0
		})
	})
	v.nodes["node3"].Kill()
	v.must("takeover", app, "--to", "node2@lxw", "--server", v.tls("node1"))
	wait.For(t, "the app on node2 has written its line", func() bool {
		return slices.ContainsFunc(v.starts(), func(i instance) bool { return i.node == "node2@lxw" })
	})
	for _, name := range three[:2] {
		v.nodes[name].Kill()
	}
	for _, name := range three[:2] {
		v.Remove(v.data(name))
	}
	before := len(v.starts())
	v.boot(three, "--start", app)
	for _, name := range three {
		wait.For(t, name+" names the lost disks", func() bool {
			out, _, _ := v.run("status", "--server", v.tls(name))
			return strings.Contains(out, "node1@lxw and node2@lxw run without their data. node3@lxw runs") && !regexp.MustCompile(`(?m)^node\d@lxw +down`).MatchString(out)
		})
		for _, command := range [][]string{{"status"}, {"why", app}, {"doctor"}} {
			var out, errOut string
			wait.For(t, "no voter answers too late for "+command[0], func() bool {
				begin := time.Now()
				out, errOut, _ = v.run(append(command, "--server", v.tls(name))...)
				late := time.Since(begin) >= askMax && regexp.MustCompile(`data\. node\d@lxw is down`).MatchString(out+errOut)
				if late {
					t.Logf("%v on %s says after %v:\n%s%s", command, name, time.Since(begin), out, errOut)
				}
				return !late
			})
			if untrue := regexp.MustCompile(`stopped|is down|: +down|versions|does not answer`).FindString(out + errOut); untrue != "" {
				t.Errorf("%v on %s says %q:\n%s%s", command, name, untrue, out, errOut)
			}
		}
	}
	if len(v.starts()) > before {
		t.Errorf("the app has started from old records: %v", v.starts())
	}
	v.recoverSays("never start with their old data again: node1@lxw, node2@lxw")
	v.must("recover", "--yes", "--server", v.tls("node2"))
	wait.For(t, "the app starts again", func() bool { return len(v.starts()) > before })
	if epoch := v.starts()[before].epoch; epoch <= uint64(policy.EpochGap) {
		t.Errorf("the app starts with the epoch %d", epoch)
	}
	v.healthy("node3", 1, three...)
	v.must("voters", "node1@lxw", "node2@lxw", "node3@lxw")
	js := streams(t, v.asApp("node3"))
	for _, w := range writers {
		wait.For(t, w.stream+" has messages", func() bool {
			s, err := js.Stream(t.Context(), w.stream)
			return err == nil && s.CachedInfo().State.Msgs > 0
		})
	}
}

// The new node reaches only the client ports.
func TestNodeBehindAFirewallGetsNoSeat(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, three...)
	v.configure("node1")
	v.boot(three[:1])
	v.healthy("node1", 1, "node1")
	v.addresses["node1"] = [2]int{v.addresses["node1"][0], port.Free(t, 1)[0]}
	v.configure("node1")
	v.boot(three[1:])
	v.healthy("node1", 1, three...)
	v.refuses(1, "can't reach the cluster port of node1@lxw", "voters", "node1@lxw", "node2@lxw", "node3@lxw")
}

func TestSpareBehindAFirewallIsNotPromised(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	four := append(slices.Clone(three), "node4")
	v := newVoters(t, four...)
	v.configure(three...)
	v.boot(three)
	v.healthy("node1", 3, three...)
	for _, name := range three {
		v.addresses[name] = [2]int{v.addresses[name][0], port.Free(t, 1)[0]}
	}
	v.configure(three...)
	v.boot(four[3:])
	v.healthy("node1", 3, four...)
	v.awaitVoters("node1 node2 node3")
	v.nodes["node3"].Kill()
	wait.For(t, "voters says why node3 stays", func() bool {
		out, _, _ := v.run("voters", "--server", v.tls("node1"))
		return strings.Contains(out, "node3@lxw is not replaced automatically: node4@lxw can't become a voter")
	})
}

// JetStream keeps the leader's copy when it drops copies.
func TestLastCopyIsOnTheWantedVoter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	four := append(slices.Clone(three), "node4")
	v := newVoters(t, four...)
	v.configure(three...)
	v.boot(four)
	v.healthy("node1", 3, four...)
	v.awaitVoters("node1 node2 node3")
	js := streams(t, v.holder(rig.HostCookie, "node1"))
	v.beginChange("node4")
	for _, name := range []string{"KV_regent_default", "regent_default_events"} {
		wait.For(t, name+" has one copy", func() bool {
			ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
			defer cancel()
			s, err := js.Stream(ctx, name)
			if err != nil {
				return false
			}
			c := s.CachedInfo().Cluster
			if c.Leader != "" && len(c.Replicas) == 0 && c.Leader != "node4@lxw" {
				t.Fatalf("%s has the only copy of %s", c.Leader, name)
			}
			return c.Leader != "" && len(c.Replicas) == 0
		})
	}
	v.awaitVoters("node4")
}

// JetStream has two members and no majority, while the records still have their only copy.
func TestChangeIsUndoneAfterTheFirstNewVoterHasDied(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := oneVoter(t, "--start", app)
	v.restarted(v.tls("node1"), 0)
	first := v.starts()
	v.beginChange("node1 node2 node9")
	wait.For(t, "node2 has joined", func() bool {
		report, _ := v.report()
		return report.Step == "waiting for node9@lxw to join"
	})
	v.nodes["node2"].Kill()
	v.awaitVoters("node1")
	v.waitEvents("node2@lxw went down during the change", "--server", v.tls("node1"))
	v.boot([]string{"node2"})
	v.healthy("node1", 1, three...)
	v.must("voters", "node1@lxw", "node2@lxw", "node3@lxw")
	if now := v.starts(); !slices.Equal(now, first) || !now[0].alive() {
		t.Errorf("the app has restarted: %v", now)
	}
}

// The roster's ID tells other voters that this voter has its data. They then admit a second empty voter.
func TestNewDiskCountsOnlyWithAllItsCopies(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := votersToLose(t, "--start", app)
	v.restarted(v.tls("node1"), 0)
	const count, size = 8, 2 << 20
	js := streams(t, v.asApp("node3"))
	for i := range count {
		w := v.writeAsApp("node3", fmt.Sprint("s", i), 3)
		w.stop()
		for range 8 {
			wait.For(t, "a write", func() bool {
				_, err := js.Publish(t.Context(), w.stream+".large", make([]byte, size/8))
				return err == nil
			})
		}
	}
	disk := func() string {
		var r policyvoters.Roster
		text, _ := os.ReadFile(filepath.Join(v.data("node3"), "voters.json"))
		_ = json.Unmarshal(text, &r)
		return r.Disks["node1@lxw"]
	}
	v.awaitVoters("node1 node2 node3")
	old := disk()
	v.nodes["node1"].Kill()
	v.Remove(v.data("node1"))
	v.boot(three[:1], "--start", app)
	wait.For(t, "the roster has the new disk", func() bool { return disk() != old })
	v.nodes["node1"].Kill()
	blocks, _ := filepath.Glob(filepath.Join(v.data("node1"), "nats/jetstream/*/streams/s?/msgs/*.blk"))
	var copied int64
	for _, block := range blocks {
		if info, err := os.Stat(block); err == nil {
			copied += info.Size()
		}
	}
	if copied < count*size {
		t.Errorf("node1 counts as having its data, with %d of %d bytes", copied, count*size)
	}
}

// Beside a dead voter, JetStream needs the vote of the new one. That voter must not read its own earlier removal.
func TestFormerVoterReplacesADeadOne(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	all := append(slices.Clone(three), "node4")
	v := newVoters(t, all...)
	v.configure(three...)
	v.boot(all, "--start", app)
	v.healthy("node1", 3, all...)
	v.awaitVoters("node1 node2 node3")
	v.nodes["node2"].Kill()
	v.must(append([]string{"voters"}, atLxw("node1 node3 node4")...)...)
	v.Remove(v.data("node2"))
	v.boot([]string{"node2"}, "--start", app)
	v.healthy("node1", 3, all...)
	v.nodes["node3"].Kill()
	v.must(append([]string{"voters", "--timeout", "30s"}, atLxw("node1 node2 node4")...)...)
	if log := v.nodes["node2"].Stderr(); strings.Contains(log, "DISABLED") {
		t.Errorf("node2 has turned JetStream off again:\n%s", log)
	}
}

// Two voters have the copies of a stream. One is down, and the other returns with an empty disk.
func TestChangeRefusesToDropTheLastCopyBesideANewDisk(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	five := append(slices.Clone(three), "node4", "node5")
	v := newVoters(t, five...)
	v.configure(five...)
	v.boot(five, "--start", app)
	v.healthy("node1", 5, five...)
	v.restarted(v.tls("node1"), 0)
	var info *jetstream.StreamInfo
	js := streams(t, v.reconnecting(v.asApp("node1")))
	wait.For(t, "the app has a stream", func() bool {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "pair", Replicas: 2})
		if err == nil {
			info = s.CachedInfo()
		}
		return err == nil && info.Cluster.Leader != "" && len(info.Cluster.Replicas) == 1
	})
	v.awaitVoters(strings.Join(five, " "))
	dead, wiped := strings.TrimSuffix(info.Cluster.Leader, "@lxw"), strings.TrimSuffix(info.Cluster.Replicas[0].Name, "@lxw")
	v.nodes[dead].Kill()
	v.nodes[wiped].Kill()
	if err := os.RemoveAll(v.data(wiped)); err != nil {
		t.Fatal(err)
	}
	v.boot([]string{wiped})
	wait.For(t, "the new disk has the records", func() bool {
		report, _ := v.report()
		return report.Quorum && slices.ContainsFunc(report.Voters, func(o policyvoters.Voter) bool { return o.Node.Base() == wiped && o.Up && !o.Empty })
	})
	rest := slices.DeleteFunc(five, func(n string) bool { return n == dead || n == wiped })
	v.refuses(1, "only replica of: stream pair", append([]string{"voters"}, atLxw(strings.Join(rest, " "))...)...)
}

// node1 knows only voters that are gone. Without news from node4, an operator could recover a second cluster there.
func TestVoterThatWasDismissedWhileDownFindsTheCluster(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	v := newVoters(t, "node1", "node2", "node3", "node4")
	v.config = strings.ReplaceAll(v.config, ", node4@lxw", "")
	v.configure(three...)
	v.boot([]string{"node1", "node2", "node3", "node4"})
	v.healthy("node1", 3, "node1", "node2", "node3", "node4")
	v.awaitVoters("node1 node2 node3")
	v.nodes["node1"].Kill()
	v.must("voters", "node4@lxw", "--timeout", "60s")
	v.nodes["node2"].Kill()
	v.nodes["node3"].Kill()
	delete(v.addresses, "node4")
	v.configure(three...)
	v.boot([]string{"node1"})
	wait.For(t, "node1 has learned the new voter", func() bool {
		roster, _ := os.ReadFile(filepath.Join(v.data("node1"), "voters.json"))
		return strings.Contains(string(roster), "node4")
	})
}
