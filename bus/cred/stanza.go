package cred

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/regent/regent/policy/access"
)

// ExternalAccount returns the name of a role's account on an external NATS. An empty role means the
// account of the nodes and of people with the cookie.
func ExternalAccount(cluster string, r access.Role) string {
	name := "REGENT_" + cluster
	if r != "" {
		name += "/" + string(r) // / can't be part of a cluster's name
	}
	return name
}

// Stanza returns the accounts that an external server needs in its configuration: one for the
// nodes, with the public key from the cookie, and one for each role, without users. apiPrefix is
// the JetStream prefix; "" means the usual one. system adds the system account.
func (a *Authority) Stanza(apiPrefix string, system bool) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	nodes, jsAPI := ExternalAccount(a.cluster, ""), cmp.Or(apiPrefix, usualAPI)
	line("# cluster %s, cookie fingerprint %s", a.cluster, a.fingerprint)
	line("# Does the configuration have a block \"accounts\" already? Then copy these accounts into that block.")
	line("accounts {")
	line("  # Whoever is in this account has all rights.")
	line("  %s {", nodes)
	line("    jetstream: enabled")
	line("    users: [")
	line("      { nkey: %s, permissions: { publish: { deny: %q } } }", a.PublicKey(Cluster), republishedIn(a.cluster))
	line("    ]")
	line("    exports: [")
	for _, o := range openings(access.Admin, a.cluster, jsAPI) {
		answers := ""
		if o.answers != "" {
			answers = fmt.Sprintf(", response_type: %s, threshold: %q", strings.ToLower(string(o.answers)), o.patience())
		}
		line("      { %s: %q%s }", o.kind(), o.subject, answers)
	}
	line("    ]\n  }")
	for _, r := range access.Roles {
		line("  %s {", ExternalAccount(a.cluster, r))
		line("    users: [\n    ]")
		var imports strings.Builder
		for _, o := range openings(r, a.cluster, jsAPI) {
			more := ", share: true" // the server tells the nodes who sends a request
			if o.stream {
				more = ""
			}
			if o.local != "" {
				more += fmt.Sprintf(", to: %q", o.local)
			}
			fmt.Fprintf(&imports, "      { %s: { account: %s, subject: %q }%s }\n", o.kind(), nodes, o.subject, more)
		}
		line("    default_permissions: { publish: { deny: \">\" }, subscribe: { deny: \">\" } }") // the line of each user sets the permissions
		line("    limits: { max_connections: %d, max_subscriptions: %d }", roleConnsMax, roleSubsMax)
		line("    imports: [\n%s    ]\n  }", imports.String())
	}
	if system {
		line("  SYS {\n    users: [\n      { nkey: %s }\n    ]\n  }", a.PublicKey(System))
	}
	line("}")
	if system {
		line("system_account: SYS")
	}
	return b.String()
}
