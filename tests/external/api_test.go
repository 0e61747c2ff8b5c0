//go:build linux

package external

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"path/filepath"
	"strconv"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nats.go/micro"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
)

// api sends requests to a node as a plain NATS client. It validates the replies
// against docs/schema.
type api struct {
	t       *testing.T
	nc      *nats.Conn
	schemas map[string]*jsonschema.Schema
}

func newAPI(t *testing.T, nc *nats.Conn) *api {
	t.Helper()
	files, err := filepath.Glob("../../docs/schema/*.json")
	if err != nil || len(files) == 0 {
		t.Fatalf("no schemas: %v", err)
	}
	c := jsonschema.NewCompiler()
	c.AssertFormat()
	a := &api{t: t, nc: nc, schemas: map[string]*jsonschema.Schema{}}
	for _, file := range files {
		s, err := c.Compile(file)
		if err != nil {
			t.Fatal(err)
		}
		name := filepath.Base(file)
		a.schemas[name[:len(name)-len(".json")]] = s
	}
	return a
}

// valid validates JSON text against the named schema.
func (a *api) valid(schema string, text []byte) error {
	a.t.Helper()
	s := a.schemas[schema]
	if s == nil {
		a.t.Fatalf("no schema %s", schema)
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(text))
	if err != nil {
		return err
	}
	return s.Validate(value)
}

// check fails the test if the JSON text does not match the named schema.
func (a *api) check(schema string, text []byte) {
	a.t.Helper()
	if err := a.valid(schema, text); err != nil {
		a.t.Errorf("%s is not a %s: %v", text, schema, err)
	}
}

// request sends a request to node1. It returns the reply and the error code
// from the reply's headers, or 0.
func (a *api) request(verb, body string) (reply *nats.Msg, code int) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 30*time.Second)
	defer cancel()
	reply, err := a.nc.RequestWithContext(ctx, "regent.default.api.node1=40lxw."+verb, []byte(body))
	if err != nil {
		a.t.Fatalf("%s %s: %v", verb, body, err)
	}
	if text := reply.Header.Get(micro.ErrorCodeHeader); text != "" {
		if code, err = strconv.Atoi(text); err != nil || reply.Header.Get(micro.ErrorHeader) == "" {
			a.t.Errorf("error headers of %s %s: %v", verb, body, reply.Header)
		}
	}
	return reply, code
}

// expect sends a request, checks the error code, and validates the reply
// against its schema. The request schema must accept exactly the requests that
// the node can parse.
func (a *api) expect(verb, body string, code int) {
	a.t.Helper()
	reply, got := a.request(verb, body)
	if got != code {
		a.t.Errorf("%s %s: code %d, want %d: %s", verb, body, got, code, reply.Data)
	}
	if fits := a.valid(verb+".request", []byte(body)) == nil; fits == (code == 400) {
		a.t.Errorf("%s %s: fits the schema: %v, but the node answers %d", verb, body, fits, code)
	}
	switch {
	case got != 0:
		a.check("error.reply", reply.Data)
	case verb == "status", verb == "config", verb == "cookie":
		a.check(verb+".reply", reply.Data)
	default:
		a.check("done.reply", reply.Data)
	}
}

