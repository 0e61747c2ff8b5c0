package natsd

import (
	"testing"

	"github.com/nats-io/nats-server/v2/logger"
	"github.com/nats-io/nats-server/v2/server"
)

// The test takes the two steps of a route that meets an unknown account.
func TestRouteRegistersNoUsableAccount(t *testing.T) {
	ns, err := server.NewServer(&server.Options{DontListen: true, NoSigs: true})
	if err != nil {
		t.Fatal(err)
	}
	defer ns.Shutdown()
	SetLogger(ns, logger.NewTestLogger("", false))
	ns.Debugf("10.0.0.4:1 - rid:7 - "+unknownAccount, "A", "subject")
	if account, isNew := ns.LookupOrRegisterAccount("A"); isNew || !account.IsExpired() {
		t.Errorf("new: %v, expired: %v", isNew, account.IsExpired())
	}
}
