//go:build linux

package upgrade

import (
	"testing"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
)

// A drain is the first step of an upgrade. So the commands and the nodes of both versions must take it, for a node of either one.
func TestDrainBesideTheOldestMate(t *testing.T) {
	t.Parallel()
	const spare, older, newer = "node1@lxw", "node2@lxw", "node3@lxw"
	old, url := rig.Release(t, oldestMate.Commit), rig.StartServer(t, rig.JetStream).URL("")
	s := newSite(t, old, 0, 3)
	s.flags = []string{"--server", url}
	s.boot()
	s.awaitRun(newer, 0)
	epoch := s.epoch()
	s.upgrade()
	for _, n := range []string{newer, spare} {
		s.halt(n)
		s.boot(n)
	}
	epoch = s.awaitRun(newer, epoch)

	commandOf := func(program string) func(verb, target string) {
		return func(verb, target string) {
			s.Program = program
			s.do(verb, target)
		}
	}
	client := service.Client{Conn: natstest.Connect(t, url), Cluster: "default"}
	requestTo := func(taker node.Name) func(verb, target string) {
		return func(verb, target string) {
			rig.Check(t, client.Call(t.Context(), taker, service.Request{Verb: verb, Node: node.Name(target)}, nil))
		}
	}
	s.nodes[spare].Says("node_up")
	for way, order := range map[string]func(verb, target string){
		"the old command": commandOf(old), "the new command": commandOf(rig.Regent(t)),
		"the old node": requestTo(older), "the new node": requestTo(newer),
	} {
		t.Log(way)
		order(service.VerbDrain, newer)
		epoch = s.awaitRun(older, epoch)
		order(service.VerbDrain, older)
		epoch = s.awaitRun(spare, epoch)
		order(service.VerbUndrain, older)
		epoch = s.awaitRun(older, epoch)
		order(service.VerbUndrain, newer)
		epoch = s.awaitRun(newer, epoch)
	}
}

func TestDrainOutlastsAnUpgrade(t *testing.T) {
	forEachReleaseSince(t, "0.1.0", func(t *testing.T, r rig.Released) {
		const standby, drained = "node1@lxw", "node2@lxw"
		s := newSite(t, rig.Release(t, r.Commit), 1, 1)
		s.boot()
		epoch := s.awaitRun(drained, 0)
		s.do("drain", drained)
		s.awaitRun(standby, epoch)
		s.halt()

		epoch = s.epoch()
		s.upgrade()
		s.boot()
		s.continues(standby, epoch)
		ask := func() (status.Document, error) { return s.Status() }
		rig.AwaitStatus(t, drained+" is up, and drained", ask, func(d status.Document) bool {
			n := d.FindNode(drained)
			return n.State == status.NodeUp && n.Drained
		})
		s.do("undrain", drained)
		s.continues(drained, epoch)
	})
}
