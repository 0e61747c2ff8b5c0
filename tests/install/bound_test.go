//go:build linux

package install

import (
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// withBoundUnits is a fault for nginx.service on a. Units that ignore SIGTERM are bound to it, one through another.
func withBoundUnits(t *testing.T, c *cluster) {
	const (
		units   = "bound-BindsTo bound-PartOf bound-Requires bound-deep"
		running = "sudo systemctl is-active " + units + " | grep -cx active || true"
	)
	c.a.asRoot(t, `bound() { printf '%s\n' [Unit] "$2" [Service] Restart=always "ExecStart=/bin/sh -c 'trap \"\" TERM; exec tail -f /dev/null'" >/run/systemd/system/bound-$1.service; }
		for how in BindsTo PartOf Requires; do bound $how $how=nginx.service; done
		bound deep PartOf=bound-PartOf.service
		systemctl daemon-reload; systemctl start `+units)
	before := c.a.asRoot(t, "systemctl show nginx -p MainPID")
	c.hub.asRoot(t, pauseNetwork)
	c.awaitFreeze(t)
	wait.For(t, "the bound units are gone", func() bool { return !c.a.has("tail") })
	c.hub.asRoot(t, resumeNetwork)
	c.a.awaits(t, running, "4")
	equal(t, "nginx after the thaw", c.a.asRoot(t, "systemctl show nginx -p MainPID"), before)

	cutOffWhile(func(t *testing.T, c *cluster) {
		wait.For(t, "no bound unit runs beside the successor", func() bool { return !c.a.has("tail") })
	})(t, c)
	c.a.asRoot(t, "rm /run/systemd/system/bound-*; systemctl daemon-reload")
}
