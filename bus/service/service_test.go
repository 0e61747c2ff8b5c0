package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/micro"
	"go.uber.org/goleak"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/virtual"
)

const testCluster bus.Cluster = "default"

type handler func(context.Context, Call) (any, error)

// startServer runs a real server until the test ends, and then checks for leaks.
func startServer(t *testing.T) *server.Server {
	t.Helper()
	t.Cleanup(func() { goleak.VerifyNone(t) })
	return natstest.Start(t, &server.Options{})
}

func dial(t *testing.T, s *server.Server) *bus.Conn {
	t.Helper()
	access := cred.Access{Server: s.ClientURL()}
	if s.Addr() == nil { // the server runs in virtual time
		access = cred.Access{InProcess: s}
	}
	c, err := bus.Dial(t.Context(), access, bus.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// serve runs a node's service with a connection of its own.
func serve(t *testing.T, s *server.Server, n node.Name, h handler, change ...func(*Options)) (*Service, *bus.Conn) {
	t.Helper()
	conn := dial(t, s)
	o := Options{Conn: conn.NATS(), Cluster: testCluster, Node: n, Version: "1.2.3", Handle: h}
	o.Logger, o.CanWrite, o.OnBusy = slog.New(slog.DiscardHandler), func() bool { return true }, func() {}
	for _, f := range change {
		f(&o)
	}
	stop, err := bus.New(conn, o.Cluster, n, "agent").AnswerPings()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	svc, err := Start(o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := svc.Stop(); err != nil {
			t.Errorf("stop: %v", err)
		}
	})
	if err := conn.NATS().Flush(); err != nil {
		t.Fatal(err)
	}
	return svc, conn
}

func client(t *testing.T, s *server.Server) Client {
	t.Helper()
	return Client{Conn: dial(t, s).NATS(), Cluster: testCluster}
}

// patient returns a context with a timeout, so that a test fails instead of hanging.
func patient(t *testing.T) context.Context {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
	t.Cleanup(cancel)
	return ctx
}

func echo(_ context.Context, c Call) (any, error) {
	return map[string]any{"verb": c.Verb, "request": c.Request}, nil
}

func TestEveryVerbReachesTheHandler(t *testing.T) {
	s := startServer(t)
	serve(t, s, "a@h", handler(echo))
	c := client(t, s)
	for _, tt := range []struct {
		request Request
		want    string
	}{
		{Request{Verb: VerbStatus}, `{}`},
		{Request{Verb: VerbStart, App: "x"}, `{"app":"x"}`},
		{Request{Verb: VerbStart, App: "x", Type: "permanent"}, `{"app":"x","type":"permanent"}`},
		{Request{Verb: VerbStop, App: "x", All: true}, `{"app":"x","all":true}`},
		{Request{Verb: VerbTakeover, App: "x"}, `{"app":"x"}`},
		{Request{Verb: VerbPermit, App: "x", Permitted: new(false)}, `{"app":"x","permitted":false}`},
	} {
		var got struct {
			Schema  int
			Verb    string
			Request json.RawMessage
		}
		err := c.Call(patient(t), "a@h", tt.request, &got)
		if err != nil || got.Schema != 1 || got.Verb != tt.request.Verb || string(got.Request) != tt.want {
			t.Errorf("%v: %+v (%s), %v", tt.request, got, got.Request, err)
		}
	}
}

func TestErrorsKeepTheirCode(t *testing.T) {
	s := startServer(t)
	var mu sync.Mutex
	var fail error
	serve(t, s, "a@h", handler(func(context.Context, Call) (any, error) {
		mu.Lock()
		defer mu.Unlock()
		return nil, fail
	}))
	c := client(t, s)
	for _, tt := range []struct {
		err         error
		code        int
		description string
	}{
		{Errorf(CodeUnavailable, "no quorum"), 503, "no quorum"},
		{fmt.Errorf("start: %w", Errorf(CodeUnknown, "no such node")), 404, "no such node"},
		{&machine.Refusal{Kind: machine.RefuseAlreadyStarted, Reason: "x"}, 409, "already started: x"},
		{&machine.Refusal{Kind: machine.RefuseNotRunning}, 409, "not running distributed"},
		{&machine.Refusal{Kind: machine.RefuseNotLoaded}, 404, "not loaded"},
		{&machine.Refusal{Kind: machine.RefuseUndefined}, 404, "undefined app"},
		{&machine.Refusal{Kind: machine.RefuseBadType}, 400, "bad type"},
		{context.DeadlineExceeded, 503, "the request was given up: context deadline exceeded"},
		{errors.New("disk\r\nNats-Service-Error-Code: 200\x1b"), 500, "disk  Nats-Service-Error-Code: 200"},
		{errors.New(""), 500, "no reason given"},
	} {
		mu.Lock()
		fail = tt.err
		mu.Unlock()
		err := c.Call(patient(t), "a@h", Request{Verb: VerbStatus}, nil)
		got, ok := errors.AsType[*Error](err)
		if !ok || got.Code != tt.code || got.Description != tt.description {
			t.Errorf("%v came as %#v", tt.err, err)
		}
		if r, ok := tt.err.(*machine.Refusal); ok && !errors.Is(err, r.Kind) {
			t.Errorf("%v has lost its reason: %#v", r, err)
		}
	}
}

// Check both the headers and the body of an error reply, because the nats command-line tool shows
// both.
func TestErrorReplyHasHeadersAndBody(t *testing.T) {
	s := startServer(t)
	serve(t, s, "a@h", handler(func(context.Context, Call) (any, error) {
		return nil, Errorf(CodeRefused, "already started: x")
	}))
	nc := dial(t, s).NATS()
	for subject, want := range map[string][3]string{
		testCluster.API("a@h", VerbStart):  {"409", "already started: x", `{"app":"x"}`},
		testCluster.API("a@h", VerbPermit): {"400", `field "permitted" is missing`, `{"app":"x"}`},
	} {
		msg, err := nc.Request(subject, []byte(want[2]), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		body := fmt.Sprintf(`{"schema":1,"code":%s,"error":%q}`, want[0], want[1])
		if msg.Header.Get(micro.ErrorCodeHeader) != want[0] || msg.Header.Get(micro.ErrorHeader) != want[1] || string(msg.Data) != body {
			t.Errorf("%s: %v %s", subject, msg.Header, msg.Data)
		}
	}
}

func TestBadRequestsNeverReachTheHandler(t *testing.T) {
	s := startServer(t)
	serve(t, s, "a@h", handler(func(_ context.Context, c Call) (any, error) {
		t.Errorf("%+v reached the handler", c.Request)
		return nil, nil
	}))
	nc := dial(t, s).NATS()
	for _, tt := range []struct{ verb, body, want string }{
		{VerbStart, ``, `"app" is missing`},
		{VerbStart, `{}`, `"app" is missing`},
		{VerbStart, `hello`, "not a JSON object"},
		{VerbStart, `["x"]`, "not a JSON object"},
		{VerbStart, `null`, "not a JSON object"},
		{VerbStart, "\x00\xff", "not a JSON object"},
		{VerbStart, `{"app":"x"`, "cut off"},
		{VerbStart, `{"app":"x"}{"app":"y"}`, "follows"},
		{VerbStart, `{"app":"x","colour":"red"}`, `"colour"`},
		{VerbStart, `{"app":7}`, `"app"`},
		{VerbStart, `{"app":"no.dots"}`, `'.' is not allowed`},
		{VerbStart, `{"app":"x","type":"eternal"}`, "eternal"},
		{VerbStop, `{"app":"x","all":"yes"}`, `"all"`},
		{VerbTakeover, `{"app":"x","to":"b@h"}`, `"to"`},
		{VerbPermit, `{"app":"x"}`, `"permitted"`},
		{VerbPermit, `{"app":"x","permitted":null}`, `"permitted"`},
		{VerbStatus, `{"app":"x"}`, `"app"`},
		{VerbStart, `{"app":"` + strings.Repeat("x", requestMax) + `"}`, "more than"},
		{VerbStart, strings.Repeat(`{"app":`, 5000), "cut off"},
	} {
		msg, err := nc.Request(testCluster.API("a@h", tt.verb), []byte(tt.body), time.Minute)
		if err != nil {
			t.Fatal(err)
		}
		e, ok := errors.AsType[*Error](decodeReply(msg, nil))
		if !ok || e.Code != CodeBadRequest || !strings.Contains(e.Description, tt.want) {
			t.Errorf("%s %.40s: %v", tt.verb, tt.body, decodeReply(msg, nil))
		}
	}
}

// blocking is a handler that blocks each start request until the context ends.
type blocking struct{ entered chan struct{} }

func (b blocking) Do(ctx context.Context, c Call) (any, error) {
	if c.Verb != VerbStart {
		return nil, nil
	}
	b.entered <- struct{}{}
	<-ctx.Done()
	return nil, ctx.Err()
}

func TestBlockedStartsDelayNoOtherRequest(t *testing.T) {
	s := startServer(t)
	b := blocking{make(chan struct{}, parallelMax)}
	svc, _ := serve(t, s, "a@h", b.Do)
	c := client(t, s)
	ctx := patient(t)
	replies := make(chan error, parallelMax)
	for range parallelMax {
		go func() { replies <- c.Call(ctx, "a@h", Request{Verb: VerbStart, App: "x"}, nil) }()
	}
	for range parallelMax {
		<-b.entered
	}
	if err := c.Call(ctx, "a@h", Request{Verb: VerbStatus}, nil); err != nil {
		t.Errorf("status: %v", err)
	}
	err := c.Call(ctx, "a@h", Request{Verb: VerbStart, App: "x"}, nil)
	if e, ok := errors.AsType[*Error](err); !ok || e.Code != CodeUnavailable || !strings.Contains(e.Description, "busy") {
		t.Errorf("one too many: %v", err)
	}

	if err := svc.Stop(); err != nil {
		t.Fatal(err)
	}
	for range parallelMax {
		if e, ok := errors.AsType[*Error](<-replies); !ok || e.Code != CodeUnavailable || !strings.Contains(e.Description, "stopping") {
			t.Fatalf("a start that was cut short: %v", e)
		}
	}
}

func TestCallToStoppedServiceReturnsErrNoNode(t *testing.T) {
	s := startServer(t)
	svc, _ := serve(t, s, "a@h", handler(echo))
	c := client(t, s)
	if err := svc.Stop(); err != nil {
		t.Fatal(err)
	}
	for {
		err := c.Call(patient(t), "a@h", Request{Verb: VerbStatus}, nil)
		if errors.Is(err, ErrNoNode) {
			break
		}
		// The node answers CodeUnavailable until the server has removed the subscription.
		if e, ok := errors.AsType[*Error](err); !ok || e.Code != CodeUnavailable {
			t.Fatalf("%v", err)
		}
	}
	if err := svc.SetSession("s2"); err == nil {
		t.Error("a stopped service took a new session")
	}
}

func TestCallWithoutReceiverReturnsErrNoNode(t *testing.T) {
	s := startServer(t)
	serve(t, s, "a@h", handler(echo))
	c := client(t, s)
	if err := c.Call(patient(t), "b@h", Request{Verb: VerbStatus}, nil); !errors.Is(err, ErrNoNode) {
		t.Errorf("other node: %v", err)
	}
	if err := c.Call(patient(t), "a@h", Request{Verb: "dance"}, nil); !errors.Is(err, ErrNoNode) {
		t.Errorf("unknown verb: %v", err)
	}
	c.Cluster = "other"
	if err := c.Call(patient(t), "a@h", Request{Verb: VerbStatus}, nil); !errors.Is(err, ErrNoNode) {
		t.Errorf("other cluster: %v", err)
	}
}

func TestMissingReplyReturnsErrUnanswered(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		s := v.NATS()
		b := blocking{make(chan struct{}, 10)}
		_, conn := serve(t, s, "a@h", b.Do)
		c := client(t, s)
		ctx, cancel := context.WithCancelCause(patient(t))
		go func() { <-b.entered; cancel(context.DeadlineExceeded) }() // a timer could fire before the request is sent
		err := c.Call(ctx, "a@h", Request{Verb: VerbStart, App: "x"}, nil)
		if !errors.Is(err, ErrUnanswered) || !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("deadline: %v", err)
		}

		// A call without a deadline must notice that the node has ended.
		lost := make(chan error, 1)
		patience := patient(t)
		go func() { lost <- c.Call(patience, "a@h", Request{Verb: VerbStart, App: "x"}, nil) }()
		<-b.entered
		conn.Close()
		if err := <-lost; !errors.Is(err, ErrUnanswered) || !errors.Is(err, errNodeDown) {
			t.Errorf("node gone: %v", err)
		}
	})
}

