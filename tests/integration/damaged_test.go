//go:build linux

package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/wait"
)

// TestVoterReplacesDamagedRecords: node3 crashes, and its disk damages some
// records. node3 reports what it has lost. It keeps its copy while another
// voter is down. When all voters are up, it fetches a new copy. Then each voter
// becomes the store's leader in turn and must have the same records. The app
// runs all the time.
func TestVoterReplacesDamagedRecords(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...) // node1 has no quorum during a stop, a boot and two elections
	nodes := map[string]*rig.Process{}
	boot := func(n string) {
		nodes[n] = m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
	}
	for _, n := range three {
		boot(n)
	}
	unmoved := runsWhere("node1@lxw", "normal")
	m.Until("the app runs", clients["node1@lxw"], unmoved)
	c := m.client(clients["node1@lxw"])
	c.complete(three...)
	wait.For(t, "node3's raft logs can't replace the records", func() bool {
		nodes["node3@lxw"].Terminate() // a clean stop usually empties the logs, but not always
		blocks, _ := filepath.Glob(m.File("data-node3@lxw/nats/jetstream/*/_js_/S-*/msgs/*.blk"))
		logged := slices.ContainsFunc(blocks, func(file string) bool {
			text, _ := os.ReadFile(file)
			return bytes.Contains(text, []byte("$KV.regent_default.app.myapp")) // the newest of the three records
		})
		boot("node3@lxw")
		c.complete(three...)
		return !logged
	})

	nodes["node3@lxw"].Kill()
	msgs := damageRecords(t, m.File("data-node3@lxw"), "identity", "config", "app.myapp")
	kept := filepath.Join(msgs, "kept")
	if err := os.WriteFile(kept, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	nodes["node2@lxw"].Terminate()
	boot("node3@lxw")
	wait.For(t, "node3 says what it waits for", func() bool {
		why := c.behind("node3@lxw")
		return strings.Contains(why, "damaged, it has lost app.myapp, config, identity") && strings.Contains(why, "node2@lxw")
	})
	if _, err := os.Stat(kept); err != nil {
		t.Errorf("node2 is down, and node3 has removed its copy: %v", err)
	}
	store := c.store()
	wait.For(t, "the leader offers its place to node3", func() bool { return store.StepDown(t.Context(), "node3@lxw") == nil })
	wait.For(t, "there is a leader again", func() bool {
		quorum, err := store.Quorum(t.Context())
		leader := quorum.Leader
		if leader == "node3@lxw" {
			t.Fatal("node3 leads with a damaged copy")
		}
		return err == nil && leader != ""
	})

	boot("node2@lxw")
	c.complete(three...)
	if _, err := os.Stat(kept); err == nil {
		t.Error("the damaged copy is still there")
	}
	first := c.lead("node1@lxw")
	for _, n := range three[1:] {
		if got := c.lead(n); !reflect.DeepEqual(got, first) {
			t.Errorf("%s has %v,\nnode1@lxw %v", n, got, first)
		}
	}
	if d := m.Until("a status", clients["node1@lxw"], unmoved); d.Apps[0].Epoch != 1 {
		t.Errorf("the app did not run on: %+v", d.Apps[0])
	}
	for n, p := range nodes {
		if code := p.Terminate(); code != 0 {
			t.Errorf("%s ended with %d", n, code)
		}
	}
}