// TestAPI checks everything that docs/nats.md promises to a client that uses only NATS and JSON.
func TestAPI(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	s := rig.StartServer(t, rig.JetStream)
	nc := natstest.Connect(t, s.URL(""))
	w := newWorld(t, "", "node1", "node2")
	for _, name := range w.names {
		w.node(name, "--server", s.URL(""))
	}
	w.waitUp(nc, "node1")
	w.waitUp(nc, "node2")
	a := newAPI(t, nc)
	a.expect("status", `{}`, 0)
	for _, what := range []string{"machine", "clock"} {
		reply, _ := a.request("status", `{"examine":"`+what+`"}`)
		a.check("examine.reply", reply.Data)
	}
	asides, _ := a.request("status", `{"examine":"aside"}`)
	a.check("aside.reply", asides.Data)
	a.expect("forget", `{"aside":"0123abcd"}`, 404)
	a.expect("forget", `{"aside":"/srv/www"}`, 400)
	a.expect("status", `{"examine":"all"}`, 400)
	a.expect("start", `{"app":"myapp","type":"transient"}`, 0)
	a.expect("start", `{"app":"myapp"}`, 409)
	a.expect("start", `{"app":"nosuchapp"}`, 404)
	a.expect("permit", `{"app":"myapp","permitted":true}`, 0) // the app is already permitted
	a.expect("takeover", `{"app":"myapp"}`, 409)
	a.expect("status", `{}`, 0)
	a.expect("stop", `{"app":"myapp"}`, 0)
	a.expect("stop", `{"app":"myapp"}`, 409)
	a.expect("stop", `{"app":"myapp","all":true}`, 0) // the app is already stopped
	a.expect("permit", `{"app":"myapp","permitted":false,"persist":true}`, 0)
	a.expect("permit", `{"app":"nosuchapp","permitted":false}`, 404)
	a.expect("reload", `{}`, 0)
	a.expect("reload", `{"plan":"unknown"}`, 409)
	a.expect("reset", `{"app":"myapp"}`, 0)
	a.expect("reset", `{"app":"nosuchapp"}`, 404)
	a.expect("stop", `{"app":"myapp","cluster":true,"reason":"a test","user":"alice"}`, 0)
	a.expect("restart", `{"app":"myapp"}`, 409)
	a.expect("pause", `{"for_ms":60000}`, 0)
	a.expect("drain", `{"node":"node1@lxw","force":true}`, 0)
	a.expect("status", `{}`, 0)
	a.expect("undrain", `{"node":"node1@lxw"}`, 0)
	a.expect("resume", `{}`, 0)
	a.expect("forget", `{"node":"node9@lxw"}`, 404)
	a.expect("load", `{"app":"myapp"}`, 0)
	a.expect("load", `{"app":"nosuchapp"}`, 404)
	a.expect("config", `{"apps":[{"app":"myapp","timeout_ms":null,"nodes":[["node1@lxw","node2@lxw"]]}]}`, 0)
	a.expect("cookie", `{}`, 0)
	a.expect("cookie", `{"use":"0123456789abcdef"}`, 409) // refused because it skips a step of the cookie rotation
	a.expect("status", `{}`, 0)
	for verb, bodies := range map[string][]string{
		"start":    {``, `{}`, `nonsense`, `[]`, `"myapp"`, `null`, `{"app":7}`, `{"app":"my app"}`, `{"app":"myapp","typ":"x"}`, `{"app":"myapp","type":"eternal"}`, `{"app":"myapp"} {}`, `{"app":"myapp"`},
		"stop":     {`{"app":""}`, `{"app":"myapp","all":"yes"}`, `{"all":true}`},
		"drain":    {`{}`, `{"node":"node1@lxw","for_ms":-1}`},
		"pause":    {`{"app":"my app"}`, `{"user":"a b"}`},
		"takeover": {`{"type":"permanent"}`, `{"app":"../../etc/passwd"}`},
		"permit":   {`{"app":"myapp"}`, `{"permitted":true}`, `{"app":"myapp","permitted":"no"}`},
		"load":     {`{}`, `{"app":"myapp","timeout_ms":-1}`, `{"app":"myapp","nodes":["node1@lxw"]}`},
		"config":   {`{}`, `{"apps":[]}`, `{"apps":[{"app":"myapp","timeout_ms":0,"nodes":[["node1@lxw"]],"takeover":"always"}]}`},
		"cookie":   {`{"also":"0123456789abcdef"}`, `{"use":"secret"}`, `{"use":7}`, `{"cookie":"x"}`},
		"status":   {`{"verbose":true}`},
	} {
		for _, body := range bodies {
			a.expect(verb, body, 400)
		}
	}
	if _, err := nc.Request("regent.default.api.node9=40lxw.status", nil, 5*time.Second); err != nats.ErrNoResponders {
		t.Errorf("a node that is not there: %v, want no responders", err)
	}
	w.waitEvents(`(?s)app_stopped.*Z +permit `, "--server", s.URL(""))
	a.events()
}

// events checks every event in the history.
func (a *api) events() {
	a.t.Helper()
	js, err := jetstream.New(a.nc)
	if err != nil {
		a.t.Fatal(err)
	}
	c, err := js.OrderedConsumer(a.t.Context(), "regent_default_events", jetstream.OrderedConsumerConfig{})
	if err != nil {
		a.t.Fatal(err)
	}
	batch, err := c.Fetch(1000, jetstream.FetchMaxWait(2*time.Second))
	if err != nil {
		a.t.Fatal(err)
	}
	types := map[string]int{}
	for msg := range batch.Messages() {
		a.check("event", msg.Data())
		var e struct{ Type, App, Node string }
		if err := json.Unmarshal(msg.Data(), &e); err != nil {
			a.t.Fatal(err)
		}
		types[e.Type]++
		if want := fmt.Sprintf("regent.default.event.%s.", e.Type); len(msg.Subject()) <= len(want) || msg.Subject()[:len(want)] != want {
			a.t.Errorf("subject %s of %s", msg.Subject(), msg.Data())
		}
	}
	for _, want := range []string{"node_up", "claimed", "app_starting", "app_started", "app_stopped", "permit"} {
		if types[want] == 0 {
			a.t.Errorf("no %s in the history: %v", want, types)
		}
	}
}
