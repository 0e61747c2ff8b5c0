//go:build linux

package integration

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// insider is a NATS connection with the rights of the app myapp.
type insider struct {
	t    *testing.T
	nc   *nats.Conn
	own  string // prefix of the app's own subjects
	name string // name of the app's stream

	mu   sync.Mutex
	errs []string
}

func newInsider(t *testing.T, url string, opts ...nats.Option) *insider {
	t.Helper()
	i := &insider{t: t, own: "regent.default.app.myapp.", name: "regent_default_app_myapp"}
	opts = append(opts, nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) {
		i.mu.Lock()
		defer i.mu.Unlock()
		i.errs = append(i.errs, err.Error())
	}))
	nc, err := nats.Connect(url, opts...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	i.nc = nc
	return i
}

// violations returns the permission errors that the server has sent so far.
func (i *insider) violations() string {
	i.mu.Lock()
	defer i.mu.Unlock()
	return strings.Join(i.errs, "\n")
}

// refused waits for a permission error for the given operation and subject.
func (i *insider) refused(verb, subject string) {
	i.t.Helper()
	want := fmt.Sprintf("Permissions Violation for %s to %q", verb, subject)
	wait.Seeing(i.t, want, func() (string, bool) {
		return i.violations(), strings.Contains(strings.ToLower(i.violations()), strings.ToLower(want))
	})
}

// mayNot checks that the app can't change its stream or bucket in ways that
// would disable fencing. A newer instance relies on fencing to lock older
// instances out.
func (i *insider) mayNot() {
	i.t.Helper()
	for _, stream := range []string{i.name, "KV_" + i.name} {
		for _, call := range []string{"DELETE", "PURGE", "UPDATE", "MSG.DELETE"} {
			subject := "$JS.API.STREAM." + call + "." + stream
			if err := i.nc.Publish(subject, []byte("{}")); err != nil {
				i.t.Fatal(err)
			}
			i.refused("Publish", subject)
		}
	}
}

// may tries everything that the app is allowed to use. The argument is the connection of a user
// with access to the app's account.
func (i *insider) may(person *nats.Conn) {
	i.t.Helper()
	ctx, cancel := context.WithTimeout(i.t.Context(), wait.Patience)
	defer cancel()
	before := i.violations()
	must := func(what string, err error) {
		i.t.Helper()
		if err != nil {
			i.t.Fatalf("%s: %v; refused was %s", what, err, i.violations())
		}
	}
	_, err := i.nc.Subscribe(i.own+"echo", func(m *nats.Msg) { _ = m.Respond(m.Data) })
	must("subscribe", err)
	must("subscribe", i.nc.Flush())
	m, err := i.nc.RequestWithContext(ctx, i.own+"echo", []byte("self"))
	must("ask itself", err)
	other, err := person.RequestWithContext(ctx, i.own+"echo", []byte("person"))
	must("be asked", err)
	if string(m.Data) != "self" || string(other.Data) != "person" {
		i.t.Errorf("echo of %q and %q", m.Data, other.Data)
	}

	js, err := jetstream.New(i.nc)
	must("JetStream", err)
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: i.name, Subjects: []string{i.own + "data.>"}})
	must("make the stream", err)
	ack, err := js.Publish(ctx, i.own+"data.x", []byte("1"))
	must("store", err)
	last, err := s.GetLastMsgForSubject(ctx, i.own+"data.x")
	must("read", err)
	if last.Sequence != ack.Sequence {
		i.t.Errorf("stored as %d, read %d", ack.Sequence, last.Sequence)
	}
	ordered, err := s.OrderedConsumer(ctx, jetstream.OrderedConsumerConfig{})
	must("ordered consumer", err)
	_, err = ordered.Next(jetstream.FetchMaxWait(10 * time.Second))
	must("ordered consumer", err)
	durable, err := s.CreateOrUpdateConsumer(ctx, jetstream.ConsumerConfig{Durable: "d", AckPolicy: jetstream.AckExplicitPolicy})
	must("durable consumer", err)
	msg, err := durable.Next(jetstream.FetchMaxWait(10 * time.Second))
	must("durable consumer", err)
	must("acknowledge", msg.DoubleAck(ctx))

	_, err = js.CreateStream(ctx, jetstream.StreamConfig{Name: "anything", Subjects: []string{"my.own.>"}})
	must("make another stream", err)
	must("delete it", js.DeleteStream(ctx, "anything"))

	bucket, err := js.CreateKeyValue(ctx, jetstream.KeyValueConfig{Bucket: i.name})
	must("make the bucket", err)
	revision, err := bucket.Put(ctx, "key", []byte("1"))
	must("write a key", err)
	_, err = bucket.Update(ctx, "key", []byte("2"), revision)
	must("update a key", err)
	entry, err := bucket.Get(ctx, "key")
	must("read a key", err)
	if string(entry.Value()) != "2" {
		i.t.Errorf("the key has %q", entry.Value())
	}
	if after := i.violations(); after != before {
		i.t.Errorf("refused: %s", after)
	}
}

// rightsConfig is a configuration with a single node.
const rightsConfig = `distributed: [{app: myapp, timeout: 0s, nodes: [node1@lxw]}]
servers: [node1@lxw]
`