func TestRestartedNodeIsNoticed(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		s := v.NATS()
		b := blocking{make(chan struct{}, 10)}
		_, conn := serve(t, s, "a@h", b.Do)
		c := client(t, s)
		lost := make(chan error, 1)
		patience := patient(t)
		pinged, err := c.Conn.SubscribeSync(testCluster.Ping("a@h"))
		if err != nil {
			t.Fatal(err)
		}
		defer pinged.Unsubscribe()
		go func() { lost <- c.Call(patience, "a@h", Request{Verb: VerbStart, App: "x"}, nil) }()
		<-b.entered
		// Ping twice: when the second ping arrives, the old node process has answered the first. The restarted node answers
		// all later pings.
		for range 2 {
			if _, err := pinged.NextMsgWithContext(patience); err != nil {
				t.Fatal(err)
			}
		}
		stop, err := bus.New(dial(t, s), testCluster, "a@h", "agent-2").AnswerPings()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(stop)
		conn.Close()
		if err := <-lost; !errors.Is(err, ErrUnanswered) || !errors.Is(err, errRestarted) && !errors.Is(err, errNodeDown) {
			t.Errorf("%v", err)
		}
	})
}

func TestDiscover(t *testing.T) {
	s := startServer(t)
	serve(t, s, "b@h", handler(echo), func(o *Options) { o.Version = "development" })
	svc, _ := serve(t, s, "a@h", handler(echo))
	serve(t, s, "x@h", handler(echo), func(o *Options) { o.Cluster = "other" })
	c := client(t, s)
	liar, err := c.Conn.Subscribe("$SRV.INFO.regent", func(m *nats.Msg) {
		for _, lie := range []string{``, `[]`, `{"name":"regent","metadata":{"cluster":"default","node":"nonsense"}}`, `{"name":"other","metadata":{"cluster":"default","node":"z@h"}}`} {
			if err := m.Respond([]byte(lie)); err != nil {
				t.Errorf("lie: %v", err)
			}
		}
	})
	if err != nil {
		t.Fatal(err)
	}
	defer liar.Unsubscribe()
	for ctx, got := patient(t), ""; got != "a@h, b@h"; got = discovered(t, c) {
		if ctx.Err() != nil || !slices.Contains([]string{"", "a@h", "b@h"}, got) { // Discover may miss a slow node
			t.Fatalf("found %s", got)
		}
	}

	if err := svc.SetSession("s2"); err != nil {
		t.Fatal(err)
	}
	if err := c.Call(patient(t), "a@h", Request{Verb: VerbStatus}, nil); err != nil {
		t.Errorf("after the change of session: %v", err)
	}
	patience := patient(t) // the old service instance takes a moment to unsubscribe
	for discovered(t, c) != "a@h, b@h" || svc.instance.Info().Metadata["session"] != "s2" {
		if patience.Err() != nil {
			t.Fatal("the new session is not shown")
		}
	}
}

