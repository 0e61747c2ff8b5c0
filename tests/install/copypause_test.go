//go:build linux

package install

import (
	"fmt"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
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

// diesOfPauses takes each error of epoll_wait as fatal, as a small server without signal handlers may.
const diesOfPauses = `cat >/usr/local/bin/server.py <<'END'
import ctypes, os, threading, time
def write():
    state = os.open("/srv/web/notes/big", os.O_RDWR)
    while True:
        os.pwrite(state, os.urandom(100), 0)
        time.sleep(0.001)
threading.Thread(target=write, daemon=True).start()
c = ctypes.CDLL(None)  # Python's own calls would hide EINTR
c.epoll_wait(c.epoll_create1(0), ctypes.create_string_buffer(16), 1, -1)
print("died", file=open("/var/log/deaths", "a"), flush=True)
os._exit(1)
END
touch /var/log/deaths
printf '[Service]\nExecStart=/usr/bin/python3 /usr/local/bin/server.py\n' >/etc/systemd/system/server.service; systemctl daemon-reload`

func TestPausesStopWhenTheyEndAnApp(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const project = `services:
  db:
    image: python
    cap_drop: [ALL]
    network_mode: none
    restart: always
    command: [/usr/bin/python3, /usr/local/bin/server.py]
    volumes: ["/usr:/usr:ro", "/var/log/deaths:/var/log/deaths", "/srv/web/notes:/srv/web/notes"]`
	for kind, keys := range map[string]string{
		"command": "command: [/usr/bin/python3, /usr/local/bin/server.py]",
		"unit":    "unit: server.service",
		"compose": "compose: /srv/web/compose.yaml",
	} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			c := bootCluster(t, "no-program")
			prepare := busyFiles + diesOfPauses + "\n"
			if kind == "compose" {
				prepare += withDocker(t, project) + pythonImage
			}
			// The server rewrites its file in place, so a standby would keep its last instant, and take no copy from b.
			c.start(t, "{"+keys+", "+pausedData+", database_copies: use}", prepare)
			const deaths = "echo deaths: $(wc -l </var/log/deaths)."
			c.a.awaits(t, "sudo regent status", "web gets no more pauses, because it has ended twice right after one")
			c.a.despite(t, electing, "sudo regent takeover web --to regent@b")
			c.c.awaits(t, "sudo cat /srv/web/notes/.regent-stamp-web", "regent@b")
			c.c.awaits(t, "sudo regent status", "web gets no more pauses")
			equal(t, "on a", c.a.run(t, deaths), "deaths: 2.")
			equal(t, "on b, which has learned from a", c.b.run(t, deaths), "deaths: 0.")
			c.a.despite(t, electing, "sudo regent reset web")
			wait.For(t, "a pause ends the app again", func() bool {
				return c.a.run(t, deaths) != "deaths: 2." || c.b.run(t, deaths) != "deaths: 0."
			})
		})
	}
}
