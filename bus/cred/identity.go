package cred

import (
	"crypto/sha256"
	"fmt"
	"slices"

	"github.com/nats-io/nkeys"
)

// Identity holds the accounts of a cluster, named by public keys. JetStream stores streams under
// Cluster, and the raft state of all streams under System. With other keys a store looks empty, and
// a clustered store then deletes its data.
type Identity struct{ Cluster, System string }

// newIdentity returns the same accounts for every cookie of a cluster. Nobody has their private
// keys: a server accepts everything that an account's own key has signed, so it could never refuse
// an old cookie.
func newIdentity(cluster string) Identity {
	name := func(u string) string {
		h := sha256.Sum256([]byte("regent cluster account\x00" + cluster + "\x00" + u))
		return accountName(h[:])
	}
	return Identity{Cluster: name("app"), System: name("system")}
}

func (id Identity) account(u User) string {
	if u == System {
		return id.System
	}
	return id.Cluster
}

// halfBytes is half the length of an app account's name. The second half is a hash of the first.
const halfBytes = 16

// AppAccount returns the name of an app's own account. It has the form of a public key, but nobody has a private key for it. So only the keys that the cluster's operator lists in the account's token can sign for its users.
// The name does not depend on the cookie, so the app's data stays when the cookie is replaced.
func (id Identity) AppAccount(app string) string {
	half := sha256.Sum256([]byte("regent app account\x00" + id.Cluster + "\x00" + app))
	return id.appAccount(half[:halfBytes])
}

// IsAppAccount reports whether name is the account of some app. It needs only the name, so a server
// needs no list of apps.
func (id Identity) IsAppAccount(name string) bool {
	raw, err := nkeys.Decode(nkeys.PrefixByteAccount, []byte(name))
	return err == nil && len(raw) == 2*halfBytes && id.appAccount(raw[:halfBytes]) == name
}

func (id Identity) appAccount(half []byte) string {
	check := sha256.Sum256(append([]byte("regent app account check\x00"+id.Cluster+"\x00"), half...))
	return accountName(slices.Concat(half, check[:halfBytes]))
}

// accountName turns raw into a public key without a known private key.
func accountName(raw []byte) string {
	name, err := nkeys.Encode(nkeys.PrefixByteAccount, raw)
	if err != nil {
		panic(fmt.Sprintf("cred: name of an account: %v", err)) // only for wrong prefixes
	}
	return string(name)
}

// Identity returns the identity of the cluster.
func (a *Authority) Identity() Identity { return a.identity }
