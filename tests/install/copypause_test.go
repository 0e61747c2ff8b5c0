//go:build linux

package install

import (
	"fmt"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

const (
	pausedData = "data: /srv/web/notes, copy_every: 5s, copy_pause: 600ms, nats: false"
	// The large file makes a pause long enough to catch it.
	busyFiles = "mkdir -p /srv/web/notes; [ $(hostname) != a ] || head -c 30M /dev/urandom >/srv/web/notes/big\n"
	busyLoop  = "while :; do echo >>log; echo x 1<>big; sleep 0.005; done"
	logGrows  = `cd /srv/web/notes; size=$(stat -c %s log); sleep 0.2; [ $(stat -c %s log) -gt $size ]; echo grows`
)

// meetPause runs a command during a pause on a, while the node hangs. The app must stand still, and then thaw.
func (c *cluster) meetPause(t *testing.T, unit, command string) {
	t.Helper()
	c.a.asRoot(t, fmt.Sprintf("python3 /src/tests/install/testdata/pause.py /sys/fs/cgroup/regent.slice/regent-%s.slice /srv/web/notes/log %s \"%s\"",
		unit, theNode, command))
}

// TestPausedUnit has a watchdog that is shorter than copy_pause.
func TestPausedUnit(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := bootCluster(t, "busy")
	c.start(t, "{unit: busy.service, "+pausedData+"}", busyFiles+`install /dev/stdin /usr/local/bin/busy <<'END'
#!/bin/sh
python3 -c '
import os, socket, time
while True:
    socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM).sendto(b"WATCHDOG=1", os.environ["NOTIFY_SOCKET"])
    time.sleep(1)' &
`+busyLoop+`
END
cat >/etc/systemd/system/busy.service <<'END'
[Service]
WorkingDirectory=/srv/web/notes
ExecStart=/usr/local/bin/busy
ExecReload=/bin/touch /run/reloaded
WatchdogSec=2
NotifyAccess=all
END
systemctl daemon-reload`)
	c.a.awaits(t, logGrows, "grows")
	const process = "systemctl show busy -p MainPID"
	before := c.a.asRoot(t, process)
	c.meetPause(t, "busy.service", "systemctl reload busy && test -e /run/reloaded")
	c.a.awaits(t, logGrows, "grows")
	equal(t, "the process", c.a.asRoot(t, process), before)
	c.meetPause(t, "busy.service", "systemctl restart busy")
	c.a.awaits(t, logGrows, "grows")
	c.outlivesItsPause(t, "busy.service")
}

// TestComposePaused has a healthcheck that may never fail.
func TestComposePaused(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := bootCluster(t, "no-program")
	c.start(t, "{compose: /srv/web/compose.yaml, "+pausedData+"}", busyFiles+withDocker(t, `services:
  db:
    image: worker
    cap_drop: [ALL]
    working_dir: /notes
    command: [sh, -c, '`+busyLoop+`']
    volumes: [./notes:/notes]
    stop_grace_period: 1s
    healthcheck: {test: [CMD, sleep, "0"], interval: 500ms, timeout: 2s, retries: 1}`))
	c.a.awaits(t, logGrows, "grows")
	before := c.a.asRoot(t, pidOf("db"))
	c.meetPause(t, "web.compose", "docker exec web-db-1 sleep 0")
	c.a.awaits(t, logGrows, "grows")
	equal(t, "the process", c.a.asRoot(t, pidOf("db")), before)
	equal(t, "failed healthchecks", c.a.asRoot(t, "docker events --since 10m --until 0s --filter 'event=health_status: unhealthy'"), "")
	c.outlivesItsPause(t, "web.compose")
}

// outlivesItsPause kills the node with its warden in a pause. The slice must not stay frozen.
func (c *cluster) outlivesItsPause(t *testing.T, unit string) {
	t.Helper()
	c.meetPause(t, unit, killRegent)
	c.a.awaits(t, "sudo regent reset web; "+logGrows, "grows")
}
