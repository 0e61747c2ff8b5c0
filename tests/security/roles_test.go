package security

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// person is a user with a role who uses a NATS client instead of regent.
type person struct {
	*nats.Conn
	key     string
	refused chan string // errors from the server about refused requests
}

func (c *cluster) asPerson(t *testing.T, r access.Role) person {
	t.Helper()
	l, err := c.authority.NewLogin(cred.Grant{Name: "mallory", Role: r})
	if err != nil {
		t.Fatal(err)
	}
	p := person{key: l.Key(), refused: make(chan string, 100)}
	p.Conn = connect(t, c.nodes[0].Unstable().URL(), nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { p.refused <- err.Error() }))
	return p
}

// may reports whether the servers accept a request to n1. The request is
// invalid, so no node acts on it.
func (p person) may(t *testing.T, verb string) bool {
	t.Helper()
	subject := "regent.default.api.node1=40lxw." + verb + "." + p.key
	answer := make(chan error, 1)
	go func() {
		_, err := p.Request(subject, []byte(`{"nonsense":1}`), wait.Patience)
		answer <- err
	}()
	for {
		select {
		case err := <-answer:
			if err != nil && !errors.Is(err, nats.ErrNoResponders) {
				t.Fatalf("%s: %v", verb, err)
			}
			return err == nil
		case why := <-p.refused:
			if strings.Contains(why, subject) {
				return false
			}
		}
	}
}

// TestRolesAreEnforced: the servers must let each role send only the requests
// that it needs. A user must also be unable to set a reply subject on which the
// role may not publish.
func TestRolesAreEnforced(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	node := c.asNode(t, c.nodes[1].Unstable().URL())
	nodes := listen(t, node)
	for _, r := range access.Roles {
		p := c.asPerson(t, r)
		for _, v := range service.Verbs() {
			if got, want := p.may(t, v), slices.Contains(r.Verbs(), v); got != want {
				t.Errorf("%s may %s: %t, want %t", r, v, got, want)
			}
		}
		other := c.asPerson(t, r)
		if err := p.Publish("regent.default.api.node1=40lxw.status."+other.key, nil); err != nil {
			t.Fatal(err)
		}
		select {
		case why := <-p.refused:
			if !strings.Contains(why, other.key) {
				t.Errorf("%s asks in the name of another: %s", r, why)
			}
		case <-time.After(wait.Patience):
			t.Errorf("%s can ask in the name of another", r)
		}
		for _, secret := range []string{"regent.default.inspect.>", "regent.default.kv.>", "$KV.regent_default.>", "regent.default.node.>", ">"} {
			if _, err := p.SubscribeSync(secret); err != nil {
				t.Fatal(err)
			}
			if why := <-p.refused; !strings.Contains(why, secret) {
				t.Errorf("%s listens to %s: %s", r, secret, why)
			}
		}
		// Send every allowed request with each forbidden subject as its reply
		// subject.
		for _, request := range []string{
			"regent.default.api.node1=40lxw.status." + p.key, "regent.default.node.node1=40lxw.ping", "$SRV.INFO.regent",
			"$JS.regent.API.STREAM.INFO.KV_regent_default", "$JS.regent.API.STREAM.INFO.regent_default_events", "$JS.regent.API.DIRECT.GET.regent_default_events",
			"$JS.regent.API.CONSUMER.MSG.NEXT.regent_default_events.none",
		} {
			body := ""
			if strings.Contains(request, "DIRECT.GET") {
				body = `{"seq":1}`
			}
			for _, target := range []string{"$KV.regent_default.mallory", "regent.default.node.node1=40lxw.mallory", "regent.default.api.node1=40lxw.login", "regent.default.api.node1=40lxw.cookie"} {
				if err := p.PublishMsg(&nats.Msg{Subject: request, Reply: target, Data: []byte(body)}); err != nil {
					t.Fatal(err)
				}
			}
		}
		p.pullsOnlyItsOwn(t, node, r)
		// Servers and nodes handle requests in order, so this one comes after the attacks.
		if _, err := p.Request("regent.default.api.node1=40lxw.status."+p.key, nil, wait.Patience); err != nil {
			t.Fatal(err)
		}
	}
	if err := node.Publish("regent.default.said.last", nil); err != nil {
		t.Fatal(err)
	}
	nodes.wait(t, "regent.default.said.last")
	for _, word := range []string{".mallory ", ".login ", ".cookie "} {
		if nodes.heard(word) {
			t.Errorf("somebody with a role sent %q into the cluster's account:\n%s", word, nodes.lines(word))
		}
	}
	doc, err := c.nodes[0].Status(t.Context())
	if err != nil || len(doc.Apps) != 1 || doc.Apps[0].State != status.AppRunning || doc.Apps[0].Epoch != c.app.Epoch {
		t.Errorf("after the attacks: %+v, %v", doc, err)
	}
}

