package kv_test

import (
	"context"
	"errors"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
)

// Fingerprints of two cookies.
const oldCookie, newCookie = "aaaaaaaaaaaaaaaa", "bbbbbbbbbbbbbbbb"

// A node uses a new cookie and still accepts the old cookie. It records the new cookie's fingerprint
// in the bucket. The bucket keeps its identity, and refuses the old cookie from then on.
func TestCookieOfABucketIsReplaced(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	first, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: oldCookie})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: newCookie, Accepted: []string{"another"}}); !errors.Is(err, kv.ErrOtherCookie) {
		t.Errorf("a cookie that does not accept the old one: %v", err)
	}
	second, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: newCookie, Accepted: []string{newCookie, oldCookie}})
	if err != nil || second.Identity() != first.Identity() {
		t.Errorf("identity %s, before %s, %v", second.Identity(), first.Identity(), err)
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: newCookie}); err != nil {
		t.Errorf("the new cookie alone: %v", err)
	}
	if _, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: oldCookie}); !errors.Is(err, kv.ErrOtherCookie) {
		t.Errorf("the old cookie alone: %v", err)
	}
}

// The first node with the new cookie writes that cookie's fingerprint to the bucket. A node that still
// uses the old cookie does not undo the change.
func TestCookieChangesWhileNodesRun(t *testing.T) {
	t.Parallel()
	nc := connect(t, []*server.Server{startServer(t)})
	open := func(own string, accepted ...string) error {
		_, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: own, Accepted: accepted})
		return err
	}
	first, err := tryOpen(t, nc, patience, kv.Options{Fingerprint: oldCookie})
	if err != nil {
		t.Fatal(err)
	}
	identity := first.Identity()
	turn := func(own string, accepted ...string) {
		t.Helper()
		if err := first.ChangeCookies(t.Context(), own, accepted); err != nil {
			t.Fatal(err)
		}
	}
	turn(oldCookie, oldCookie, newCookie)
	if err := open(oldCookie); err != nil {
		t.Errorf("the old cookie, before the new one is used: %v", err)
	}
	if err := open(newCookie); !errors.Is(err, kv.ErrOtherCookie) {
		t.Errorf("the new cookie alone, before it is used: %v", err)
	}
	turn(newCookie, newCookie, oldCookie)
	for range 2 {
		if err := open(oldCookie, oldCookie, newCookie); err != nil {
			t.Errorf("a node that accepts the new cookie: %v", err)
		}
		if err := open(oldCookie); !errors.Is(err, kv.ErrOtherCookie) {
			t.Errorf("the old cookie alone: %v", err)
		}
		if err := open(newCookie); err != nil {
			t.Errorf("the new cookie alone: %v", err)
		}
		turn(newCookie, newCookie)
	}
	if err := first.Ensure(t.Context()); err != nil || first.Identity() != identity {
		t.Errorf("identity %s, before %s, %v", first.Identity(), identity, err)
	}
	turn(newCookie, newCookie, oldCookie) // change the cookie back again
	turn(oldCookie, oldCookie, newCookie)
	turn(oldCookie, oldCookie)
	if err := open(oldCookie); err != nil {
		t.Errorf("the cookie that was taken back: %v", err)
	}
}

// If the new cookie can't be written, the store keeps its old cookies.
func TestFailedCookieChangeKeepsTheOldCookie(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	store, err := tryOpen(t, connect(t, []*server.Server{s}), patience, kv.Options{Fingerprint: oldCookie})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := store.ChangeCookies(ctx, newCookie, []string{newCookie, oldCookie}); err == nil {
		t.Error("a turn without an answer")
	}
	if err := store.Ensure(t.Context()); err != nil {
		t.Errorf("it does not go by the old cookie any more: %v", err)
	}
}
