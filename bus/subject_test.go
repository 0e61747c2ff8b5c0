package bus

import (
	"errors"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/regent/regent/policy/node"
)

const testCluster Cluster = "default"

func TestSubjects(t *testing.T) {
	c := testCluster
	for got, want := range map[string]string{
		c.Heartbeat("node1@lxw"):          "regent.default.hb.node1=40lxw",
		c.Heartbeat("n@10.0.0.1"):         "regent.default.hb.n=4010=2E0=2E0=2E1",
		Cluster("other").Heartbeat("a@b"): "regent.other.hb.a=40b",
		c.Death("node1@lxw"):              "regent.default.cert.node1=40lxw",
		c.API("node1@lxw", "start"):       "regent.default.api.node1=40lxw.start",
		c.Ping("node1@lxw"):               "regent.default.node.node1=40lxw.ping",
		c.Messages("node1@lxw"):           "regent.default.node.node1=40lxw.msg",
	} {
		if got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestSubjectsWithoutANodeAreRefused(t *testing.T) {
	for _, last := range []string{"", "node1=40lxw.more", "node1", "*", "node1@lxw", "node1=40lx=77"} {
		if n, err := lastNode("regent.default.hb." + last); err == nil {
			t.Errorf("%q is read as %q", last, n)
		}
	}
}

func TestSubjectRoundTrip(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		want := node.Name(rapid.StringMatching(`[A-Za-z0-9_-]{1,9}@[A-Za-z0-9_.:-]{1,9}`).Draw(t, "node"))
		subject := testCluster.Heartbeat(want)
		if got, err := lastNode(subject); err != nil || got != want || strings.ContainsAny(subject, " *>\r\n\t") {
			t.Fatalf("%q is read as %q, %v; want %q", subject, got, err, want)
		}
	})
}

func FuzzParseSubject(f *testing.F) {
	f.Add("regent.default.hb.node1=40lxw")
	f.Add("regent.default.node.node1=40lxw.a.=2E")
	f.Fuzz(func(t *testing.T, subject string) {
		if n, err := lastNode(subject); err == nil && !strings.HasSuffix(subject, token(n)) {
			t.Errorf("%q is read as %q", subject, n)
		}
	})
}

func TestParseCluster(t *testing.T) {
	for _, s := range []string{"default", "A_b-9", strings.Repeat("x", 32)} {
		if c, err := ParseCluster(s); err != nil || string(c) != s {
			t.Errorf("ParseCluster(%q) = %q, %v", s, c, err)
		}
	}
	for _, s := range []string{"", "a.b", "a b", "a*", "ü", strings.Repeat("x", 33)} {
		if _, err := ParseCluster(s); !errors.Is(err, ErrCluster) {
			t.Errorf("ParseCluster(%q): %v, want ErrCluster", s, err)
		}
	}
}
