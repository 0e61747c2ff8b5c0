package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/trouble"
)

func TestNoStartBesideStrayContainers(t *testing.T) {
	aloneAndInGroup(t, func(a *machine.AppConfig) { a.Start = false }, func(c *checked) {
		c.run(10 * time.Second)
		c.node("n3").step(machine.Remarked{App: "myapp", Kind: trouble.Stray, Text: "they run"})
		c.run(time.Second)
		c.node("n2").call(startInCluster)
		c.run(time.Minute)
		c.wantStarts("", "")
		c.wantWhy("n2", "they run")
		c.node("n3").step(machine.Remarked{App: "myapp", Kind: trouble.Stray})
		c.run(3 * time.Second)
		c.wantStarts("n1", "n1")
	})
}
