//go:build !windows

package embedded_test

import (
	"path/filepath"
	"slices"
	"testing"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/wait"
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
	wait.For(t, "complete without a stream", complete)
	nc := embeddedtest.Connect(t, servers[1].Authority(), servers[1].ClientURL())
	kv := bucket(t, nc, 3)
	for range 100 {
		put(t, kv, "value")
	}
	wait.For(t, "three complete copies", complete)

	snapshots := func() []string {
		servers[0].Incomplete()
		files, _ := filepath.Glob(filepath.Join(options[0].DataDir, "jetstream/*/_js_/S-*/snapshots/*"))
		return files
	}
	var first []string
	wait.For(t, "a complete copy gets a snapshot", func() bool { first = snapshots(); return len(first) > 0 })
	for range 5 {
		if put(t, kv, "value"); !slices.Equal(snapshots(), first) {
			t.Fatal("each question makes another snapshot")
		}
	}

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
	wait.For(t, "three complete copies again", complete)

	single := embeddedtest.StartWith(t, embeddedtest.Options(t, "alone@test"))
	embeddedtest.WaitReady(t, single)
	if why := single.WhyIncomplete(); why != "" {
		t.Errorf("a server that stands alone is behind: %s", why)
	}
}