// pullsOnlyItsOwn checks that a person gets the history through a consumer of the role, and nothing from a consumer of somebody else.
func (p person) pullsOnlyItsOwn(t *testing.T, node *nats.Conn, r access.Role) {
	t.Helper()
	const stream, config = "regent_default_events", `{"stream_name":"regent_default_events","config":{"ack_policy":"none"}}`
	for name, want := range map[string]string{"own": `"type":`, "foreign": "may only read"} {
		creator, api := p.Conn, "$JS.regent.API"
		if name == "foreign" {
			creator, api = node, "$JS.API"
		}
		consumer := stream + "." + name + "-" + string(r)
		inbox, err := p.SubscribeSync(cred.InspectionInbox(r, "default") + "." + name)
		rig.Check(t, err)
		wait.Seeing(t, "a pull from "+consumer+" gets "+want, func() (string, bool) {
			_, _ = creator.Request(api+".CONSUMER.CREATE."+consumer, []byte(config), time.Second) // the pull shows the result
			rig.Check(t, p.PublishRequest("$JS.regent.API.CONSUMER.MSG.NEXT."+consumer, inbox.Subject, nil))
			m, err := inbox.NextMsg(time.Second)
			if err != nil {
				return err.Error(), false
			} else if name == "foreign" && strings.Contains(m.Subject, ".event.") {
				t.Fatalf("%s has taken a message from %s", r, consumer)
			}
			return string(m.Data), strings.Contains(string(m.Data), want)
		})
	}
}

// permit sends a harmless command to n1, and returns the code of the error.
func (p person) permit(t *testing.T, header nats.Header) string {
	t.Helper()
	m, err := p.RequestMsg(&nats.Msg{Subject: "regent.default.api.node1=40lxw.permit." + p.key, Header: header, Data: []byte(`{"app":"myapp","permitted":true}`)}, wait.Patience)
	if err != nil {
		t.Fatal(err)
	}
	return m.Header.Get("Nats-Service-Error-Code")
}

func TestHeadersCanNotHideWhoSentACommand(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	p := startCluster(t).asPerson(t, access.Operator)
	wait.For(t, "the command works", func() bool { return p.permit(t, nats.Header{"Nats-Request-Info": {"{}"}}) == "" })
	wait.For(t, "the command is refused", func() bool { return p.permit(t, nats.Header{"Status": {"x"}}) == "403" })
}

// All users of the cookie share one login. That login must have no limits, or
// they could lock each other out.
func TestCookieHasNoLimits(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := startCluster(t)
	for range 40 {
		login, err := c.authority.Access(cred.Holder).Options("test")
		if err == nil {
			ask := service.Client{Conn: connect(t, c.nodes[0].Unstable().URL(), login...), Cluster: "default", Key: c.authority.PublicKey(cred.Holder)}
			err = ask.Call(t.Context(), c.nodes[0].Name(), service.Request{Verb: service.VerbRecord, Command: "rpc echo"}, nil)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
}
