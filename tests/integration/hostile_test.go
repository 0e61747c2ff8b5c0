package integration

import (
	"bytes"
	"context"
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"regexp"
	"runtime"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

// mallory is an attacker with the cluster's credentials. Messages that are malformed or contradict
// the bucket must have no effect. A well-formed record that declares a living node dead can't be
// detected, so the cookie must stay secret.
type mallory struct {
	t     *testing.T
	c     *cluster
	nc    *nats.Conn
	ear   *bus.Bus // receives the same heartbeats as the nodes, and counts the dropped ones
	beats chan machine.Heartbeat
	last  map[node.Name]machine.Heartbeat // the latest real heartbeat of each node
	raw   []*nats.Msg                     // captured heartbeats
}

const (
	subjects = "regent.default."
	bucket   = "$KV.regent_default."
)

var nodeNames = []node.Name{"node1@lxw", "node2@lxw", "node3@lxw"}

func newMallory(t *testing.T, c *cluster) *mallory {
	t.Helper()
	conn := c.Dial("mallory")
	m := &mallory{
		t: t, c: c, nc: conn.NATS(), ear: bus.New(conn, "default", "mallory@lxw", "mallory"),
		beats: make(chan machine.Heartbeat, 1<<16), last: map[node.Name]machine.Heartbeat{},
	}
	stop, err := m.ear.SubscribeHeartbeats(func(b machine.Heartbeat) { m.beats <- b })
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	return m
}

// send publishes an arbitrary message. The reply subject may be empty.
func (m *mallory) send(subject, reply string, data []byte, headers ...string) {
	m.t.Helper()
	msg := &nats.Msg{Subject: subject, Reply: reply, Data: data}
	for i := 0; i+1 < len(headers); i += 2 {
		if msg.Header == nil {
			msg.Header = nats.Header{}
		}
		msg.Header[headers[i]] = append(msg.Header[headers[i]], headers[i+1])
	}
	if err := m.nc.PublishMsg(msg); err != nil {
		m.t.Fatalf("publish %d bytes on %s: %v", len(data), subject, err)
	}
}

// nonsense returns invalid payloads. The largest is just below the server's
// size limit.
func (m *mallory) nonsense() [][]byte {
	huge := int(m.nc.MaxPayload()) - 1024
	noise := make([]byte, 4096)
	r := rand.NewChaCha8([32]byte{1})
	_, _ = r.Read(noise) // never fails
	return [][]byte{
		nil, []byte("{"), []byte("null"), []byte("[]"), []byte(`""`), []byte("-1e999"), {0}, {0xff, 0xfe},
		[]byte(`{"v":1}`), []byte(`{"v":0}`), []byte(`{"v":-1}`), []byte(`{"v":1e300}`), []byte(`{"v":"1"}`), []byte(`{"v":99,"apps":7}`),
		[]byte(`{"v":1,"node":"node1@lxw","phase":"up","agent":"","n":1}`),
		[]byte(`{"v":1,"node":"node1@lxw","phase":"undead","agent":"x","n":1}`),
		[]byte(`{"v":1,"node":"node1@lxw","phase":"up","agent":"\u001b[31m","n":1}`),
		[]byte(`{"v":1,"node":"../../etc","phase":"up","agent":"x","n":1}`),
		[]byte(`{"app":{"app":{"app":[]}}}`), []byte(`{"app":"myapp","type":7}`), []byte(`{"app":"` + strings.Repeat("a", 300) + `"}`),
		noise, bytes.Repeat([]byte{'{'}, huge), bytes.Repeat([]byte(`[`), 20000),
		[]byte(`{"v":1,"node":"` + strings.Repeat("x", huge-200) + `@lxw"}`),
	}
}

// state is the part of the cluster's state that an attack must not change.
type state struct {
	owner string
	epoch uint64
	runs  int // number of entries in the journal of the apps
}

func (m *mallory) state() state {
	m.t.Helper()
	a := m.c.Until("the app runs", "node1", func(doc status.Document) bool {
		return len(doc.Apps) == 1 && doc.Apps[0].State == status.AppRunning
	}).Apps[0]
	m.c.j.mu.Lock()
	defer m.c.j.mu.Unlock()
	return state{string(a.Node), uint64(a.Epoch), len(m.c.j.entries)}
}

// settle waits until every node has sent several new heartbeats, and so has had
// time to act on the attack. Forged and repeated heartbeats are ignored.
func (m *mallory) settle() {
	m.t.Helper()
	if err := m.nc.FlushTimeout(10 * time.Second); err != nil {
		m.t.Fatal(err)
	}
	for len(m.beats) > 0 {
		m.note(<-m.beats)
	}
	heard := map[node.Name]int{}
	deadline := time.After(20 * time.Second)
	for heard[nodeNames[0]] < 5 || heard[nodeNames[1]] < 5 || heard[nodeNames[2]] < 5 {
		select {
		case b := <-m.beats:
			if m.note(b) {
				heard[b.Node]++
			}
		case <-deadline:
			m.t.Fatalf("nodes fell silent: heard %v", heard)
		}
	}
}

// note reports whether b is a new heartbeat of a real node. Real heartbeat numbers grow in small
// steps.
func (m *mallory) note(b machine.Heartbeat) bool {
	last, known := m.last[b.Node]
	if known && (b.Process != last.Process || b.N <= last.N || b.N > last.N+1000) {
		return false
	}
	b.Apps = nil // the heap of the test must show only what the nodes keep
	m.last[b.Node] = b
	return true
}

// alive fails the test if a node has ended.
func (m *mallory) alive() {
	m.t.Helper()
	for name, r := range m.c.Nodes {
		select {
		case e := <-r.Exit:
			r.Exit <- e
			m.t.Fatalf("%s ended: %+v", name, e)
		default:
		}
	}
	m.c.j.mu.Lock()
	defer m.c.j.mu.Unlock()
	if m.c.j.most > 1 {
		m.t.Fatalf("%d instances at once", m.c.j.most)
	}
}

// unmoved checks that the cluster is still in the given state.
func (m *mallory) unmoved(before state) {
	m.t.Helper()
	m.settle()
	m.alive()
	if now := m.state(); now != before {
		m.t.Fatalf("%+v, before %+v", now, before)
	}
}

// unmovedFor checks that the cluster stays in the given state for the duration
// d.
func (m *mallory) unmovedFor(d time.Duration, before state) {
	m.t.Helper()
	for begin := time.Now(); time.Since(begin) < d; {
		m.unmoved(before)
	}
}

// capture records heartbeats of all nodes.
func (m *mallory) capture() {
	m.t.Helper()
	sub, err := m.nc.SubscribeSync(subjects + "hb.*")
	if err != nil {
		m.t.Fatal(err)
	}
	from := map[string]int{}
	for len(from) < 3 || len(m.raw) < 40 {
		msg, err := sub.NextMsg(10 * time.Second)
		if err != nil {
			m.t.Fatal(err)
		}
		from[msg.Subject]++
		m.raw = append(m.raw, msg)
	}
	if err := sub.Unsubscribe(); err != nil {
		m.t.Fatal(err)
	}
}

// hostileLease is the lease of the attacked cluster.
const hostileLease = 3 * time.Second

var long = flag.Bool("long", false, "also run the tests that need the machine for themselves")

// TestHostile runs all attacks on one cluster, the harmless ones first.
func TestHostile(t *testing.T) {
	if !*long {
		t.Skip("takes a minute, and needs it for itself: make long")
	}
	c := leasedCluster(t, hostileLease)
	for _, name := range []string{"node1", "node2", "node3"} {
		c.Boot(name)
	}
	c.StartOn("myapp", "node1", "node2", "node3")
	m := newMallory(t, c)
	m.settle()
	m.capture()
	m.run("messages", m.messages)
	m.run("ghosts", m.ghosts)
	m.run("records", m.records)
	m.run("forged heartbeats of the owner", m.forgedOwner)
	m.settle()
	m.alive()
}

func (m *mallory) run(name string, f func()) {
	m.t.Run(name, func(t *testing.T) {
		m, old := m, m.t
		m.t, m.c.T = t, t
		defer func() { m.t, m.c.T = old, old }()
		f()
	})
}

func heap() uint64 {
	runtime.GC()
	var s runtime.MemStats
	runtime.ReadMemStats(&s)
	return s.HeapAlloc
}

// keptHeap returns the least of several readings, because a single one can include messages that are still on their way.
func (m *mallory) keptHeap() uint64 {
	m.t.Helper()
	least := heap()
	for range 3 {
		m.settle()
		least = min(least, heap())
	}
	return least
}

// messages sends malformed or false messages to every subject that a node reads.
func (m *mallory) messages() {
	before, begin := m.state(), heap()
	for _, attack := range []struct {
		name string
		f    func()
	}{
		{"nonsense as heartbeats", m.nonsenseBeats},
		{"replayed heartbeats", m.replayBeats},
		{"heartbeats in another's name", m.crossBeats},
		{"heartbeats from the future", m.futureBeats},
		{"pings", m.pings},
		{"republished records that nobody stored", m.falseRepublished},
		{"nonsense for the service", m.nonsenseRequests},
		{"nonsense for service discovery", m.discovery},
		{"replies that nobody asked for", m.replies},
		{"history that never was", m.history},
		{"a flood of requests", m.flood},
	} {
		m.run(attack.name, func() {
			attack.f()
			m.unmoved(before)
		})
	}
	if s := m.ear.Stats(); s.Malformed < 50 || s.Foreign < 40 {
		m.t.Errorf("dropped heartbeats are not counted: %+v", s)
	}
	if now := m.keptHeap(); now > begin+64<<20 {
		m.t.Errorf("heap grew from %d to %d bytes", begin, now)
	}
	for _, n := range nodeNames {
		if err := m.ask(n); err != nil {
			m.t.Errorf("%s no longer answers: %v", n, err)
		}
	}
}

// flood lets two viewers send status requests to one node as fast as they can. They don't wait for
// answers.
func (m *mallory) flood() {
	a, err := cred.Derive(m.c.Cookie, "default")
	if err != nil {
		m.t.Fatal(err)
	}
	var asking sync.WaitGroup
	for i := range 2 {
		l, err := a.NewLogin(cred.Grant{Name: "viewer", Role: access.Viewer})
		if err != nil {
			m.t.Fatal(err)
		}
		nc, err := nats.Connect(m.c.Nodes[fmt.Sprint("node", i+1)].Unstable().URL(), nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()))
		if err != nil {
			m.t.Fatal(err)
		}
		asking.Go(func() {
			defer nc.Close()
			answers, err := nc.SubscribeSync(nc.NewInbox())
			if err != nil {
				m.t.Error(err)
				return
			}
			asked := 0
			for begin := time.Now(); time.Since(begin) < 10*time.Second; asked++ {
				if err := nc.PublishRequest(subjects+"api.node1=40lxw.status."+l.Key(), answers.Subject, nil); err != nil {
					m.t.Errorf("after %d requests: %v", asked, err)
					return
				}
			}
			got, _, _ := answers.Pending()
			m.t.Logf("%d requests, %d answers", asked, got)
		})
	}
	asking.Wait()
}