func discovered(t *testing.T, c Client) string {
	t.Helper()
	found, err := c.Discover(patient(t))
	if err != nil {
		t.Fatal(err)
	}
	var lines []string
	for _, i := range found {
		lines = append(lines, string(i))
	}
	return strings.Join(lines, ", ")
}

func TestDiscoverWithoutNodesIsEmpty(t *testing.T) {
	s := startServer(t)
	if found, err := client(t, s).Discover(patient(t)); err != nil || len(found) != 0 {
		t.Errorf("%v, %v", found, err)
	}
}

// A change of session must not lose or repeat a request.
func TestRequestsSurviveAChangeOfSession(t *testing.T) {
	s := startServer(t)
	var mu sync.Mutex
	done := 0
	svc, _ := serve(t, s, "a@h", handler(func(context.Context, Call) (any, error) {
		mu.Lock()
		defer mu.Unlock()
		done++
		return nil, nil
	}))
	c := client(t, s)
	const calls = 300
	result := make(chan error, 1)
	ctx := patient(t)
	go func() {
		for range calls {
			if err := c.Call(ctx, "a@h", Request{Verb: VerbStatus}, nil); err != nil {
				result <- err
				return
			}
		}
		result <- nil
	}()
	for i := range 20 {
		if err := svc.SetSession(policy.Session(fmt.Sprint("s", i))); err != nil {
			t.Fatal(err)
		}
	}
	if err := <-result; err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	if done != calls {
		t.Errorf("%d calls were done %d times", calls, done)
	}
}

