package demo

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"runtime"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func (d *demo) heading(text string) { fmt.Fprintf(d.out, "\n%s\n", text) }

func (d *demo) say(format string, args ...any) {
	fmt.Fprintf(d.out, "T+%6.2fs  %s\n", time.Since(d.begun).Seconds(), fmt.Sprintf(format, args...))
}

// check ends the demo if err is not nil, as Fatal ends a test.
func (d *demo) check(err error) {
	if err != nil {
		d.err = err
		runtime.Goexit()
	}
}

func (d *demo) require(ok bool, format string, args ...any) { d.check(expect(ok, format, args...)) }

func expect(ok bool, format string, args ...any) error {
	if ok {
		return nil
	}
	return fmt.Errorf(format, args...)
}

// await calls look() until the result is nil. After the timeout, the demo fails.
func (d *demo) await(timeout time.Duration, expected string, look func() error) {
	deadline := time.Now().Add(timeout)
	for err := look(); err != nil; err = look() {
		d.require(time.Now().Before(deadline), "not seen within %v: %s. Instead: %w", timeout, expected, err)
		d.pause()
	}
}

// pause waits a moment. It ends the demo after Ctrl-C, or if a node has ended by itself.
func (d *demo) pause() {
	time.Sleep(20 * time.Millisecond)
	d.check(d.ctx.Err())
	for n, p := range d.nodes {
		if async.Closed(p.done) {
			d.require(p.signaled, "%s has ended: %s", n, p.ProcessState)
		}
	}
}

// instances reads the app's log. It ends the demo if the log shows a broken guarantee.
func (d *demo) instances() []instance {
	all, err := readLog(d.path(appLog))
	d.check(cmp.Or(err, checkOrder(all)))
	return all
}

// awaitStart waits until exactly one new instance runs on the node, and the record agrees.
func (d *demo) awaitStart(timeout time.Duration, startType string, on node.Name) {
	expected := fmt.Sprintf("a %s start on %v", startType, on)
	d.await(timeout, expected, func() error {
		started := d.instances()[d.starts:]
		if len(started) == 0 {
			return errors.New("the app's log does not show that a new instance has started")
		}
		in := started[0]
		d.require(len(started) == 1 && in.StartType == startType && in.Node == on,
			"expected %s, but the app's log has %v", expected, started)
		r, err := d.record()
		d.current, d.claim = in, r
		agrees := r.Owner == in.Node && r.Epoch == in.Epoch && r.Phase == "running"
		return cmp.Or(err, expect(agrees, "the app's log has %s, but %s", in, r))
	})
	d.starts++
}

// connect connects like any NATS client, with credentials from the cookie.
func (d *demo) connect() {
	cookie, err := cred.LoadCookie(d.path("cookie"), false)
	d.check(err)
	a, err := cred.Derive(cookie, "default")
	d.check(err)
	opts, err := a.Access(cred.Cluster).Options("regent demo")
	d.check(err)
	opts = append(opts, nats.DontRandomize(), nats.Timeout(time.Second),
		nats.MaxReconnects(-1), nats.ReconnectWait(50*time.Millisecond), nats.ReconnectJitter(0, 0),
		nats.PingInterval(time.Second), nats.MaxPingsOutstanding(2),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {})) // errors are normal here; the default handler prints them
	urls := fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", d.firstPort, d.firstPort+1, d.firstPort+2)
	d.await(10*time.Second, "node1@localhost has a NATS server", func() error {
		d.nc, err = nats.Connect(urls, opts...)
		return err
	})
}

const requestTimeout = 400 * time.Millisecond

func (d *demo) status() (doc status.Document, err error) {
	ctx, cancel := context.WithTimeout(d.ctx, 2*requestTimeout)
	defer cancel()
	client := service.Client{Conn: d.nc, Cluster: "default"}
	err = client.Call(ctx, node1, service.Request{Verb: service.VerbStatus}, &doc)
	return doc, err
}

func nodesIn(doc status.Document, state status.NodeState) []node.Name {
	return doc.NodesWhere(func(n status.Node) bool { return n.State == state })
}

// record has the fields of the app's record that the demo needs.
type record struct {
	Owner   node.Name `json:"owner"`
	Epoch   uint64    `json:"epoch"`
	Session string    `json:"session"`
	Phase   string    `json:"phase"`
	Want    string    `json:"want"`
}

func (r record) String() string {
	if r.Owner == "" {
		return fmt.Sprintf("the record names no owner (epoch %d, want %s)", r.Epoch, r.Want)
	}
	return fmt.Sprintf("the record names %s (epoch %d, %s)", r.Owner, r.Epoch, r.Phase)
}

// record reads the app's record, like "nats kv get".
func (d *demo) record() (r record, err error) {
	ctx, cancel := context.WithTimeout(d.ctx, requestTimeout)
	defer cancel()
	js, err := jetstream.New(d.nc)
	d.check(err)
	bucket, err := js.KeyValue(ctx, "regent_default")
	if err != nil {
		return r, err
	}
	entry, err := bucket.Get(ctx, "app.myapp")
	if err == nil {
		err = json.Unmarshal(entry.Value(), &r)
	}
	return r, err
}
