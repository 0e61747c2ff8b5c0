package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/tests/kit/scope"
)

func adopting(text string) machine.Remarked {
	return machine.Remarked{App: "myapp", Kind: trouble.Adopting, Text: text}
}

func TestNoStartBesideAnEarlierCopy(t *testing.T) {
	for _, on := range []string{"n1", "n3"} {
		aloneAndInGroup(t, func(a *machine.AppConfig) { a.Start = false }, func(c *checked) {
			c.run(10 * time.Second)
			c.node(on).step(adopting("it is stopping"))
			c.run(time.Second)
			c.node("n2").call(startInCluster)
			c.run(2 * time.Minute)
			c.wantStarts("", "")
			c.wantWhy("n2", "it is stopping")
			if len(c.hosts("vip"))+len(c.replies) > 0 {
				c.failWithTrace("the group has begun to start, or the command has not waited")
			}
			c.node(on).step(adopting(""))
			c.run(3 * time.Second)
			c.wantStarts("n1", "n1")
		})
	}
}

func TestEarlierCopyOutlivesItsNode(t *testing.T) {
	aloneAndInGroup(t, func(a *machine.AppConfig) { a.Start = false }, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n3").step(adopting("it is stopping"))
		c.run(time.Second)
		c.node("n2").call(startInCluster)
		c.node("n3").kill()
		c.run(2 * time.Minute)
		c.wantStarts("", "")
		c.wantWhy("n2", "regent forget n3@h")
		c.node("n3").boot()
		c.run(10 * time.Second)
		c.wantStarts("n1", "n1")
	})
}

func TestEarlierCopyStopsNoOwner(t *testing.T) {
	scope.Slow(t)
	aloneAndInGroup(t, func(*machine.AppConfig) {}, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n1").kill()
		c.run(time.Minute)
		c.node("n1").boot()
		c.node("n1").step(adopting("it is stopping"))
		c.run(2 * time.Minute)
		c.wantReply("n3", machine.Command{Verb: machine.VerbDrain, Node: "n2@h"}, "--force")
		c.wantStarts("n1 n2", "n2")
		c.node("n1").step(adopting(""))
		c.run(time.Minute)
		c.wantStarts("n1", "n1")
	})
}

func TestForeignMountDelaysClaimsWhileItsNodeIsUp(t *testing.T) {
	scope.Slow(t)
	for _, end := range endsOfAMount {
		aloneAndInGroup(t, func(a *machine.AppConfig) { a.Start = false }, func(c *checked) {
			c.run(10 * time.Second)
			c.node("n3").step(mounted("it is mounted"))
			c.run(time.Second)
			c.node("n2").call(startInCluster)
			c.run(2 * time.Minute)
			c.wantStarts("", "")
			c.wantWhy("n2", "it is mounted")
			if c.node("n2").document().FindApp("myapp").Node != "" || len(c.hosts("vip")) > 0 {
				c.failWithTrace("a node has claimed the app, or its group has begun to start")
			}
			end(c.cluster)
			c.run(time.Minute)
			c.wantStarts("n1", "n1")
		})
	}
}