// personConn connects with the kind of login that "regent cookie creds --app"
// creates.
func personConn(t *testing.T, c manager.Cookie, url string) *nats.Conn {
	t.Helper()
	a, err := cred.Derive(c, "default")
	if err != nil {
		t.Fatal(err)
	}
	l, err := a.NewLogin(cred.Grant{Name: "person", App: "myapp"})
	if err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(url, nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// A Go app gets its own NATS login with limited permissions.
func TestGoAppGetsItsOwnNATSLogin(t *testing.T) {
	t.Parallel()
	c := configuredCluster(t, rightsConfig)
	n := c.Boot("node1")
	c.StartOn("myapp", "node1")
	s := c.j.last().s
	if s.NATS == nil {
		t.Fatal("the app was given nothing for NATS")
	}
	i := newInsider(t, s.NATS.URL, nats.UserJWT(s.NATS.Token, s.NATS.Sign), nats.Secure(s.NATS.TLS()), nats.CustomInboxPrefix(s.NATS.Inbox))
	if s.NATS.Store != i.name {
		t.Errorf("its store is called %q", s.NATS.Store)
	}
	i.may(personConn(t, c.Cookie, n.Unstable().URL()))
	i.mayNot()
	if text := fmt.Sprintf("%+v", s.NATS); strings.Contains(text, "eyJ") || strings.Contains(text, "PRIVATE") {
		t.Errorf("it prints as %s", text)
	}
}

// An app that runs as a process gets its own NATS login. Any NATS client can
// use the login, which is deleted when the app stops.
func TestCommandsHaveTheirOwnRights(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	h := newHost(t)
	at := h.Configure("one.yaml", rightsConfig+"apps: {myapp: {command: [sleep, \"1000\"]}}", "node1@lxw")["node1@lxw"]
	node := h.Begin("node", "--sname", "node1@lxw", "--config", "one.yaml", "--data", "data", "--start", "myapp")
	h.Until("myapp runs", at, runsWhere("node1@lxw", "normal"))
	var env map[string]string
	wait.For(t, "the app's process has its environment", func() bool {
		env = appEnvironment(t, "REGENT_NATS_CREDS="+h.File("data"))
		return env != nil
	})
	dir := filepath.Dir(env["REGENT_NATS_CREDS"])
	for _, name := range []string{"REGENT_NATS_CREDS", "REGENT_NATS_CA", "REGENT_NATS_CERT", "REGENT_NATS_KEY"} {
		if info, err := os.Stat(env[name]); err != nil || info.Mode() != 0o600 || filepath.Dir(env[name]) != dir {
			t.Errorf("%s=%s: %v, %v", name, env[name], info, err)
		}
	}
	if env["REGENT_EPOCH"] != "1" || env["REGENT_NATS_URL"] != "tls://"+at {
		t.Errorf("the process sees %v", env)
	}
	secret, err := os.ReadFile(env["REGENT_NATS_CREDS"])
	if err != nil {
		t.Fatal(err)
	}
	i := newInsider(t, env["REGENT_NATS_URL"], nats.UserCredentials(env["REGENT_NATS_CREDS"]), nats.RootCAs(env["REGENT_NATS_CA"]),
		nats.ClientCert(env["REGENT_NATS_CERT"], env["REGENT_NATS_KEY"]), nats.CustomInboxPrefix(env["REGENT_NATS_INBOX"]))
	cookie, err := manager.LoadCookie(h.File("cookie"))
	if err != nil {
		t.Fatal(err)
	}
	i.may(personConn(t, cookie, "tls://"+at))
	i.mayNot()
	if r := h.Run("cookie", "creds", "--context", "myapp", "--app", "myapp", "--server", "tls://"+at); r.Code != 0 {
		t.Errorf("cookie creds: %d\n%s", r.Code, r.ErrOut)
	}
	person := &cli{host: h, nats: natscli.Path(t), context: "myapp"}
	person.shows([]string{"stream", "ls"}, i.name)
	person.shows([]string{"stream", "rm", "--force", i.name}, "^$")
	if r := h.Run("stop", "myapp", "--server", "tls://"+at, "--on", "node1@lxw"); r.Code != 0 {
		t.Errorf("stop: %d\n%s", r.Code, r.ErrOut)
	}
	wait.For(t, "the login is deleted", func() bool { // the stop does not wait for the disk
		_, err := os.Stat(dir)
		return errors.Is(err, os.ErrNotExist)
	})
	if code := node.Terminate(); code != 0 {
		t.Errorf("the node ended with %d", code)
	}
	token, err := jwt.ParseDecoratedJWT(secret)
	if text := node.Stdout() + node.Stderr(); err != nil || strings.Contains(text, token[:100]) {
		t.Errorf("the node's log has the app's token (%v):\n%s", err, text)
	}
}

// appEnvironment finds the process whose environment contains the given text.
// It returns that environment, or nil.
func appEnvironment(t *testing.T, begins string) map[string]string {
	t.Helper()
	dirs, err := filepath.Glob("/proc/[0-9]*")
	if err != nil {
		t.Fatal(err)
	}
	for _, dir := range dirs {
		text, _ := os.ReadFile(filepath.Join(dir, "environ"))
		var pid int
		_, _ = fmt.Sscan(filepath.Base(dir), &pid)
		if p, err := samehost.Find(pid); !strings.Contains(string(text), begins) || err != nil || p.Gone() {
			continue
		}
		env := map[string]string{}
		for v := range strings.SplitSeq(string(text), "\x00") {
			name, value, _ := strings.Cut(v, "=")
			env[name] = value
		}
		return env
	}
	return nil
}
