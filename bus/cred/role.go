package cred

import (
	"cmp"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/policy/access"
)

// People log in to separate accounts, one for each role. From there they reach only those subjects
// of the cluster's account that the role needs. One account for all roles would be unsafe: a NATS
// request can name any subject for its answer, so a user can send to every subject that the account
// imports, despite the permissions of the user.

// RoleDomain is the JetStream domain in which people read the history. With the usual subjects
// their own account would answer, which has no JetStream.
const RoleDomain = "regent"

// opening gives a role's account access to some subjects of the cluster's account.
type opening struct {
	subject string           // in the cluster's account
	local   string           // in the role's account; empty: same as subject
	stream  bool             // true: people subscribe to it; false: they send requests
	answers jwt.ResponseType // number of answers to one request
}

// everyKey ends the subjects of requests to nodes. Each user may only use subjects with their own
// key.
const everyKey = ".*"

// openings returns the openings of a role. jsAPI is the JetStream prefix in the cluster's account.
func openings(r access.Role, cluster, jsAPI string) []opening {
	bucket, subjects := "regent_"+cluster, "regent."+cluster
	var all []opening
	for _, verb := range r.Verbs() {
		all = append(all, opening{subject: subjects + ".api.*." + verb + everyKey})
	}
	all = append(all,
		opening{subject: subjects + ".node.*.ping"},
		opening{subject: "$SRV.INFO.regent", answers: jwt.ResponseTypeStream},
		opening{subject: subjects + ".event.>", stream: true},
	)
	read := []opening{
		{subject: "STREAM.MSG.GET." + bucket + "_events"},
		{subject: "STREAM.INFO." + bucket + "_events"},
		{subject: "STREAM.INFO.KV_" + bucket},
	}
	if r == access.Admin || r == access.Holder { // needed by "regent verify"
		read = append(read, opening{subject: "STREAM.MSG.GET.KV_" + bucket})
	}
	for _, o := range read {
		o.subject, o.local = jsAPI+"."+o.subject, "$JS."+RoleDomain+".API."+o.subject
		all = append(all, o)
	}
	return all
}

func (o opening) exportType() jwt.ExportType {
	if o.stream {
		return jwt.Stream
	}
	return jwt.Service
}

// answerWindow is how long a server remembers where to send further answers to a request. The default
// is two minutes. With thousands of requests a second that would fill the memory.
func (o opening) answerWindow() time.Duration {
	if o.answers == jwt.ResponseTypeStream {
		return 3 * time.Second
	}
	return 0
}

// exports are the subjects that the cluster's account offers to the accounts of the roles. No other
// account can import them: accounts of apps may import nothing.
func exports(cluster string) jwt.Exports {
	var all jwt.Exports
	for _, o := range openings(access.Holder, cluster, usualAPI) {
		all.Add(&jwt.Export{Name: o.subject, Subject: jwt.Subject(o.subject), Type: o.exportType(), ResponseType: o.answers, ResponseThreshold: o.answerWindow()})
	}
	return all
}

const usualAPI = "$JS.API"

// Limits for the users of one role, so that they can't take all connections and memory of a server.
const (
	roleConnsMax = 20
	roleSubsMax  = 50 // for each connection
)

// roleAccountJWT returns the token of a role's account for a server that trusts operator. Users
// with a revoked key are refused.
func (a *Authority) roleAccountJWT(r access.Role, operator *Authority, revoked []string) (string, error) {
	claims := jwt.NewAccountClaims(a.identity.RoleAccount(r))
	claims.Name = string(r)
	claims.Limits.LeafNodeConn, claims.Limits.Exports = 0, 0
	if r != access.Holder {
		claims.Limits.Conn, claims.Limits.Subs = roleConnsMax, roleSubsMax
	}
	for _, o := range openings(r, a.cluster, usualAPI) {
		claims.Imports.Add(&jwt.Import{
			Name: o.subject, Subject: jwt.Subject(o.subject), LocalSubject: jwt.RenamingSubject(o.local),
			Account: a.identity.Cluster, Type: o.exportType(), Share: !o.stream, // Share: the server tells the nodes who sends a request
		})
	}
	for _, key := range revoked {
		claims.RevokeAt(key, validUntil) // also revokes tokens that are made later
	}
	return a.signAccount(claims, Cluster, operator)
}

// roleClaims gives a user only the rights of the role. This is necessary because the account also
// has subjects of its other users.
func (a *Authority) roleClaims(claims *jwt.UserClaims, r access.Role) {
	claims.IssuerAccount = a.identity.RoleAccount(r)
	claims.Audience = a.cluster
	claims.Tags.Add(roleTag + string(r))
	claims.Sub.Allow.Add("_INBOX.>")
	claims.Sub.Deny.Add("> >") // no queue groups: many long names close the route between two servers
	for _, o := range openings(r, a.cluster, usualAPI) {
		if o.stream {
			claims.Sub.Allow.Add(o.subject)
		} else {
			subject := cmp.Or(o.local, o.subject)
			if api, ok := strings.CutSuffix(subject, everyKey); ok {
				subject = api + "." + claims.Subject
			}
			claims.Pub.Allow.Add(subject)
		}
	}
}

const roleTag = "regent-role:"