// The disk of node3 damages the raft snapshots of its streams. node3 repairs its logs when all
// voters are up.
func TestVoterRepairsDamagedSnapshots(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	nodes := map[string]*rig.Process{}
	boot := func(names ...string) {
		for _, n := range names {
			nodes[n] = m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n)
		}
	}
	boot(three...)
	m.Until("a quorum", clients["node1@lxw"], func(d status.Document) bool { return d.Quorum.OK })
	c := m.client(clients["node1@lxw"])
	var snapshots []string
	wait.For(t, "node3 has stopped with snapshots", func() bool {
		c.complete(three...)
		nodes["node3@lxw"].Terminate()
		logs, _ := filepath.Glob(m.File("data-node3@lxw/nats/jetstream/*/_js_/S-*"))
		snapshots, _ = filepath.Glob(m.File("data-node3@lxw/nats/jetstream/*/_js_/S-*/snapshots/*"))
		if len(snapshots) < len(logs) {
			boot("node3@lxw")
		}
		return len(snapshots) >= len(logs)
	})
	for _, file := range snapshots {
		if err := os.Truncate(file, 30); err != nil {
			t.Fatal(err)
		}
	}
	kept := filepath.Join(damageRecords(t, m.File("data-node3@lxw")), "kept") // without keys, damageRecords only returns the directory
	if err := os.WriteFile(kept, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	nodes["node2@lxw"].Terminate()
	boot("node3@lxw")
	wait.For(t, "node3 waits for node2", func() bool {
		_, awaited, _ := strings.Cut(c.behind("node3@lxw"), "a raft snapshot can't be read")
		return strings.Contains(awaited, "node2@lxw")
	})
	boot("node2@lxw")
	c.complete(three...)
	if _, err := os.Stat(kept); err != nil {
		t.Errorf("node3 has removed its records: %v", err)
	}
	if got, want := c.lead("node3@lxw")["identity"], c.lead("node1@lxw")["identity"]; len(got) == 0 || !slices.Equal(got, want) {
		t.Errorf("node3 has %v, node1 has %v", got, want)
	}
}

// records is a client that queries the nodes and the store with a node's
// permissions.
type records struct {
	t   *testing.T
	nc  *nats.Conn
	svc service.Client
}

func (m *host) client(addr string) *records {
	m.T.Helper()
	nc := m.Connect(addr)
	return &records{m.T, nc, service.Client{Conn: nc, Cluster: bus.Cluster("default")}}
}

// behind returns a node's report of what its copy of the records lacks.
func (r *records) behind(n string) string {
	ctx, cancel := context.WithTimeout(r.t.Context(), time.Second)
	defer cancel()
	var said status.Document
	if err := r.svc.Call(ctx, node.Name(n), service.Request{Verb: service.VerbStatus}, &said); err != nil {
		return err.Error()
	}
	return said.Quorum.Behind
}

func (r *records) complete(nodes ...string) {
	r.t.Helper()
	for _, n := range nodes {
		why := ""
		wait.For(r.t, n+" has a complete copy", func() bool {
			if now := r.behind(n); now != why {
				why = now
				r.t.Log(n, "says of its copy:", why)
			}
			return why == ""
		})
	}
}

func (r *records) store() *kv.Store {
	r.t.Helper()
	store, err := kv.Bind(r.t.Context(), r.nc, kv.Options{Cluster: "default", Node: "test"})
	if err != nil {
		r.t.Fatal(err)
	}
	return store
}

// lead makes a voter the leader. It returns the voter's copy of some records with their history.
// These records do not change in an idle cluster.
func (r *records) lead(n string) (found map[string][]string) {
	r.t.Helper()
	store := r.store()
	leads := func() bool {
		quorum, err := store.Quorum(r.t.Context())
		if err == nil && quorum.Leader != n {
			_ = store.StepDown(r.t.Context(), n) // retried until node n is the leader
		}
		return err == nil && quorum.Leader == n
	}
	// Retry, because a node that runs an app gives up leading the store, perhaps
	// in the middle of the read.
	wait.For(r.t, n+" leads while its copy is read", func() bool {
		if !leads() {
			return false
		}
		var err error
		if found, err = r.readFromLeader(); err != nil {
			r.t.Logf("read from %s: %v", n, err)
		}
		return err == nil && leads()
	})
	return found
}

func (r *records) readFromLeader() (map[string][]string, error) {
	js, err := jetstream.New(r.nc)
	if err != nil {
		return nil, err
	}
	stream, err := js.Stream(r.t.Context(), "KV_regent_default")
	if err != nil {
		return nil, err
	}
	found := map[string][]string{}
	for _, key := range []string{"identity", "config", "app.myapp"} {
		subject := jetstream.WithGetMsgSubject("$KV.regent_default." + key)
		for seq := uint64(1); ; {
			msg, err := stream.GetMsg(r.t.Context(), seq, subject) // the next revision of this key
			if errors.Is(err, jetstream.ErrMsgNotFound) {
				break
			}
			if err != nil {
				return nil, err
			}
			found[key] = append(found[key], string(msg.Data))
			seq = msg.Sequence + 1
		}
	}
	return found, nil
}