func (m *mallory) ask(n node.Name) error {
	ctx, cancel := context.WithTimeout(m.t.Context(), 5*time.Second)
	defer cancel()
	var doc manager.ClusterStatus
	cl := service.Client{Conn: m.nc, Cluster: "default"}
	return cl.Call(ctx, n, service.Request{Verb: service.VerbStatus}, &doc)
}

func (m *mallory) nonsenseBeats() {
	for _, n := range []string{"node1=40lxw", "node2=40lxw", "ghost=40lxw", "=ZZ", "=", "a-b_c"} {
		for _, data := range m.nonsense() {
			m.send(subjects+"hb."+n, "", data)
		}
	}
}

// replayBeats sends old heartbeats again. The nodes must ignore them.
func (m *mallory) replayBeats() {
	for range 20 {
		for _, msg := range m.raw {
			m.send(msg.Subject, "", msg.Data)
		}
	}
}

func (m *mallory) crossBeats() {
	for _, msg := range m.raw {
		m.send(subjects+"hb.node3=40lxw", "", msg.Data)
		m.send(subjects+"hb.ghost=40lxw", "", msg.Data)
	}
}

func (m *mallory) futureBeats() {
	for _, msg := range m.raw {
		m.send(msg.Subject, "", bytes.Replace(msg.Data, []byte(`"v":1`), []byte(`"v":99`), 1))
	}
}

