package cred

import (
	"crypto/sha256"
	"slices"
	"strings"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/policy/access"
)

// Identity names the NATS accounts of a cluster. JetStream stores its data under these names, and a
// clustered store deletes the data of other accounts. So no name depends on the cookie.
//
// NATS expects an account's name to be a public key. These names only look like keys: they are hashes,
// so nobody has a private key for them. A real private key could never be revoked, because a server
// accepts everything that an account's own key has signed.
type Identity struct{ Cluster, System string }

// Identity returns the accounts of the cluster.
func (a *Authority) Identity() Identity { return a.identity }

func newIdentity(cluster string) Identity {
	return Identity{
		Cluster: accountName(hash("regent cluster account", cluster, "app")),
		System:  accountName(hash("regent cluster account", cluster, "system")),
	}
}

func (id Identity) account(u User) string {
	if u == System {
		return id.System
	}
	return id.Cluster
}

// RoleAccount returns the name of the account of a role.
func (id Identity) RoleAccount(r access.Role) string {
	return accountName(hash("regent role account", id.Cluster, string(r)))
}

// IsRoleAccount reports whether name is the account of a role.
func (id Identity) IsRoleAccount(name string) bool {
	return slices.ContainsFunc(access.Roles, func(r access.Role) bool { return id.RoleAccount(r) == name })
}

// halfBytes is half the length of an app account's name. The second half is a hash of the first.
const halfBytes = 16

// AppAccount returns the name of an app's own account.
func (id Identity) AppAccount(app string) string {
	return id.appAccount(hash("regent app account", id.Cluster, app)[:halfBytes])
}

// IsAppAccount reports whether name is the account of some app. It needs only the name, so a server
// needs no list of apps.
func (id Identity) IsAppAccount(name string) bool {
	raw, err := nkeys.Decode(nkeys.PrefixByteAccount, []byte(name))
	return err == nil && len(raw) == 2*halfBytes && id.appAccount(raw[:halfBytes]) == name
}

func (id Identity) appAccount(half []byte) string {
	check := hash("regent app account check", id.Cluster, string(half))
	return accountName(slices.Concat(half, check[:halfBytes]))
}

func hash(words ...string) []byte {
	sum := sha256.Sum256([]byte(strings.Join(words, "\x00")))
	return sum[:]
}

func accountName(raw []byte) string { return string(must(nkeys.Encode(nkeys.PrefixByteAccount, raw))) }

// OperatorJWT returns the self-signed token of the NATS operator, whose key signs all accounts. The
// token also tells the server which account is the system account.
func (a *Authority) OperatorJWT() (string, error) {
	claims := jwt.NewOperatorClaims(public(a.keys().operator))
	claims.Name = "regent " + a.cluster
	claims.SystemAccount = a.identity.System
	return claims.Encode(a.keys().operator)
}

// AccountJWTs returns the tokens of all accounts except those of apps, by name. The parameter operator
// must be the authority that the server was started with. The accounts refuse users with a revoked key.
func (a *Authority) AccountJWTs(operator *Authority, revoked []string) map[string]string {
	system := jwt.NewAccountClaims(a.identity.System)
	system.Name = "system"
	nodes := jwt.NewAccountClaims(a.identity.Cluster)
	nodes.Name, nodes.Exports = "regent", exports(a.cluster)
	for _, r := range access.Roles {
		nodes.Imports.Add(&jwt.Import{Name: pulls, Subject: pulls, LocalSubject: jwt.RenamingSubject(pullsOf(r, a.cluster)), Account: a.identity.RoleAccount(r), Type: jwt.Stream})
	}
	nodes.Limits.JetStreamLimits = anyStreamsOnDisk
	nodes.Limits.MemoryStorage = jwt.NoLimit
	tokens := map[string]string{
		system.Subject: must(a.signAccount(system, System, operator)),
		nodes.Subject:  must(a.signAccount(nodes, Cluster, operator)),
	}
	for _, r := range append(slices.Clone(access.Roles), access.Holder) {
		tokens[a.identity.RoleAccount(r)] = must(a.roleAccountJWT(r, operator, revoked))
	}
	return tokens
}

// anyStreamsOnDisk lets an account store any number of streams on disk. It sets no size limit, because a
// standalone server would reserve that much disk space for each app.
var anyStreamsOnDisk = jwt.JetStreamLimits{DiskStorage: jwt.NoLimit, Streams: jwt.NoLimit, Consumer: jwt.NoLimit, MaxAckPending: jwt.NoLimit}

// Limits for one app, so that it can't take all connections and memory of the servers. Each server
// remembers the subscriptions of an app on all servers.
const (
	appConnsMax = 64
	appSubsMax  = 500 // for each connection
)

// AppAccountJWT is like AccountJWTs, for the account of an app. This account can't import or export
// anything. It has no streams in memory, because those would use the memory of the node.
func (a *Authority) AppAccountJWT(name string, operator *Authority) (string, error) {
	claims := jwt.NewAccountClaims(name)
	claims.Name = "app"
	claims.Limits.Conn, claims.Limits.Subs, claims.Limits.LeafNodeConn = appConnsMax, appSubsMax, 0
	claims.Limits.Imports, claims.Limits.Exports = 0, 0
	claims.Limits.JetStreamLimits = anyStreamsOnDisk
	return a.signAccount(claims, Cluster, operator)
}

// signAccount makes the token of an account. The token lists a signing key from each accepted cookie, so
// users of the old and the new cookie can log in during a cookie change.
func (a *Authority) signAccount(claims *jwt.AccountClaims, u User, operator *Authority) (string, error) {
	for _, who := range a.all() {
		claims.SigningKeys.Add(public(who.keys().accounts[u]))
	}
	return claims.Encode(operator.keys().operator)
}

// Signers returns the public keys that sign users, for all accepted cookies.
func (a *Authority) Signers() []string {
	var all []string
	for _, who := range a.all() {
		for _, u := range []User{Cluster, System} {
			all = append(all, public(who.keys().accounts[u]))
		}
	}
	return all
}

// changeSubjects returns the subjects on which the servers publish changes of a cluster's bucket.
func changeSubjects(cluster string) string { return "regent." + cluster + ".kv.>" }
