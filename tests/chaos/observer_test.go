//go:build linux

package chaos

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/chaos/checkers"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

const clusterName = "default"

var cookieText = testcookie.Of("chaos")

// dialer opens connections from inside a simulated host.
type dialer struct{ from *thread }

func (d dialer) Dial(network, address string) (c net.Conn, err error) {
	d.from.do(func() { c, err = net.DialTimeout(network, address, time.Second) })
	return c, err
}

// client is a NATS connection from one host. It tries that host's own server
// first.
type client struct {
	thread *thread
	nc     *nats.Conn
	store  *kv.Store
}

// login derives the cluster's keys from the test cookie, once.
var login = sync.OnceValues(func() (*cred.Authority, error) {
	cookie, err := cred.NewCookie(cookieText, false)
	if err != nil {
		return nil, err
	}
	return cred.Derive(cookie, clusterName)
})

func newClient(t testing.TB, from *host, urls []string, name string) *client {
	t.Helper()
	th, err := newThread(from.init.Process.Pid, "net")
	if err != nil {
		t.Fatal(err)
	}
	c := &client{thread: th, nc: connect(t, th, cred.Cluster, urls, name)}
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	wait.For(t, name+" finds the store", func() bool { // the nodes may not have created the bucket yet
		c.store, err = kv.Bind(ctx, c.nc, kv.Options{Cluster: clusterName, Node: name, Attempt: time.Second})
		return err == nil
	})
	return c
}

