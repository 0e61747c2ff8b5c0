//go:build linux

package external

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"
)

// operator has the keys and credentials for servers in operator mode.
type operator struct {
	conf     string        // text to add to a server's configuration
	account  nkeys.KeyPair // an account with JetStream
	creds    []byte        // credentials of a user in the account with JetStream
	poor     []byte        // credentials of a user in an account without JetStream
	sysCreds []byte        // credentials of a user in the system account
}

func newOperator(t *testing.T, change ...func(*jwt.OperatorLimits)) operator {
	t.Helper()
	op := pair(t, nkeys.CreateOperator)
	var preload strings.Builder
	account := func(name string, jetStream bool) nkeys.KeyPair {
		kp := pair(t, nkeys.CreateAccount)
		claims := jwt.NewAccountClaims(public(t, kp))
		claims.Name = name
		if jetStream {
			claims.Limits.JetStreamLimits = jwt.JetStreamLimits{DiskStorage: jwt.NoLimit, MemoryStorage: jwt.NoLimit, Streams: jwt.NoLimit, Consumer: jwt.NoLimit}
			for _, c := range change {
				c(&claims.Limits)
			}
		}
		fmt.Fprintf(&preload, "  %s: %s\n", claims.Subject, encode(t, claims, op))
		return kp
	}
	sys, app, poor := account("SYS", false), account("REGENT", true), account("POOR", false)
	claims := jwt.NewOperatorClaims(public(t, op))
	claims.Name, claims.SystemAccount = "test", public(t, sys)
	return operator{
		conf: fmt.Sprintf("operator: %s\nsystem_account: %s\nresolver: MEMORY\nresolver_preload: {\n%s}\n",
			encode(t, claims, op), public(t, sys), preload.String()),
		account: app, creds: newCreds(t, app, jwt.Permissions{}), poor: newCreds(t, poor, jwt.Permissions{}), sysCreds: newCreds(t, sys, jwt.Permissions{}),
	}
}

// newCreds makes the credentials of a new user with these permissions, as nsc does.
func newCreds(t *testing.T, account nkeys.KeyPair, may jwt.Permissions) []byte {
	t.Helper()
	user := pair(t, nkeys.CreateUser)
	seed, err := user.Seed()
	if err != nil {
		t.Fatal(err)
	}
	claims := jwt.NewUserClaims(public(t, user))
	claims.Permissions = may
	creds, err := jwt.FormatUserConfig(encode(t, claims, account), seed)
	if err != nil {
		t.Fatal(err)
	}
	return creds
}

func pair(t *testing.T, make func() (nkeys.KeyPair, error)) nkeys.KeyPair {
	t.Helper()
	kp, err := make()
	if err != nil {
		t.Fatal(err)
	}
	return kp
}

func public(t *testing.T, kp nkeys.KeyPair) string {
	t.Helper()
	key, err := kp.PublicKey()
	if err != nil {
		t.Fatal(err)
	}
	return key
}

func encode(t *testing.T, claims jwt.Claims, signer nkeys.KeyPair) string {
	t.Helper()
	token, err := claims.Encode(signer)
	if err != nil {
		t.Fatal(err)
	}
	return token
}
