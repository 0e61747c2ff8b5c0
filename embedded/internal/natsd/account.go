package natsd

import (
	"reflect"
	"strings"
	"sync"
	"sync/atomic"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/nats-io/nats-server/v2/server"
)

// nats-server lets other goroutines use a new account before that has JetStream. The server then rejects the first stream
// of an app, and the leader deletes that stream. Here a new account counts as expired until it has JetStream,
// so each lookup waits for the resolver.

//go:linkname registerAccount github.com/nats-io/nats-server/v2/server.(*Server).registerAccount
func registerAccount(s *server.Server, a *server.Account) (earlier *server.Account)

//go:linkname updateAccount github.com/nats-io/nats-server/v2/server.(*Server).updateAccountWithClaimJWT
func updateAccount(s *server.Server, a *server.Account, token string) error

// LoadAccount gives a running server an account that may keep streams on disk. It returns the token that the account then has.
// A resolver calls it in Fetch, one call at a time, and answers with that token. The server has then nothing left to do.
func LoadAccount(ns *server.Server, name, token string) (string, error) {
	account := registerExpired(ns, name)
	if loaded := tokenOf(account); loaded != "" && !account.IsExpired() {
		return loaded, nil
	}
	if ns.JetStreamEnabled() && !account.JetStreamEnabled() { // a JetStream that is stopping would keep the account
		// The update sets the limits of the token. After an error, it tries again and logs.
		_ = account.EnableJetStream(map[string]server.JetStreamAccountLimits{"": {MaxStore: -1}}, nil)
	}
	defer allowUpdate(account)
	return token, updateAccount(ns, account, token)
}

// SetLogger gives the server its log. LoadAccount relies on it.
func SetLogger(ns *server.Server, log server.Logger) {
	ns.SetLoggerV2(accountWatcher{log, ns}, true, false, false)
}

const (
	// A route logs this just before it registers an account. It would mark that account as expired too late.
	unknownAccount = "Unknown account %q for remote subject %q"
	// A lookup logs this before it asks the resolver. It would fail if another one had just updated the account.
	expiredAccount = "Requested account [%s] has expired"
)

// accountWatcher takes the debug lines of a server, and passes on all others.
type accountWatcher struct {
	server.Logger
	ns *server.Server
}

func (w accountWatcher) Debugf(format string, v ...any) {
	if strings.HasSuffix(format, unknownAccount) {
		registerExpired(w.ns, v[0].(string))
	} else if format == expiredAccount {
		_, _ = w.ns.AccountResolver().Fetch(v[0].(string)) // the lookup asks again, and gets the error
	}
}

// registerExpired returns the server's account of that name. Only a new one is expired.
func registerExpired(ns *server.Server, name string) *server.Account {
	account := server.NewAccount(name)
	field(reflect.ValueOf(account), "expired").Addr().Interface().(*atomic.Bool).Store(true)
	field(reflect.ValueOf(account), "incomplete").SetBool(true)
	if earlier := registerAccount(ns, account); earlier != nil {
		return earlier
	}
	return account
}

// allowUpdate ends the second after an update in which the server refuses the next one.
func allowUpdate(account *server.Account) {
	defer lockAccount(account).Unlock()
	field(reflect.ValueOf(account), "updated").Set(reflect.ValueOf(time.Now().Add(-time.Second)))
}

// tokenOf returns "" unless the last update was complete.
func tokenOf(account *server.Account) string {
	defer lockAccount(account).Unlock()
	if field(reflect.ValueOf(account), "incomplete").Bool() {
		return ""
	}
	return field(reflect.ValueOf(account), "claimJWT").String()
}

func lockAccount(account *server.Account) sync.Locker {
	mu := field(reflect.ValueOf(account), "mu").Addr().Interface().(*sync.RWMutex)
	mu.Lock()
	return mu
}