// connect logs in as one of the cluster's users.
func connect(t testing.TB, from *thread, user cred.User, urls []string, name string) (nc *nats.Conn) {
	t.Helper()
	authority, err := login()
	if err != nil {
		t.Fatal(err)
	}
	opts, err := authority.Access(user).Options(name)
	if err != nil {
		t.Fatal(err)
	}
	if strings.HasPrefix(urls[0], "nats://") { // the external servers have no logins
		opts = nil
	}
	opts = append(opts, nats.SetCustomDialer(dialer{from}), nats.DontRandomize(), nats.Name(name), nats.IgnoreDiscoveredServers(),
		nats.Timeout(2*time.Second), nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.ReconnectJitter(0, 0),
		nats.PingInterval(time.Second), nats.MaxPingsOutstanding(2), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
	wait.For(t, name+" connects", func() bool {
		nc, err = nats.Connect(strings.Join(urls, ","), opts...)
		return err == nil
	})
	return nc
}

func (c *client) close() {
	c.nc.Close()
	c.thread.close()
}

// observer reads the records from a host that no fault touches.
//
// It has a connection to each server, since a server that is cut off does not get the messages of
// the others.
type observer struct {
	*client
	others  []*client
	since   trace.Instant // when it began to listen
	mu      sync.Mutex
	bucket  int
	seen    map[uint64]bool // revisions of this bucket
	records []trace.Record
	answers map[string][]trace.Answer // by session
}

func newObserver(t testing.TB, from *host, urls []string) *observer {
	t.Helper()
	o := &observer{client: newClient(t, from, urls, "observer"), seen: map[uint64]bool{}, answers: map[string][]trace.Answer{}}
	for _, url := range urls {
		o.others = append(o.others, newClient(t, from, []string{url}, "observer"))
	}
	for _, c := range o.others {
		if _, err := c.nc.Subscribe("regent."+clusterName+".kv.>", o.republished); err != nil {
			t.Fatal(err)
		}
		// Each pulse arrives several times. In a queue group, the only copy could take a route that is cut.
		if _, err := c.nc.Subscribe("regent."+clusterName+".node.*.pulse.*", o.pulsed); err != nil {
			t.Fatal(err)
		}
		if err := c.nc.FlushTimeout(wait.Patience); err != nil {
			t.Fatal(err)
		}
	}
	o.since = trace.Now()
	ctx, cancel := context.WithTimeout(t.Context(), wait.Patience)
	defer cancel()
	if err := o.fill(ctx); err != nil {
		t.Fatal(err)
	}
	return o
}

func (o *observer) close() {
	for _, c := range o.others {
		c.close()
	}
	o.client.close()
}

func (o *observer) republished(m *nats.Msg) {
	rev, err := strconv.ParseUint(m.Header.Get("Nats-Sequence"), 10, 64)
	if err != nil {
		return
	}
	at, err := time.Parse(time.RFC3339Nano, m.Header.Get("Nats-Time-Stamp"))
	if err != nil {
		at = time.Now()
	}
	key := strings.TrimPrefix(m.Subject, "regent."+clusterName+".kv.")
	o.add(key, rev, at, m.Data)
}

func (o *observer) pulsed(m *nats.Msg) {
	var p struct {
		Session, Witness string
		Wall             policy.Time
		Short            bool
		Silence          json.RawMessage // only in a message between two witnesses
	}
	if json.Unmarshal(m.Data, &p) != nil || p.Witness == "" || p.Silence != nil {
		return
	}
	a := trace.Answer{Witness: p.Witness, Sent: instantOf(time.UnixMilli(int64(p.Wall) + 1)), Seen: trace.Now(), Short: p.Short}
	if a.Seen.Sub(a.Sent).Abs() > 10*time.Minute { // the test has changed the node's date
		a.Sent = a.Seen
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.answers[p.Session] = append(o.answers[p.Session], a)
}

func (o *observer) allAnswers() map[string][]trace.Answer {
	o.mu.Lock()
	defer o.mu.Unlock()
	return maps.Clone(o.answers)
}

// lastRenewals returns the last renewal of each node.
func (o *observer) lastRenewals() map[string]trace.Record {
	last := map[string]trace.Record{}
	for _, r := range o.all() {
		if r.Node != nil && r.Node.State == trace.Live && r.At > last[r.Node.Name].At {
			last[r.Node.Name] = r
		}
	}
	return last
}

// knowsLease reports whether the observer has heard from when a node's lease counts. Nothing stores a pulse.
// So a lease that counts from a pulse before the observer's time seems to end too early.
func (o *observer) knowsLease(node string) bool {
	renewal, ok := o.lastRenewals()[node]
	h := checkers.History{Answers: o.allAnswers()}
	return ok && h.Refreshed(renewal, trace.Now()) >= o.since
}

// instantOf converts a wall-clock time to a trace.Instant. All hosts share one
// clock.
func instantOf(at time.Time) trace.Instant { return trace.Now().Add(-time.Since(at)) }

func (o *observer) add(key string, rev uint64, at time.Time, value []byte) {
	r := trace.Record{Rev: rev, At: instantOf(at), Key: key}
	switch {
	case strings.HasPrefix(key, "node."):
		if json.Unmarshal(value, &r.Node) != nil {
			r.Node = nil
		}
	case strings.HasPrefix(key, "app."):
		if json.Unmarshal(value, &r.App) != nil {
			r.App = nil
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.seen[rev] {
		return
	}
	o.seen[rev] = true
	if r.Node != nil || r.App != nil {
		r.Bucket = o.bucket
		o.records = append(o.records, r)
	}
}

// another tells the observer that the bucket was replaced, so revision numbers start again.
func (o *observer) another() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.bucket, o.seen = o.bucket+1, map[uint64]bool{}
}

// fill reads the revisions that the observer has missed, if the bucket still has them. A request
// gets lost when the store changes its leader, so fill continues until ctx ends.
func (o *observer) fill(ctx context.Context) error {
	for ; ; time.Sleep(50 * time.Millisecond) {
		if err := o.readMissed(ctx); err == nil || ctx.Err() != nil {
			return err
		}
	}
}

// follow keeps reading missed revisions for a while. No server republishes a write that is applied
// between two leaders, and a node's renewals push it out of the bucket within seconds.
func (o *observer) follow(d time.Duration) {
	ctx, cancel := context.WithTimeout(context.Background(), d)
	defer cancel()
	for async.Sleep(ctx, time.Second) {
		_ = o.fill(ctx) // fails only when the time is over
	}
}

func (o *observer) readMissed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	js, err := jetstream.New(o.nc)
	if err != nil {
		return err
	}
	stream, err := js.Stream(ctx, "KV_regent_"+clusterName)
	if err != nil {
		return err
	}
	for _, rev := range o.missed(stream.CachedInfo().State.LastSeq) {
		m, err := stream.GetMsg(ctx, rev)
		if errors.Is(err, jetstream.ErrMsgNotFound) { // this revision was overwritten
			o.mu.Lock()
			o.seen[rev] = true
			o.mu.Unlock()
			continue
		}
		if err != nil {
			return fmt.Errorf("read revision %d: %w", rev, err)
		}
		o.add(strings.TrimPrefix(m.Subject, "$KV.regent_"+clusterName+"."), rev, m.Time, m.Data)
	}
	return nil
}

func (o *observer) missed(last uint64) (revs []uint64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	for rev := uint64(1); rev <= last; rev++ {
		if !o.seen[rev] {
			revs = append(revs, rev)
		}
	}
	return revs
}

func (o *observer) all() []trace.Record {
	o.mu.Lock()
	defer o.mu.Unlock()
	return append([]trace.Record(nil), o.records...)
}

// status asks a node for its status.
func (o *observer) status(ctx context.Context, n string) (d status.Document, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	c := service.Client{Conn: o.nc, Cluster: bus.Cluster(clusterName)}
	if err := c.Call(ctx, node.Name(n), service.Request{Verb: service.VerbStatus}, &d); err != nil {
		return d, fmt.Errorf("status of %s: %w", n, err)
	}
	return d, nil
}

// A lease may count from an answer that left just before a cut. The checkers must know that answer.
func TestObserverHearsEachAnswerBehindACut(t *testing.T) {
	if *suite == "" {
		t.Skip("SKIPPED: breaks a cluster, as root: make chaos-short")
	}
	need(t)
	c := newCluster(t, plan{})
	c.must(c.net.cut(c.net.everybody(), c.net.everybody()))
	const answers = 30
	for range answers {
		c.must(c.obs.others[2].nc.Publish("regent."+clusterName+".node.owner.pulse.witness", []byte(`{"session": "s", "witness": "w"}`)))
	}
	wait.For(t, "the observer has heard each answer", func() bool { return len(c.obs.allAnswers()["s"]) == answers })
}
