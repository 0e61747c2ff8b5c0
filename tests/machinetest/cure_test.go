package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
)

// finds lets n1 look for problems, and checks where myapp runs a little later.
func (c *checked) finds(broken map[policy.App]string, on string) {
	c.t.Helper()
	c.node("n1").step(machine.ProgramsChecked{Broken: broken})
	c.run(3 * time.Second)
	c.starts = nil
	c.wantStarts("", on)
}

func TestOwnerIsFitAgainWhenItsProblemIsGone(t *testing.T) {
	withAndWithout(t, "a known problem", func(t *testing.T, known bool) {
		aloneAndInGroup(t, func(a *machine.AppConfig) { a.Spec.OnCrashLoop = policy.CrashNextNode }, func(c *checked) {
			n := c.node("n1")
			n.failing, n.unfit = []policy.App{"myapp"}, known
			c.run(10 * time.Second)
			c.finds(map[policy.App]string{"myapp": "the link is down"}, "n2")
			if n.failing = nil; !known {
				c.finds(nil, "n2")
				return
			}
			c.finds(map[policy.App]string{c.apps[len(c.apps)-1].App: "no such file"}, "n2")
			c.wantWhy("n3", "no such file")
			c.finds(nil, "n1")
			if n.m.Status().Apps[0].State != status.AppRunning {
				c.failWithTrace("the status does not show the app as running")
			}
		})
	})
}
