package security

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/wait"
)

// attacker is a malicious app with an ordinary app login.
type attacker struct {
	t  *testing.T
	nc *nats.Conn
}

// tooEarly matches the errors during an election, and those of a leader that does not know all servers or the account yet.
// A server that is just enabling the account removes its empty directory, and so may fail to create the first stream.
var tooEarly = regexp.MustCompile(`no suitable peers|"err_code":(10008|10039)|error creating store for stream`)

// ask sends a request to JetStream, which must succeed. An election can lose the request, so it must be safe to repeat.
func (a attacker) ask(subject string, body any) {
	a.t.Helper()
	raw, err := json.Marshal(body)
	if err != nil {
		a.t.Fatal(err)
	}
	m := a.until(subject, func(within time.Duration) (*nats.Msg, error) {
		m, err := a.nc.Request("$JS.API."+subject, raw, 5*within) // all servers write a new stream to their disks
		if err == nil && tooEarly.Match(m.Data) {
			return nil, errors.New(string(m.Data))
		}
		return m, err
	})
	if strings.Contains(string(m.Data), `"error":`) {
		a.t.Fatalf("%s: %s", subject, m.Data)
	}
}

// send publishes a request with an arbitrary reply subject.
func (a attacker) send(subject, reply, data string) {
	a.t.Helper()
	if err := a.nc.PublishMsg(&nats.Msg{Subject: subject, Reply: reply, Data: []byte(data)}); err != nil {
		a.t.Fatal(err)
	}
}

type object = map[string]any

// until repeats a request until there is an answer. Right after a stream or consumer was made, the
// app's server may not know yet where to send requests for it.
func (a attacker) until(what string, try func(within time.Duration) (*nats.Msg, error)) (m *nats.Msg) {
	a.t.Helper()
	wait.Seeing(a.t, what, func() (string, bool) {
		var err error
		m, err = try(time.Second)
		return fmt.Sprint(err), err == nil
	})
	return m
}

// stream makes a stream on all servers, with two messages.
func (a attacker) stream(name string, more object) {
	a.t.Helper()
	config := object{"name": name, "subjects": []string{name + ".in"}, "storage": "file", "retention": "limits", "num_replicas": 3, "allow_direct": true}
	maps.Copy(config, more)
	a.ask("STREAM.CREATE."+name, config)
	for range 2 {
		a.until("store in "+name, func(within time.Duration) (*nats.Msg, error) {
			return a.nc.Request(name+".in", []byte("words of "+name), within)
		})
	}
}

func (a attacker) consumer(stream string, config object) {
	a.t.Helper()
	config["name"], config["deliver_policy"], config["inactive_threshold"] = "c", "all", wait.Patience
	a.ask("CONSUMER.CREATE."+stream+".c", object{"stream_name": stream, "config": config})
}

// attacks are ways to make a server publish on a subject. The server does not
// check whether the app itself may publish there. prepare() returns a function
// that starts the attack.
var attacks = []struct {
	name    string // also the first part of the stream's name
	prepare func(a attacker, name, target string) (strike func())
}{
	{"stream-republishes", func(a attacker, name, target string) func() {
		a.stream(name, object{"republish": object{"src": name + ".in", "dest": target}})
		return func() { a.send(name+".in", "", "x") }
	}},
	{"consumer-delivers", func(a attacker, name, target string) func() {
		a.stream(name, nil)
		a.consumer(name, object{"deliver_subject": target, "ack_policy": "none"})
		return func() { a.send(name+".in", "", "x") }
	}},
	{"consumer-delivers-to-a-group", func(a attacker, name, target string) func() {
		// Nodes listen for commands in the queue group q. Without a member of this group the server
		// sends nothing.
		if _, err := a.nc.QueueSubscribeSync(target, "q"); err != nil {
			a.t.Fatal(err)
		}
		a.stream(name, nil)
		a.consumer(name, object{"deliver_subject": target, "deliver_group": "q", "ack_policy": "none"})
		return func() { a.send(name+".in", "", "x") }
	}},
	{"answer-about-a-stream", func(a attacker, name, target string) func() {
		a.stream(name, nil)
		return func() { a.send("$JS.API.STREAM.INFO."+name, target, "") }
	}},
	{"receipt-of-a-message", func(a attacker, name, target string) func() {
		a.stream(name, nil)
		return func() { a.send(name+".in", target, "x") }
	}},
	{"direct-get", func(a attacker, name, target string) func() {
		a.stream(name, nil)
		return func() { a.send("$JS.API.DIRECT.GET."+name, target, `{"seq":1}`) }
	}},
	{"next-message", func(a attacker, name, target string) func() {
		a.stream(name, nil)
		a.consumer(name, object{"ack_policy": "explicit"})
		return func() { a.send("$JS.API.CONSUMER.MSG.NEXT."+name+".c", target, "1") }
	}},
	{"acknowledge-and-next", func(a attacker, name, target string) func() {
		a.stream(name, nil)
		a.consumer(name, object{"ack_policy": "explicit"})
		first := a.until("first message", func(within time.Duration) (*nats.Msg, error) {
			return a.nc.Request("$JS.API.CONSUMER.MSG.NEXT."+name+".c", []byte("1"), within)
		})
		return func() { a.send(first.Reply, target, "+NXT") }
	}},
	{"own-words", func(a attacker, _, target string) func() {
		return func() { a.send(target, "", "x") }
	}},
}

