package keys

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nkeys"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
)

func TestLoginInACredsFile(t *testing.T) {
	now, day := time.Now(), int64(24*60*60)
	account, _ := nkeys.CreateAccount()
	user, _ := nkeys.CreateUser()
	key, _ := user.PublicKey()
	seed, _ := user.Seed()
	w := ExpiryWatch{Login: cred.Access{Creds: filepath.Join(t.TempDir(), "node.creds")}}
	for ends, want := range map[int64]string{0: "", now.Unix() + 15*day: "", now.Unix() + 13*day: "node.creds expires on", now.Unix() - day: "node.creds has expired on"} {
		claims := jwt.NewUserClaims(key)
		claims.Expires = ends
		token, err := claims.Encode(account)
		if err != nil {
			t.Fatal(err)
		}
		text, _ := jwt.FormatUserConfig(token, seed)
		if err := os.WriteFile(w.Login.Creds, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if got := access.ExpiryText(now, w.logins()); !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("a login that ends at %d: %q, want %q", ends, got, want)
		}
	}
}