// pings sends pings. Some use a reply subject that is meant for other messages.
func (m *mallory) pings() {
	for _, n := range []string{"node1=40lxw", "node2=40lxw"} {
		ping := subjects + "node." + n + ".ping"
		for _, data := range m.nonsense() {
			m.send(ping, "", data)
		}
		for _, reply := range []string{ping, subjects + "hb." + n, subjects + "api." + n + ".stop", subjects + "kv.app.myapp", "$SRV.PING"} {
			for range 10 {
				m.send(ping, reply, nil)
			}
		}
	}
}

// falseRepublished sends forged notifications of bucket changes. A node that
// sees an inconsistency must check its view against the bucket's leader.
func (m *mallory) falseRepublished() {
	for _, key := range []string{"app.myapp", "node.node1=40lxw", "identity", "config", "app.=ZZ", "x"} {
		for _, data := range m.nonsense() {
			m.send(subjects+"kv."+key, "", data)
		}
		for _, seq := range []string{"", "0", "1", "2", "-1", "99999999999999999999", "18446744073709551615", "1000000"} {
			m.send(subjects+"kv."+key, "", []byte("{"), "Nats-Stream", "KV_regent_default", "Nats-Subject", bucket+key, "Nats-Sequence", seq)
			m.send(subjects+"kv."+key, "", nil, "Nats-Stream", "KV_another", "Nats-Subject", bucket+key, "Nats-Sequence", seq)
			m.send(subjects+"kv."+key, "", nil, "Nats-Stream", "KV_regent_default", "Nats-Subject", "$KV.another."+key, "Nats-Sequence", seq)
		}
	}
}