func TestRepliesAreObjectsWithASchema(t *testing.T) {
	for _, tt := range []struct {
		reply any
		want  string
	}{
		{nil, `{"schema":1}`},
		{struct{}{}, `{"schema":1}`},
		{map[string]int{"a": 1}, `{"schema":1,"a":1}`},
		{map[string]int{"schema": 2}, `{"schema":2}`},
		{json.RawMessage(`{"b":{}}`), `{"schema":1,"b":{}}`},
	} {
		if got := encodeReply(tt.reply, false).Data; string(got) != tt.want {
			t.Errorf("%v: %s, want %s", tt.reply, got, tt.want)
		}
	}
	for _, reply := range []any{[]int{1}, "text", make(chan int), (*Request)(nil)} {
		if got := encodeReply(reply, false); Code(decodeReply(got, nil)) != CodeInternal {
			t.Errorf("%v: %s, want an error", reply, got.Data)
		}
	}
}

// Large replies are compressed if the client asks for that. Other clients get an error that says how to
// ask.
func TestLargeRepliesAreCompressedOnRequest(t *testing.T) {
	s := startServer(t)
	text := strings.Repeat("x", 2<<20)
	serve(t, s, "a@h", handler(func(context.Context, Call) (any, error) {
		return map[string]string{"x": text}, nil
	}))
	c := client(t, s)
	var got struct{ X string }
	if err := c.Call(patient(t), "a@h", Request{Verb: VerbStatus}, &got); err != nil || got.X != text {
		t.Errorf("%d bytes, %v", len(got.X), err)
	}
	msg, err := c.Conn.RequestWithContext(patient(t), testCluster.API("a@h", VerbStatus), nil)
	if err != nil {
		t.Fatal(err)
	}
	if e, ok := errors.AsType[*Error](decodeReply(msg, nil)); !ok || e.Code != CodeTooLarge || !strings.Contains(e.Description, "Accept-Encoding: gzip") {
		t.Errorf("%v", decodeReply(msg, nil))
	}
}

