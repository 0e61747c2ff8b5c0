package security

import (
	"crypto/tls"
	"fmt"
	"io"
	"maps"
	"net/http"
	"regexp"
	"strconv"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

// refusals returns how many requests the first node has refused, by reason.
func (c *cluster) refusals(t *testing.T) map[string]int {
	t.Helper()
	r, err := http.Get("http://" + c.http + "/metrics")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = r.Body.Close() }()
	text, err := io.ReadAll(r.Body)
	if err != nil {
		t.Fatal(err)
	}
	counted := map[string]int{}
	for _, m := range regexp.MustCompile(`(?m)^regent_refused_total\{reason="(.*)"\} (\d+)$`).FindAllStringSubmatch(string(text), -1) {
		if counted[m[1]], err = strconv.Atoi(m[2]); err != nil {
			t.Fatal(err)
		}
	}
	return counted
}

// The metrics count every refused request, even those that are not logged.
// Without attacks the count stays at zero.
func TestRefusalsAreCounted(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := startCluster(t)
	want := map[string]int{"certificate": 0, "login": 0, "subject": 0, "message": 0, "full": 0, "command": 0}
	if got := c.refusals(t); !maps.Equal(got, want) {
		t.Fatalf("before anybody was refused: %v", got)
	}
	const times = 20
	expect := func(t *testing.T, reason string, n int) {
		t.Helper()
		want[reason] += n
		wait.Seeing(t, fmt.Sprint("the counts ", want), func() (string, bool) {
			got := c.refusals(t)
			return fmt.Sprint(got), maps.Equal(got, want)
		})
	}
	refused := func(t *testing.T, opts ...nats.Option) {
		t.Helper()
		if nc, err := nats.Connect(c.nodes[0].Unstable().URL(), append(opts, nats.Timeout(wait.Patience), nats.IgnoreDiscoveredServers())...); err == nil {
			nc.Close()
			t.Fatal("he was let in")
		}
	}

	for range times {
		refused(t, nats.Secure(&tls.Config{InsecureSkipVerify: true}))
	}
	expect(t, "certificate", times)

	cookie, err := cred.NewCookie(testcookie.Of("another"), false)
	if err != nil {
		t.Fatal(err)
	}
	other, err := cred.Derive(cookie, "default")
	if err != nil {
		t.Fatal(err)
	}
	opts, err := other.Access(cred.Cluster).Options("node")
	if err != nil {
		t.Fatal(err)
	}
	refused(t, opts...)
	expect(t, "certificate", 1)

	l, err := c.authority.NewLogin(cred.Grant{Name: "mallory", Role: access.Operator})
	if err != nil {
		t.Fatal(err)
	}
	ask := service.Client{Conn: c.asNode(t, c.nodes[0].Unstable().URL()), Cluster: "default"}
	for _, r := range []service.Request{{Add: &access.Login{Name: "mallory", Role: access.Operator, Key: l.Key()}}, {Revoke: "mallory"}} {
		r.Verb = service.VerbLogin
		if err := ask.Call(t.Context(), c.nodes[0].Name(), r, nil); err != nil {
			t.Fatal(err)
		}
	}
	for range times {
		refused(t, nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()))
	}
	expect(t, "login", times)

	viewer := c.asPerson(t, access.Viewer)
	for i := range times {
		if err := viewer.Publish(fmt.Sprintf("regent.default.api.n%d=40lxw.stop", i), nil); err != nil {
			t.Fatal(err)
		}
	}
	if _, err := viewer.SubscribeSync("regent.default.kv.>"); err != nil {
		t.Fatal(err)
	}
	expect(t, "subject", times+1)

	app := c.asOther(t, c.nodes[0].Unstable().URL())
	if err := app.PublishRequest("a", "$JS.API.INFO", nil); err != nil {
		t.Fatal(err)
	}
	expect(t, "message", 1)

	// The servers of an external NATS do not know which logins are revoked. They only ensure that
	// nobody uses the subjects of another login's key. So the node itself must refuse the request.
	for range times {
		m, err := ask.Conn.RequestMsg(&nats.Msg{
			Subject: "regent.default.api.node1=40lxw.status." + l.Key(),
		}, wait.Patience)
		if err != nil || m.Header.Get("Nats-Service-Error-Code") != "403" {
			t.Fatalf("%+v, %v", m, err)
		}
	}
	expect(t, "command", times)
}
