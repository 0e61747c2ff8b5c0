package cred_test

import (
	"flag"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/testcookie"
)

var rewrite = flag.Bool("rewrite", false, "write the permissions of docs/nats.md anew")

// TestPermissionsAreDocumented checks that docs/nats.md lists exactly the minimal permissions.
// tests/external runs a cluster with only these permissions.
func TestPermissionsAreDocumented(t *testing.T) {
	const file, begin, end = "../../docs/nats.md", "<!-- permissions -->\n```\n", "```\n<!-- end: permissions -->"
	page, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	before, rest, ok := strings.Cut(string(page), begin)
	have, after, ok2 := strings.Cut(rest, end)
	if !ok || !ok2 {
		t.Fatalf("%s does not list the permissions", file)
	}
	want := listed(cred.Least("default", "", ""))
	if *rewrite {
		if err := os.WriteFile(file, []byte(before+begin+want+end+after), 0o644); err != nil {
			t.Fatal(err)
		}
	} else if have != want {
		t.Errorf("%s lists\n%s\nand a node needs\n%s", file, have, want)
	}
}

func listed(p cred.Permissions) string {
	var b strings.Builder
	for _, list := range []struct {
		what     string
		subjects []string
	}{{"publish", p.Publish}, {"publish, deny", p.PublishDeny}, {"subscribe", p.Subscribe}} {
		for _, s := range list.subjects {
			fmt.Fprintf(&b, "%-14s %s\n", list.what, s)
		}
	}
	return b.String()
}

// The permitted subjects change when a JetStream domain or an inbox prefix is set.
func TestPermissionsFollowDomainAndInboxPrefix(t *testing.T) {
	p := strings.Join(cred.Least("c", "$JS.hub.API", "_INBOX_me").Publish, " ")
	for _, want := range []string{"$JS.hub.API.$KV.regent_c.>", "$JS.hub.API.STREAM.CREATE.KV_regent_c"} {
		if !strings.Contains(p, want) {
			t.Errorf("no %s in %s", want, p)
		}
	}
	if strings.Contains(p, "$JS.API") {
		t.Errorf("the usual prefix in %s", p)
	}
	if s := strings.Join(cred.Least("c", "", "_INBOX_me").Subscribe, " "); !strings.Contains(s, "_INBOX_me.>") || strings.Contains(s, "_INBOX.>") {
		t.Errorf("inboxes of one's own: %s", s)
	}
}

// The stanza is the text that an operator copies into the NATS server's configuration.
func TestStanzaHasNoSecretKeys(t *testing.T) {
	c, err := cred.NewCookie(testcookie.Of("stanza"), false)
	if err != nil {
		t.Fatal(err)
	}
	a, err := cred.Derive(c, "default")
	if err != nil {
		t.Fatal(err)
	}
	for system, want := range map[bool][]string{
		false: {"nkey: " + a.PublicKey(cred.Cluster), "# cluster default, cookie fingerprint " + c.Fingerprint("default")},
		true:  {"system_account: SYS", "nkey: " + a.PublicKey(cred.System)},
	} {
		text := a.Stanza("", system)
		for _, w := range want {
			if !strings.Contains(text, w) {
				t.Errorf("no %q in\n%s", w, text)
			}
		}
		if strings.Contains(text, "nkey: S") || strings.Contains(text, "a-cookie") {
			t.Errorf("a secret in\n%s", text)
		}
	}
}