func TestServiceVersionIsAlwaysSemantic(t *testing.T) {
	s := startServer(t)
	for in, want := range map[string]string{
		"1.2.3": "1.2.3", "v1.2.3": "1.2.3", "v1.2.3-rc.1+abc": "1.2.3-rc.1+abc", "1.2.3-0": "1.2.3-0",
		"": "0.0.0", "development": "0.0.0", "1.2": "0.0.0", "01.2.3": "0.0.0", "1.2.3-01": "0.0.0", "1.2.3 x": "0.0.0",
	} {
		svc, _ := serve(t, s, "a@h", echo, func(o *Options) { o.Version = in })
		if got := svc.instance.Info(); got.Version != want || got.Metadata["version"] != in {
			t.Errorf("version %q: %+v, want %q", in, got, want)
		}
	}
}

func TestOneLoginCannotBlockOthers(t *testing.T) {
	release := make(chan struct{})
	defer close(release)
	svc, _ := serve(t, startServer(t), "a@h", func(context.Context, Call) (any, error) { <-release; return nil, nil })
	ask := func(login string) error { return svc.accept(VerbStatus, &nats.Msg{Reply: "inbox"}, Asker{Key: login}) }
	for range loginParallelMax {
		if err := ask("bob"); err != nil {
			t.Fatal(err)
		}
	}
	if err := ask("bob"); err == nil {
		t.Error("bob may send one request too many")
	}
	if err := ask("alice"); err != nil {
		t.Errorf("alice: %v", err)
	}
	release <- struct{}{}
	release <- struct{}{} // at least one of the two released requests is bob's
	for ctx := patient(t); ask("bob") != nil; {
		if !bus.Sleep(ctx, time.Millisecond) {
			t.Fatal("a finished request of bob still counts")
		}
	}
}

