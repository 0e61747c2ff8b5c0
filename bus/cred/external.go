package cred

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/nats-io/jwt/v2"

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
// the JetStream prefix; "" means the default. The last parameter adds the system account.
func (a *Authority) Stanza(apiPrefix string, system bool) string {
	var b strings.Builder
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	nodes, jsAPI := ExternalAccount(a.cluster, ""), cmp.Or(apiPrefix, defaultAPI)
	line("# cluster %s, cookie fingerprint %s", a.cluster, a.fingerprint)
	line("# WARNING: if the servers have no accounts yet, these lines hide all streams and buckets in the default account, and lock its clients out.")
	line("# In that case, first read \"If your servers already have streams\" in docs/nats.md.")
	line("# Does the configuration have a block \"accounts\" already? Then copy these accounts into that block.")
	line("# Also add this line to the block \"jetstream\", and restart the server. Without it, a power failure can lose records:")
	line("#   sync_interval: always")
	line("# With several servers, add this line to the block \"cluster\". They then find each other sooner after an outage of the network:")
	line("#   ping_interval: 2s")
	line("accounts {")
	line("  # Whoever is in this account has all rights.")
	line("  %s {", nodes)
	line("    jetstream: enabled")
	line("    users: [")
	line("      { nkey: %s, permissions: { publish: { deny: %q } } }", a.PublicKey(Cluster), changeSubjects(a.cluster))
	line("    ]")
	line("    exports: [")
	for _, o := range exportedSubjects(access.Roles, a.cluster, jsAPI) {
		answers := ""
		if o.answers != "" {
			answers = fmt.Sprintf(", response_type: %s, threshold: %q", strings.ToLower(string(o.answers)), o.window)
		}
		line("      { %s: %q%s }", o.kind, o.subject, answers)
	}
	line("    ]\n    imports: [")
	for _, r := range access.Roles {
		line("      { stream: { account: %s, subject: %q }, to: %q }", ExternalAccount(a.cluster, r), pulls, pullsOf(r, a.cluster))
	}
	line("    ]\n  }")
	for _, r := range access.Roles {
		line("  %s {", ExternalAccount(a.cluster, r))
		line("    users: [\n    ]")
		line(`    default_permissions: { publish: { deny: ">" }, subscribe: { deny: ">" } }`) // each user's own line grants permissions
		line("    limits: { max_connections: %d, max_subscriptions: %d }", roleConnsMax, roleSubsMax)
		line("    exports: [\n      { stream: %q, accounts: [%s] }\n    ]", pulls, nodes)
		line("    imports: [")
		for _, o := range sharedSubjects(r, a.cluster, jsAPI) {
			more := ", share: true" // the server tells the nodes who sends a request
			if o.kind == jwt.Stream {
				more = ""
			}
			if o.local != "" {
				more += fmt.Sprintf(", to: %q", o.local)
			}
			line("      { %s: { account: %s, subject: %q }%s }", o.kind, nodes, o.subject, more)
		}
		line("    ]\n  }")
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

// ExternalUser returns a line for the configuration of an external NATS. The line adds a user with this
// public key. It names no role: each role has its own NATS account, which limits what its users may do.
func ExternalUser(cluster, key string) string {
	subjects := "regent." + cluster
	return fmt.Sprintf("{ nkey: %s, permissions: { publish: [%q, %q, %q, %q, %q, %q], subscribe: [%q, %q, %q, %q] } }", key,
		subjects+".api.*.*."+key, subjects+".node.*.ping", "$SRV.>", "$JS."+RoleDomain+".API.>", anyAck, "$SYS.REQ.USER.INFO",
		"_INBOX.>", subjects+".event.>", subjects+".hb.>", subjects+".inspect.*.inbox.>")
}

// Permissions are the subjects that a user may publish and subscribe to.
type Permissions struct {
	Publish, PublishDeny, Subscribe []string
}

// Least returns the smallest permissions on an external NATS with which nodes, wardens and all
// commands work. A user with these permissions can do everything in the cluster. apiPrefix is the
// JetStream prefix, and inbox is the prefix for replies. "" means the default.
func Least(cluster, apiPrefix, inbox string) Permissions {
	api, inbox := cmp.Or(apiPrefix, defaultAPI), cmp.Or(inbox, "_INBOX")
	bucket, subjects := "regent_"+cluster, "regent."+cluster
	events, stream := bucket+"_events", "KV_"+bucket
	put := "$KV." + bucket + ".>"
	if apiPrefix != "" {
		put = api + "." + put
	}
	p := Permissions{
		Publish: []string{
			subjects + ".>", put, "_INBOX.>",
			api + ".STREAM.CREATE." + stream, api + ".STREAM.INFO." + stream, api + ".STREAM.MSG.GET." + stream,
			api + ".STREAM.CREATE." + events, api + ".STREAM.INFO." + events, api + ".STREAM.MSG.GET." + events,
			"$SRV.INFO.regent", "$SYS.REQ.USER.INFO",
		},
		PublishDeny: []string{changeSubjects(cluster)},
		Subscribe:   []string{subjects + ".>", inbox + ".>"},
	}
	for _, verb := range []string{"PING", "INFO", "STATS"} {
		p.Subscribe = append(p.Subscribe, "$SRV."+verb, "$SRV."+verb+".regent", "$SRV."+verb+".regent.*")
	}
	return p
}
