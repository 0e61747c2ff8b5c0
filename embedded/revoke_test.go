package embedded_test

import (
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/tests/kit/embeddedtest"
)

// Alice waits for the reply to a command while Bob's login is revoked. She must still get the reply.
func TestRevokeKeepsRepliesToOtherLogins(t *testing.T) {
	s := embeddedtest.Start(t)
	node := embeddedtest.Connect(t, s.Authority(), s.ClientURL())
	alice, bob := person(t, s.Authority(), access.Operator), person(t, s.Authority(), access.Operator)
	subject := "regent.test.api.n1=40lxw.start." + alice.Key()
	asked := make(chan *nats.Msg, 1)
	if _, err := node.ChanSubscribe(subject, asked); err != nil {
		t.Fatal(err)
	}
	if err := node.Flush(); err != nil {
		t.Fatal(err)
	}
	nc, err := nats.Connect(s.ClientURL(), nats.UserJWT(alice.Token, alice.Sign), nats.Secure(alice.TLS()), nats.Timeout(time.Minute))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	answered := make(chan error, 1)
	go func() {
		_, err := nc.Request(subject, nil, time.Minute)
		answered <- err
	}()
	m := <-asked
	if err := s.Revoke([]string{bob.Key()}); err != nil {
		t.Fatal(err)
	}
	if err := m.Respond([]byte("done")); err != nil {
		t.Fatal(err)
	}
	if err := <-answered; err != nil {
		t.Errorf("alice has no answer: %v", err)
	}
}

// A user who logs in with a role can neither use up a server's connections nor fill its memory with
// subscriptions.
func TestRoleCanNotTakeAServer(t *testing.T) {
	s := embeddedtest.Start(t)
	l := person(t, s.Authority(), access.Viewer)
	refused := make(chan error, 1<<10)
	open := 0
	for range 200 {
		nc, err := nats.Connect(s.ClientURL(), nats.UserJWT(l.Token, l.Sign), nats.Secure(l.TLS()), nats.NoReconnect(),
			nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refused <- err }))
		if err != nil {
			break
		}
		t.Cleanup(nc.Close)
		if open++; open > 1 {
			continue
		}
		for range 200 {
			if _, err := nc.SubscribeSync(nc.NewInbox()); err != nil {
				t.Fatal(err)
			}
		}
		if err := <-refused; err == nil {
			t.Error("200 subscriptions on one connection are allowed")
		}
	}
	if open >= 200 {
		t.Errorf("%d connections are allowed", open)
	}
}

func person(t *testing.T, a *cred.Authority, r access.Role) *cred.Login {
	t.Helper()
	l, err := a.NewLogin(cred.Grant{Name: "somebody", Role: r})
	if err != nil {
		t.Fatal(err)
	}
	return l
}