// A node executes a repeated request only once, unless the first attempt failed with CodeUnavailable.
func TestRepeatedRequestRunsOnce(t *testing.T) {
	s := startServer(t)
	entered, ready, first := make(chan int, 9), make(chan struct{}), make(chan bool, 9)
	var times atomic.Int64
	svc, _ := serve(t, s, "a@h", handler(func(ctx context.Context, c Call) (any, error) {
		first <- c.First()
		if times.Add(1) == 1 {
			return nil, Errorf(CodeUnavailable, "no quorum")
		}
		entered <- 1
		<-ready
		return map[string]int{"n": int(times.Load())}, nil
	}))
	c := client(t, s)
	c.id = "one"
	stop := func(ctx context.Context) (n int, err error) {
		var reply struct{ N int }
		err = c.Call(ctx, "a@h", Request{Verb: VerbStop, App: "x"}, &reply)
		return reply.N, err
	}
	if _, err := stop(patient(t)); err == nil {
		t.Fatal("it was done without a quorum")
	}
	short, cancel := context.WithCancel(t.Context())
	go func() { <-entered; cancel() }()
	if _, err := stop(short); !errors.Is(err, ErrUnanswered) {
		t.Fatal(err)
	}
	waiting := func() string {
		svc.mu.Lock()
		defer svc.mu.Unlock()
		return slices.Collect(maps.Values(svc.jobs))[0].replyTo.subject
	}
	before := waiting()
	go func() {
		for waiting() == before {
			time.Sleep(time.Millisecond)
		}
		close(ready)
	}()
	for _, what := range []string{"while it is done", "afterwards"} {
		if n, err := stop(patient(t)); err != nil || n != 2 {
			t.Errorf("%s: %d, %v", what, n, err)
		}
	}
	if one, two := <-first, <-first; !one || two || len(first) > 0 {
		t.Errorf("it was done %d times, and told %v, %v", times.Load(), one, two)
	}
	if err := c.Call(patient(t), "a@h", Request{Verb: VerbStop, App: "y"}, &struct{}{}); err != nil || len(first) != 1 || !<-first {
		t.Errorf("another command under the same name was taken for a repeat: %v", err)
	}
}

// Client.Call sends no keepalives. So a node that can't write gives up a request, unless it has taken effect.
func TestRequestThatTookEffectOutlastsASilentCaller(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		s := v.NATS()
		entered, release := make(chan struct{}, 2), make(chan struct{})
		serve(t, s, "a@h", handler(func(ctx context.Context, c Call) (any, error) {
			if c.Verb == VerbRestart {
				c.TookEffect()
			}
			entered <- struct{}{}
			select {
			case <-release:
			case <-ctx.Done():
			}
			return nil, context.Cause(ctx)
		}), func(o *Options) { o.CanWrite = func() bool { return false } })
		restarter, stopper, restarted := client(t, s), client(t, s), make(chan error, 1)
		restarter.id, stopper.id = "one", "two"
		go func() { restarted <- restarter.Call(patient(t), "a@h", Request{Verb: VerbRestart, App: "x"}, nil) }()
		<-entered
		if err := stopper.Call(patient(t), "a@h", Request{Verb: VerbStop, App: "x"}, nil); Code(err) != CodeUnavailable {
			t.Errorf("the stop has ended with %v", err)
		}
		close(release)
		if err := <-restarted; err != nil {
			t.Errorf("the restart has ended with %v", err)
		}
	})
}