// TestAppCanNotReachTheCluster: an app makes the servers publish on subjects of the cluster, such
// as records and commands. The messages must stay in the app's own account. No node and no other
// app may get them.
func TestAppCanNotReachTheCluster(t *testing.T) {
	t.Parallel()
	c := startCluster(t)
	nc := c.asApp(t)
	own := listen(t, nc)
	var others []*recorder
	for _, n := range c.nodes {
		others = append(others, listen(t, c.asNode(t, n.Unstable().URL())), listen(t, c.asOther(t, n.Unstable().URL())))
	}
	for _, attack := range attacks {
		for _, subject := range []string{"$KV.regent_default.", "regent.default.api.node1=40lxw."} {
			name := fmt.Sprintf("%s-%d", attack.name, len(subject))
			hit, err := nc.SubscribeSync(subject + name)
			if err != nil {
				t.Fatal(err)
			}
			a := attacker{t, nc}
			strike := attack.prepare(a, name, subject+name)
			a.until(name, func(within time.Duration) (*nats.Msg, error) {
				strike()
				return hit.NextMsg(within)
			})
		}
	}
	// Send a marker. Each node receives it after any message from the attacks.
	node := c.asNode(t, c.nodes[0].Unstable().URL())
	if err := node.Publish("regent.default.said.last", nil); err != nil {
		t.Fatal(err)
	}
	for i, e := range others {
		if i%2 == 0 {
			e.wait(t, "regent.default.said.last")
		} else if err := e.nc.FlushTimeout(wait.Patience); err != nil {
			t.Fatal(err)
		}
		for _, attack := range attacks {
			if on := e.subject(attack.name); on != "" {
				t.Errorf("%s got through to %s: %s", attack.name, []string{"the nodes", "another app"}[i%2], on)
			}
		}
	}
	for _, secret := range []string{"regent.default.hb.", "regent.default.said.last", "$KV.regent_default.node."} {
		if own.heard(secret) {
			t.Errorf("the app hears %s", secret)
		}
	}

	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	for name := range js.StreamNames(t.Context()).Name() {
		if strings.Contains(name, "regent") {
			t.Errorf("the app sees the stream %s", name)
		}
	}
	doc, err := c.nodes[0].Status(t.Context())
	if err != nil || len(doc.Apps) != 1 || doc.Apps[0].State != status.AppRunning || doc.Apps[0].Epoch != c.app.Epoch {
		t.Errorf("after the attacks: %+v, %v", doc, err)
	}

	t.Run("with a token of its own making", func(t *testing.T) { forgeTokens(t, c) })
}

// forgeTokens plays an app that knows the names of all accounts. The app signs
// its own token to try to log in to another account.
func forgeTokens(t *testing.T, c *cluster) {
	signer, err := nkeys.CreateAccount()
	if err != nil {
		t.Fatal(err)
	}
	user, err := nkeys.CreateUser()
	if err != nil {
		t.Fatal(err)
	}
	key, err := user.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	id := c.authority.Identity()
	for what, account := range map[string]string{"the cluster": id.Cluster, "the system": id.System, "another app": id.AppAccount("other")} {
		claims := jwt.NewUserClaims(key)
		claims.IssuerAccount = account
		token, err := claims.Encode(signer)
		if err != nil {
			t.Fatal(err)
		}
		nc, err := nats.Connect(c.nodes[0].Unstable().URL(), nats.Secure(c.app.NATS.TLS()), nats.Timeout(wait.Patience),
			nats.UserJWT(func() (string, error) { return token, nil }, user.Sign))
		if err == nil {
			nc.Close()
			t.Errorf("it was let into the account of %s", what)
		} else if !strings.Contains(strings.ToLower(err.Error()), "authorization") {
			t.Errorf("%s: %v", what, err)
		}
	}
}
