//go:build !windows

package embedded_test

import (
	"testing"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/embeddedtest"
	"github.com/regent/regent/tests/ownprocess"
)

func TestVoterExplainsWhyItsReplicaIsIncomplete(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	options := allOptions(t, embeddedtest.Voters(t, 3))
	servers := startVoters(t, options)
	complete := func() bool {
		for _, s := range servers {
			if s.WhyIncomplete() != "" {
				return false
			}
		}
		return true
	}
	embeddedtest.Eventually(t, "complete without a stream", complete)
	nc := embeddedtest.Connect(t, servers[1].Authority(), servers[1].ClientURL())
	kv := bucket(t, nc, 3)
	for range 100 {
		put(t, kv, "value")
	}
	embeddedtest.Eventually(t, "three complete copies", complete)

	nc.Close()
	for _, s := range servers {
		embeddedtest.Stop(t, s)
		s.Close()
		if why := s.WhyIncomplete(); why == "" {
			t.Error("a voter without JetStream says that it has everything")
		}
	}
	alone := embeddedtest.StartWith(t, options[0])
	if why := alone.WhyIncomplete(); why == "" {
		t.Error("a voter that has no leader to fetch from says that it has everything")
	}
	servers = []*embedded.Server{alone, embeddedtest.StartWith(t, options[1]), embeddedtest.StartWith(t, options[2])}
	embeddedtest.Eventually(t, "three complete copies again", complete)

	single := embeddedtest.StartWith(t, embeddedtest.Options(t, "alone@test"))
	embeddedtest.WaitReady(t, single)
	if why := single.WhyIncomplete(); why != "" {
		t.Errorf("a server that stands alone is behind: %s", why)
	}
}