func (m *mallory) nonsenseRequests() {
	for _, verb := range []string{"status", "start", "stop", "takeover", "permit", "nothing", "=ZZ"} {
		for _, data := range m.nonsense() {
			subject := subjects + "api.node1=40lxw." + verb
			m.send(subject, "", data)
			m.send(subject, subjects+"api.node2=40lxw."+verb, data)
			m.send(subject, bucket+"garbage", data)
		}
	}
}

func (m *mallory) discovery() {
	for _, what := range []string{"PING", "INFO", "STATS", "PING.regent", "INFO.regent", "STATS.regent", "INFO.regent.nobody", "NONSENSE"} {
		for _, data := range m.nonsense() {
			m.send("$SRV."+what, "", data)
			m.send("$SRV."+what, "$SRV."+what, data)
		}
	}
}

// replies replays replies that the nodes have received, and also sends invalid
// replies.
func (m *mallory) replies() {
	sub, err := m.nc.SubscribeSync("_INBOX.>")
	if err != nil {
		m.t.Fatal(err)
	}
	var got []*nats.Msg
	for len(got) < 10 {
		msg, err := sub.NextMsg(10 * time.Second)
		if err != nil {
			m.t.Fatalf("replies seen: %d, %v", len(got), err)
		}
		got = append(got, msg)
	}
	if err := sub.Unsubscribe(); err != nil {
		m.t.Fatal(err)
	}
	for _, msg := range got {
		m.send(msg.Subject, "", msg.Data)
		for _, data := range m.nonsense() {
			m.send(msg.Subject, "", data)
		}
	}
}

func (m *mallory) history() {
	for _, subject := range []string{"app_started.myapp", "node_down.node1=40lxw", "double_owner.myapp", "nonsense.nonsense", "=ZZ.=ZZ"} {
		for _, data := range m.nonsense() {
			m.send(subjects+"event."+subject, "", data)
		}
	}
}

// ghosts sends heartbeats of nodes that don't exist, with more apps than any
// real node has. The nodes must limit how much of this data they keep.
func (m *mallory) ghosts() {
	const ghosts = 300
	before, begin := m.state(), heap()
	apps := make([]map[string]any, 500)
	for i := range apps {
		apps[i] = map[string]any{"app": fmt.Sprintf("ghost-app-%06d", i), "started": true, "error": strings.Repeat("x", 200)}
	}
	for i := range ghosts {
		name := fmt.Sprintf("ghost%d@nowhere", i)
		m.sendBeat(map[string]any{"v": 1, "node": name, "agent": name, "session": name, "n": 1, "phase": "up", "full": true, "apps": apps})
		if err := m.nc.FlushTimeout(10 * time.Second); err != nil {
			m.t.Fatal(err)
		}
	}
	m.unmoved(before)
	if now := m.keptHeap(); now > begin+64<<20 {
		m.t.Errorf("%d ghosts grew the heap from %d to %d MiB", ghosts, begin>>20, now>>20)
	}
}

func (m *mallory) sendBeat(beat map[string]any) {
	m.t.Helper()
	data, err := json.Marshal(beat)
	if err != nil {
		m.t.Fatal(err)
	}
	m.send(subjects+"hb."+node.Token(beat["node"].(string)), "", data)
}

