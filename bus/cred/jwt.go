package cred

import (
	"fmt"
	"slices"

	"github.com/nats-io/jwt/v2"

	"github.com/regent/regent/policy/access"
)

// OperatorJWT returns the self-signed token of the operator. It names the system account.
func (a *Authority) OperatorJWT() (string, error) {
	claims := jwt.NewOperatorClaims(public(a.keys().operator))
	claims.Name = "regent " + a.cluster
	claims.SystemAccount = a.identity.System
	return claims.Encode(a.keys().operator)
}

// AccountJWTs returns the tokens of the cluster's accounts, except those of apps, by public key.
// operator is the authority with which the server was started. Only the cluster's main account
// (Cluster) may use JetStream, without limits. Users with a revoked key are refused.
func (a *Authority) AccountJWTs(operator *Authority, revoked []string) (map[string]string, error) {
	tokens := map[string]string{}
	for _, r := range append(slices.Clone(access.Roles), access.Holder) {
		token, err := a.roleAccountJWT(r, operator, revoked)
		if err != nil {
			return nil, fmt.Errorf("token of the account of role %s: %w", r, err)
		}
		tokens[a.identity.RoleAccount(r)] = token
	}
	for _, u := range []User{Cluster, System} {
		token, err := a.accountJWT(u, operator)
		if err != nil {
			return nil, fmt.Errorf("account token: %w", err)
		}
		tokens[a.identity.account(u)] = token
	}
	return tokens, nil
}

func (a *Authority) accountJWT(u User, operator *Authority) (string, error) {
	claims := jwt.NewAccountClaims(a.identity.account(u))
	claims.Name = "regent"
	if u == System {
		claims.Name = "system"
	} else {
		claims.Limits.JetStreamLimits = jwt.JetStreamLimits{
			MemoryStorage: jwt.NoLimit, DiskStorage: jwt.NoLimit,
			Streams: jwt.NoLimit, Consumer: jwt.NoLimit, MaxAckPending: jwt.NoLimit,
		}
		claims.Exports = exports(a.cluster)
	}
	return a.signAccount(claims, u, operator)
}

// Limits for one app, so that it can't take all connections and memory of the servers. Each server
// remembers the subscriptions of an app on all servers.
const (
	appConnsMax = 64
	appSubsMax  = 500 // for each connection
)

// AppAccountJWT returns the token of an app's account (see [Identity.AppAccount]). operator is the
// authority with which the server was started. The account can't import or export anything. Its
// streams must be on disk, because streams in memory would use the memory of the node.
//
// There is no limit on disk space: a standalone server would reserve the limit for each app, even
// if the app doesn't use it.
func (a *Authority) AppAccountJWT(name string, operator *Authority) (string, error) {
	claims := jwt.NewAccountClaims(name)
	claims.Name = "app"
	claims.Limits.Conn, claims.Limits.Subs, claims.Limits.LeafNodeConn = appConnsMax, appSubsMax, 0
	claims.Limits.Imports, claims.Limits.Exports = 0, 0
	claims.Limits.JetStreamLimits = jwt.JetStreamLimits{
		DiskStorage: jwt.NoLimit, Streams: jwt.NoLimit, Consumer: jwt.NoLimit, MaxAckPending: jwt.NoLimit,
	}
	token, err := a.signAccount(claims, Cluster, operator)
	if err != nil {
		return "", fmt.Errorf("token of an app's account: %w", err)
	}
	return token, nil
}

// signAccount makes the token of an account. The account keys from all accepted cookies may sign
// for its users.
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

// republishedIn returns the subjects on which the servers publish changes of a cluster's bucket.
func republishedIn(cluster string) string { return "regent." + cluster + ".kv.>" }

// UserJWT returns the token of u.
func (a *Authority) UserJWT(u User) (string, error) {
	claims := jwt.NewUserClaims(public(a.keys().users[u]))
	claims.Name = "regent"
	switch u {
	case Cluster:
		// Only the servers may publish changes of the bucket. Otherwise a client could report a
		// change that was never stored.
		claims.Pub.Deny.Add(republishedIn("*"))
	case Holder:
		claims.Name = access.CookieHolder
		a.roleClaims(claims, access.Holder)
		return claims.Encode(a.keys().accounts[Cluster])
	}
	claims.IssuerAccount = a.identity.account(u)
	return claims.Encode(a.keys().accounts[u])
}
