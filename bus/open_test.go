package bus

import (
	"net"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/tests/kit/natstest"
)

func TestNeedsNoLogin(t *testing.T) {
	key, public := newKey(t)
	password := func(o *client) { o.User, o.Password = "node", "secret" }
	cookie := func(keyless bool) func(*client) {
		return func(o *client) { o.Access, o.Keyless = byKey(cred.NewCurrentAuthority(key), o.Server), keyless }
	}
	ours, theirs := server.NewAccount("ours"), server.NewAccount("theirs")
	guests := &server.Options{
		Accounts: []*server.Account{ours, theirs}, NoAuthUser: "guest",
		Users: []*server.User{{Username: "node", Password: "secret", Account: ours}, {Username: "guest", Account: theirs}},
	}
	for name, c := range map[string]struct {
		server *server.Server
		login  func(*client)
		want   bool
	}{
		"no login":                      {natstest.Start(t, &server.Options{}), func(*client) {}, true},
		"the key is not wanted":         {natstest.Start(t, &server.Options{}), cookie(true), true},
		"any password will do":          {natstest.Start(t, &server.Options{}), password, true},
		"the key of the cookie":         {natstest.Start(t, &server.Options{}, withKeys(public)), cookie(false), false},
		"a password":                    {natstest.Start(t, &server.Options{Username: "node", Password: "secret"}), password, false},
		"guests get into their account": {natstest.Start(t, guests), password, false},
	} {
		if got := dial(t, c.server, c.login).NeedsNoLogin(t.Context()); got != c.want {
			t.Errorf("%s: got %v", name, got)
		}
	}
}

func TestEachAddressOfThisMachineIsItsOwn(t *testing.T) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		t.Skip(err)
	}
	for _, a := range all {
		if ip := a.(*net.IPNet).IP; !isOwnAddress(ip) {
			t.Errorf("%v counts as another machine", ip)
		}
	}
	if isOwnAddress(net.ParseIP("203.0.113.77")) {
		t.Error("a stranger counts as this machine")
	}
}