// records writes nonsense into the bucket itself. The owner of the app must write its records again
// without stopping the app.
func (m *mallory) records() {
	js, err := jetstream.New(m.nc)
	if err != nil {
		m.t.Fatal(err)
	}
	nonsense, newer, large := []byte("nonsense"), []byte(`{"v":99}`), bytes.Repeat([]byte("x"), 500<<10)
	kv, err := js.KeyValue(m.t.Context(), "regent_default")
	if err != nil {
		m.t.Fatal(err)
	}
	entry, err := kv.Get(m.t.Context(), "app.myapp")
	if err != nil {
		m.t.Fatal(err)
	}
	poisoned := regexp.MustCompile(`"high":\d+`).ReplaceAll(entry.Value(), fmt.Appendf(nil, `"high":%d`, policy.EpochMax))
	unmoved := func(before state) { m.unmovedFor(hostileLease+2*time.Second, before) }
	high := policy.Epoch(m.state().epoch)
	asserted := func(before state) { // the record gets a higher epoch, and the instance keeps its own
		old := high
		m.c.eventually("the owner asserts itself", func() bool {
			var rec policy.AppRecord
			entry, err := kv.Get(m.t.Context(), "app.myapp")
			if err == nil && json.Unmarshal(entry.Value(), &rec) == nil && rec.High != policy.EpochMax {
				high = max(high, rec.High)
			}
			return high > old
		})
		if high > old+10 {
			m.t.Errorf("epoch %d after %d", high, old)
		}
		m.unmoved(before)
	}
	renewed := func(before state) {
		unmoved(before)
		if _, err := kv.Get(m.t.Context(), "node.node1=40lxw"); err != nil {
			m.t.Errorf("the owner has not written its session again: %v", err)
		}
	}
	for _, r := range []struct {
		keys  []string
		value []byte // nil: deletes the key
		then  func(before state)
	}{
		{[]string{"app.myapp"}, poisoned, asserted},
		{[]string{"app.myapp"}, nonsense, asserted},
		{[]string{"app.myapp"}, newer, unmoved}, // only a newer node may replace it
		{[]string{"app.myapp"}, large, asserted},
		{[]string{"app.myapp"}, nil, asserted},
		{[]string{"app.nosuch", "node.ghost=40lxw", "config", "probe", "garbage"}, large, m.unmoved},
		{[]string{"node.node3=40lxw"}, nonsense, unmoved},
		{[]string{"identity"}, nonsense, unmoved},
		{[]string{"identity"}, nil, unmoved},
		{[]string{"node.node1=40lxw"}, nil, renewed},
	} {
		m.run(fmt.Sprintf("%s %.10q", r.keys[0], r.value), func() {
			before, begin := m.state(), time.Now()
			for _, key := range r.keys {
				msg := nats.NewMsg(bucket + key)
				if msg.Data = r.value; r.value == nil {
					msg.Header.Set("KV-Operation", "DEL")
				}
				if _, err := js.PublishMsg(m.t.Context(), msg); err != nil {
					m.t.Fatal(err)
				}
			}
			r.then(before)
			m.t.Logf("%+v, before %+v, after %v", m.state(), before, time.Since(begin))
		})
	}
}

// forgedOwner sends well-formed heartbeats with false facts about the owner.
// The owner may look as if it were down, but its session is still valid. So the
// app must keep running, for longer than its failover timeout and the lease.
func (m *mallory) forgedOwner() {
	before := m.state()
	for i, forge := range []func(map[string]any){
		func(b map[string]any) { b["session"] = "forged-session" },
		func(b map[string]any) { b["phase"] = "left" },
		func(b map[string]any) { b["bucket"], b["vouches"] = "another", true },
		func(b map[string]any) { b["digest"] = "another" },
		func(b map[string]any) { b["apps"] = []any{} },
		func(b map[string]any) {
			b["apps"] = []any{map[string]any{"app": "myapp", "epoch": policy.EpochMax, "run": policy.EpochMax}}
		},
	} {
		beat := m.ownersBeat()
		beat["agent"], beat["full"] = fmt.Sprintf("forged-agent-%d", i), true
		forge(beat)
		m.sendBeat(beat)
	}
	last := m.ownersBeat()
	last["n"] = uint64(1<<64 - 1)
	m.sendBeat(last)
	m.unmovedFor(hostileLease+4*time.Second, before)
}

// ownersBeat returns a captured heartbeat of node1 as a map that the caller can
// edit.
func (m *mallory) ownersBeat() map[string]any {
	m.t.Helper()
	for _, msg := range m.raw {
		var beat map[string]any
		if err := json.Unmarshal(msg.Data, &beat); err != nil {
			m.t.Fatal(err)
		}
		if beat["node"] == "node1@lxw" {
			return beat
		}
	}
	m.t.Fatal("no heartbeat of node1 was captured")
	return nil
}
