//go:build linux

package install

import (
	"strings"
	"testing"
)

// TestAnAppStaysWithWorkThatItHandsToADaemon uses systemd as the daemon, because each machine has it. No reader of the script finds the call.
func TestAnAppStaysWithWorkThatItHandsToADaemon(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "tail", "{command: [/usr/local/bin/bot]}", `cat >/usr/local/bin/bot <<'END'
#!/bin/sh
run=systemd-run
(until [ -e /run/go ]; do sleep 0.1; done; $run --wait --unit work sleep infinity) &
exec tail -f /dev/null
END
chmod +x /usr/local/bin/bot`)
	c.a.asRoot(t, "systemctl start dbus.socket dbus; touch /run/go") // systemd-run waits through that bus
	work := "and end it: " + strings.TrimSpace(c.a.asRoot(t, "until pgrep -xf '.*sleep infinity' -P 1; do sleep 0.1; done"))
	c.b.awaits(t, checkSays, work)

	t.Log("the hold outlasts the client, and the instance")
	c.a.asRoot(t, "rm /run/go")
	c.b.despite(t, electing, "sudo regent restart web")
	c.a.run(t, "! pgrep -x systemd-run && sleep 16") // the app has then run for long enough without a client
	c.b.fails(t, "sudo regent takeover web --to regent@b", "regent can't stop the work that systemd-run has started from regent@a")

	c.a.asRoot(t, "systemctl stop work")
	c.b.awaits(t, checkSays, "all is well")
}