// damageRecords changes one byte in each stored message of some keys. It returns the directory of
// the messages.
func damageRecords(t *testing.T, data string, keys ...string) (dir string) {
	t.Helper()
	blocks, err := filepath.Glob(filepath.Join(data, "nats/jetstream/*/streams/KV_regent_default/msgs/*.blk"))
	if err != nil || len(blocks) == 0 {
		t.Fatalf("no records below %s: %v", data, err)
	}
	for _, block := range blocks {
		text, err := os.ReadFile(block)
		if err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			subject := "$KV.regent_default." + key
			text = bytes.ReplaceAll(text, []byte(subject), []byte(subject[:len(subject)-1]+"?"))
		}
		if err := os.WriteFile(block, text, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return filepath.Dir(blocks[0])
}

// All voters restart, and the voter that wins the election has a damaged disk.
// Another voter must notice the damage and become the leader.
func TestDamagedLeaderIsReplaced(t *testing.T) {
	rig.Slow(t)
	embeddedtest.RestartsJetStream(t)
	t.Parallel()
	// The other nodes wait for node1 at boot, so they don't write the
	// specification again.
	c := configuredCluster(t, "sync: {mandatory: [node1@lxw, node2@lxw, node3@lxw], timeout: 60s}\n"+threeOnes+"\n")
	names := []string{"node1", "node2", "node3"}
	for _, name := range names {
		c.Boot(name)
	}
	quorum := func(name string) status.Quorum {
		st, err := c.Nodes[name].Status(t.Context())
		if err != nil {
			return status.Quorum{Behind: err.Error()}
		}
		return st.Quorum
	}
	c.Ready()
	for _, name := range []string{"node2", "node1", "node3"} { // node3 stops last and has the longer log, so node2 must vote for it
		c.Halt(name)
	}
	damageRecords(t, filepath.Join(c.Dir, "node3"), "config")

	c.Boot("node2")
	c.Boot("node3")
	c.eventually("node2 leads", func() bool { return quorum("node2").Leader == "node2@lxw" })
	c.eventually("node3 says that its copy is damaged", func() bool {
		return strings.Contains(quorum("node3").Behind, "damaged, it has lost config")
	})
}

// Two voters have lost the specification, and the third is down. The app must
// still run.
//
// The voters stop cleanly, so each loses only the damaged record. After a crash, nats-server would
// also drop all later records, and might need the third voter to get them back.
func TestAppRunsWithTwoDamagedVoters(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	boot := func(names ...string) (nodes []*rig.Process) {
		for _, n := range names {
			nodes = append(nodes, m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp"))
		}
		return nodes
	}
	runsOn := func(oneOf ...string) {
		begun := time.Now()
		m.Until("the app runs on "+strings.Join(oneOf, " or "), clients[oneOf[0]], func(d status.Document) bool {
			return d.Apps[0].State == status.AppRunning && slices.Contains(oneOf, string(d.Apps[0].Node))
		})
		t.Logf("the app runs on %s after %v", oneOf, time.Since(begun))
	}
	nodes := boot(three...)
	runsOn("node1@lxw")
	m.client(clients["node1@lxw"]).complete(three...)
	for _, p := range nodes {
		p.Terminate()
	}
	for _, n := range three[1:] {
		damageRecords(t, m.File("data-"+n), "config")
	}
	boot(three[1:]...)
	runsOn("node2@lxw", "node3@lxw") // both have equal priority, and either may get its lease first
	boot("node1@lxw")
	runsOn("node1@lxw")
	m.client(clients["node1@lxw"]).complete(three...)
}

// All voters crash, and the last one has a damaged disk. That voter may have
// the longest raft log, but it can't lead. The other two must elect a leader,
// and repair the damaged voter.
func TestClusterReturnsAfterACrashWithOneDamagedVoter(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	clients := m.Configure("three.yaml", threeOnes+sleeper, three...)
	nodes := map[string]*rig.Process{}
	boot := func(names ...string) {
		for _, n := range names {
			nodes[n] = m.Begin("node", "--sname", n, "--config", "three.yaml", "--data", "data-"+n, "--start", "myapp")
		}
		m.Until("the app runs on node1", clients["node1@lxw"], func(d status.Document) bool {
			return d.Quorum.OK && d.Apps[0].State == status.AppRunning && d.Apps[0].Node == "node1@lxw"
		})
		m.client(clients["node1@lxw"]).complete(three...)
	}
	boot(three...)
	nodes["node3@lxw"].Terminate() // this usually makes a snapshot, so the raft log can't replace the records
	boot("node3@lxw")
	for _, n := range three {
		nodes[n].Kill()
	}
	damageRecords(t, m.File("data-node3@lxw"), "config")
	boot(three...)
}

// TestVoterRefetchesDeletedFiles: somebody deletes the files of a running voter. It fetches them
// again from the others.
func TestVoterRefetchesDeletedFiles(t *testing.T) { removeCopies(t, "node2/nats") }

// A voter without its raft logs can't vote, although it still has all records.
func TestVoterRecoversFromDeletedRaftLogs(t *testing.T) {
	removeCopies(t, "node2/nats/jetstream/*/_js_/S-*")
}

// Two voters whose files are gone must not wait for each other.
func TestTwoVotersRefetchDeletedFiles(t *testing.T) { removeCopies(t, "node[12]/nats") }

func removeCopies(t *testing.T, pattern string) {
	rig.Slow(t)
	embeddedtest.RestartsJetStream(t)
	t.Parallel()
	c := leasedCluster(t, 3*time.Second)
	names := []string{"node1", "node2", "node3"}
	for _, name := range names {
		c.Boot(name)
	}
	behind := func(name string) string {
		st, err := c.Nodes[name].Status(t.Context())
		if err != nil {
			return err.Error()
		}
		return st.Quorum.Behind
	}
	complete := func() bool {
		return !slices.ContainsFunc(names, func(name string) bool { return behind(name) != "" })
	}
	c.Ready()
	c.eventually("complete copies", complete)
	reader := c.Dial("node3").NATS()
	identity := func() (id string) {
		c.eventually("the bucket's identity is read", func() bool {
			var reply struct{ Message struct{ Data string } }
			msg, err := reader.Request("$JS.API.STREAM.MSG.GET.KV_regent_default", []byte(`{"last_by_subj":"$KV.regent_default.identity"}`), time.Second)
			if err == nil && json.Unmarshal(msg.Data, &reply) == nil {
				id = reply.Message.Data
			}
			return id != ""
		})
		return id
	}
	before := identity()
	files := filepath.Join(c.Dir, "node2", "nats")
	dirs, _ := filepath.Glob(filepath.Join(c.Dir, pattern))
	for _, dir := range dirs {
		c.eventually("the files are gone", func() bool { return os.RemoveAll(dir) == nil })
	}
	c.eventually("node2 says it", func() bool { return strings.Contains(behind("node2"), "removed its files") })
	c.eventually("complete copies again", complete)
	if identity() != before {
		t.Fatal("an empty copy has replaced the records")
	}
	if stored, _ := filepath.Glob(filepath.Join(files, "jetstream", "*", "streams", "KV_regent_default", "msgs", "*")); len(stored) == 0 {
		t.Error("node2 has no records on disk")
	}
	c.Halt("node2")
	c.Boot("node2")
	c.eventually("complete copies after a restart", complete)
}

// A voter that can't create files can't vote or take over an app. It must be
// reported as incomplete, so that operators don't stop another voter.
func TestVoterWithUnwritableDiskIsIncomplete(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := configuredCluster(t, "distributed: [{app: myapp, nodes: [node1@lxw, node2@lxw, node3@lxw]}]\n")
	c.Boot("node1")
	c.Boot("node2")
	n := c.Boot("node3")
	c.StartOn("myapp", "node1", "node2", "node3")
	for _, file := range []string{"state.json.next", "nats/probe"} {
		probe := filepath.Join(c.Dir, "node3", file)
		c.eventually("not even root can create "+file, func() bool { return os.MkdirAll(filepath.Join(probe, "x"), 0o700) == nil })
	}
	c.eventually("node3 says it", func() bool {
		st, err := n.Status(t.Context())
		return err == nil && strings.Contains(st.Quorum.Behind, "its disk can't be written") && st.Apps[0].Candidates[2].Standing == status.StandingDisk
	})
}