// The node has stored a drain, and then loses its quorum. A second drain could undo a later undrain.
func TestRequestThatTookEffectIsNotRepeatedAfterALostQuorum(t *testing.T) {
	s := startServer(t)
	var times atomic.Int64
	serve(t, s, "a@h", handler(func(_ context.Context, c Call) (any, error) {
		times.Add(1)
		c.TookEffect()
		return nil, Errorf(CodeUnavailable, "stored, but no quorum")
	}))
	c := client(t, s)
	c.id = "one"
	for range 2 {
		if err := c.Call(patient(t), "a@h", Request{Verb: VerbDrain, Node: "b@h"}, nil); Code(err) != CodeUnavailable || times.Load() != 1 {
			t.Errorf("done %d times: %v", times.Load(), err)
		}
	}
}

// A busy node refuses a request. The node must treat the retry as a new request, so that the history
// records it.
func TestRetryAfterBusyCountsAsFirstRequest(t *testing.T) {
	s := startServer(t)
	first, release := make(chan bool, 2*parallelMax), make(chan struct{})
	serve(t, s, "a@h", handler(func(ctx context.Context, c Call) (any, error) {
		first <- c.First()
		<-release
		return nil, nil
	}))
	c := client(t, s)
	for range parallelMax {
		go func() { _ = c.Call(t.Context(), "a@h", Request{Verb: VerbStart, App: "slow"}, nil) }()
		<-first
	}
	c.id = "one"
	if err := c.Call(patient(t), "a@h", Request{Verb: VerbStart, App: "x"}, nil); Code(err) != CodeUnavailable {
		t.Fatalf("with all places taken: %v", err)
	}
	close(release)
	for c.Call(patient(t), "a@h", Request{Verb: VerbStart, App: "x"}, nil) != nil {
		time.Sleep(time.Millisecond)
	}
	if !<-first {
		t.Error("it is taken for a repetition")
	}
}

// Clients can't fill the memory of a node with request IDs.
func TestMemoryForRequestIDsIsLimited(t *testing.T) {
	s := startServer(t)
	svc, _ := serve(t, s, "a@h", handler(func(context.Context, Call) (any, error) { return nil, nil }))
	c := client(t, s)
	for name, refused := range map[string]bool{strings.Repeat("n", idMax): false, strings.Repeat("n", idMax+1): true} {
		c.id = name
		if err := c.Call(patient(t), "a@h", Request{Verb: VerbStop, App: "x"}, nil); (err != nil) != refused {
			t.Errorf("%d bytes: %v", len(name), err)
		}
		if err := c.Call(patient(t), "a@h", Request{Verb: VerbStatus}, nil); err != nil {
			t.Error(err)
		}
	}
	if n := len(svc.jobs); n != 1 {
		t.Errorf("it remembers %d requests", n)
	}
}

// Validating a large specification takes seconds and blocks the next request. A read-only user must
// not be able to trigger that validation.
func TestFieldsOfOtherVerbsAreNotDecoded(t *testing.T) {
	r, err := parseRequest(VerbStatus, []byte(`{"apps":[{"app":"x","nodes":[["n@h"]]}]}`))
	if err == nil || r.Apps != nil {
		t.Errorf("decoded %v, error %v", r.Apps, err)
	}
}

func TestResultIsUnknownIfTheNodeDiesWithTheCommand(t *testing.T) {
	virtual.Test(t, func(t *testing.T, v *virtual.Server) {
		s := v.NATS()
		dying := dial(t, s)
		if _, err := dying.NATS().Subscribe(testCluster.API("a@h", VerbStop), func(*nats.Msg) { dying.NATS().Close() }); err != nil || dying.NATS().Flush() != nil {
			t.Fatal(err)
		}
		c := Client{Conn: dial(t, s).NATS(), Cluster: testCluster}
		if err := c.Do(patient(t), "a@h", Request{Verb: VerbStop, App: "web"}, nil); !errors.Is(err, ErrUnanswered) || errors.Is(err, ErrNoNode) {
			t.Errorf("the error is: %v", err)
		}
	})
}
