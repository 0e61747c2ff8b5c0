package cred

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/policy/access"
)

// People log in to separate accounts, one for each role. From there they reach only those subjects
// of the cluster's account that the role needs. One account for all roles would be unsafe: a NATS
// request can name any subject for its answer, so a user can send to every subject that the account
// imports, despite the permissions of the user.

// RoleDomain is the JetStream domain in which people read the history. Without a domain, their
// requests would stay in the role's account, which has no JetStream.
const RoleDomain = "regent"

// sharedSubject gives a role's account access to some subjects of the cluster's account.
type sharedSubject struct {
	subject string           // in the cluster's account
	local   string           // in the role's account; empty: same as subject
	kind    jwt.ExportType   // Stream: people subscribe to it; Service: they send requests
	answers jwt.ResponseType // number of answers to one request

	// window is how long a server remembers where to send further answers to a request. The default
	// is two minutes. With thousands of requests a second that would fill the memory.
	window time.Duration
}

// everyKey is the wildcard for the user's key at the end of a request subject. Users may use only their
// own key.
const everyKey = ".*"

// sharedSubjects returns all subjects that a role can reach. jsAPI is the JetStream prefix in the cluster's account.
func sharedSubjects(r access.Role, cluster, jsAPI string) []sharedSubject {
	bucket, subjects := "regent_"+cluster, "regent."+cluster
	var all []sharedSubject
	for _, verb := range r.Verbs() {
		all = append(all, sharedSubject{subject: subjects + ".api.*." + verb + everyKey, kind: jwt.Service})
	}
	all = append(all,
		sharedSubject{subject: subjects + ".node.*.ping", kind: jwt.Service},
		sharedSubject{subject: "$SRV.INFO.regent", kind: jwt.Service, answers: jwt.ResponseTypeStream, window: 3 * time.Second},
		sharedSubject{subject: subjects + ".event.>", kind: jwt.Stream},
	)
	reads := []string{"STREAM.MSG.GET." + bucket + "_events", "STREAM.INFO." + bucket + "_events", "STREAM.INFO.KV_" + bucket}
	if r == access.Admin || r == access.Holder { // needed by "regent verify"
		reads = append(reads, "STREAM.MSG.GET.KV_"+bucket)
	}
	for _, read := range reads {
		all = append(all, sharedSubject{subject: jsAPI + "." + read, local: "$JS." + RoleDomain + ".API." + read, kind: jwt.Service})
	}
	if r != access.Holder {
		all = append(all, inspectionSubjects(r, cluster)...)
	}
	return all
}

// exportedSubjects returns the subjects that any of these roles can reach, each of them once.
func exportedSubjects(roles []access.Role, cluster, jsAPI string) (all []sharedSubject) {
	for _, r := range slices.Backward(roles) {
		for _, o := range sharedSubjects(r, cluster, jsAPI) {
			if !slices.Contains(all, o) {
				all = append(all, o)
			}
		}
	}
	return all
}

// exports are the subjects that the cluster's account offers to the accounts of the roles. No other
// account can import them: accounts of apps may import nothing.
func exports(cluster string) jwt.Exports {
	var all jwt.Exports
	for _, o := range exportedSubjects(append(slices.Clone(access.Roles), access.Holder), cluster, defaultAPI) {
		all.Add(&jwt.Export{Name: o.subject, Subject: jwt.Subject(o.subject), Type: o.kind, ResponseType: o.answers, ResponseThreshold: o.window})
	}
	return all
}

const defaultAPI = "$JS.API"

// Limits for the users of one role, so that they can't take all connections and memory of a server.
const (
	roleConnsMax = 20
	roleSubsMax  = 50 // for each connection
)

// roleAccountJWT returns the token of a role's account signed by the operator. The account
// refuses users with a revoked key.
func (a *Authority) roleAccountJWT(r access.Role, operator *Authority, revoked []string) (string, error) {
	claims := jwt.NewAccountClaims(a.identity.RoleAccount(r))
	claims.Name = string(r)
	claims.Limits.LeafNodeConn, claims.Limits.Exports = 0, 0
	if r != access.Holder {
		claims.Limits.Conn, claims.Limits.Subs = roleConnsMax, roleSubsMax
		claims.Limits.Exports = 1
		claims.Exports.Add(&jwt.Export{Name: pulls, Subject: pulls, Type: jwt.Stream})
	}
	for _, o := range sharedSubjects(r, a.cluster, defaultAPI) {
		claims.Imports.Add(&jwt.Import{
			Name: o.subject, Subject: jwt.Subject(o.subject), LocalSubject: jwt.RenamingSubject(o.local),
			Account: a.identity.Cluster, Type: o.kind, Share: o.kind == jwt.Service, // Share: the server tells the nodes who sends a request
		})
	}
	for _, key := range revoked {
		claims.RevokeAt(key, validUntil) // also revokes tokens that are made later
	}
	return a.signAccount(claims, Cluster, operator)
}

// roleClaims gives a user only the rights of the role. Without these permissions, a user could send
// requests under the key of another user of the account.
func (a *Authority) roleClaims(claims *jwt.UserClaims, r access.Role) {
	claims.IssuerAccount = a.identity.RoleAccount(r)
	claims.Audience = a.cluster
	claims.Tags.Add(roleTag + string(r))
	claims.Sub.Allow.Add("_INBOX.>")
	if r != access.Holder {
		claims.Pub.Allow.Add(anyAck, pulls)
	}
	claims.Sub.Deny.Add("> >") // no queue groups: many long names close the route between two servers
	api := "regent." + a.cluster + ".api.*."
	for _, o := range sharedSubjects(r, a.cluster, defaultAPI) {
		if o.kind == jwt.Stream {
			claims.Sub.Allow.Add(o.subject)
		} else if !strings.HasPrefix(o.subject, api) {
			claims.Pub.Allow.Add(cmp.Or(o.local, o.subject))
		}
	}
	// The token must fit into one line of the protocol, so it has the key only once. The account imports only the verbs of the role.
	claims.Pub.Allow.Add(api + "*." + claims.Subject)
}

const roleTag = "regent-role:"
