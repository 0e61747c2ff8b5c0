package main

import (
	"strings"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/policy/status"
	faults "github.com/regent/regent/policy/trouble/fault"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

func (c *cluster) awaitStatus(t *testing.T, want string) {
	t.Helper()
	wait.Seeing(t, want, func() (string, bool) { // a busy machine may miss the time for a second opinion
		_, out, errOut := c.regent(t, "status")
		return out + errOut, strings.Contains(out, want)
	})
}

func TestStatusPrefersANodeThatHasTheStore(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw", "node2@lxw")
	for _, lack := range []func(*status.Document){
		func(d *status.Document) { d.Quorum.OK = false },
		func(d *status.Document) { d.WaitFault = faults.NoStore },
	} {
		var first *status.Document
		c.mu.Lock()
		c.status = func(d *status.Document) error {
			if first == nil || first.Node == d.Node {
				first = d
				lack(d)
			}
			return nil
		}
		c.mu.Unlock()
		wait.Seeing(t, "the status of the other node", func() (string, bool) {
			c.mu.Lock()
			first = nil
			c.mu.Unlock()
			_, out, errOut := c.regent(t, "status")
			return out + errOut, strings.Contains(out, "quorum ok") && strings.Contains(errOut, "does not reach the store, so this is the status of")
		})
	}
}

// The two servers have no route.
func TestStatusAsksThroughTheOtherServers(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	lonely := startCluster(t, "node1@lxw")
	good := &cluster{url: natstest.Start(t, &server.Options{}).ClientURL(), quorum: true}
	good.serve(t, "node2@lxw")
	loseQuorum := func(c *cluster) {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.quorum = false
	}
	loseQuorum(lonely)
	both := &cluster{url: lonely.url + "," + good.url}
	both.awaitStatus(t, "as seen by node2@lxw, quorum ok")

	withoutNodes := natstest.Start(t, &server.Options{}).ClientURL()
	(&cluster{url: withoutNodes + "," + good.url}).awaitStatus(t, "as seen by node2@lxw, quorum ok")

	loseQuorum(good)
	both.awaitStatus(t, "as seen by node1@lxw, NO QUORUM")
}
