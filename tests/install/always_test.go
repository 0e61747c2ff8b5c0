//go:build linux

package install

import (
	"encoding/json"
	"fmt"
	"strconv"
	"testing"

	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The unit and the project note their starts in /srv/web/notes/APP.starts, and exit with the status in APP.code.
const (
	alwaysApps = `{unit: brief.service, floating_ip: 10.0.0.9/24, data: /srv/files, disposable: /srv/web/notes, copy_every: 5s}
  shop: {compose: /srv/web/compose.yaml, disposable: [/srv/web/notes], nodes: all}
  job: {command: [sh, /srv/job], schedule: '0 0 29 2 *', nodes: all}
defaults: {restart: always, nats: false}`

	briefProject = `services:
  front:
    image: worker
    cap_drop: [ALL]
    expose: [80]
    volumes: [./notes:/notes]
    command: [sh, -c, 'echo >>/notes/shop.starts; sleep 2; exit $$(cat /notes/shop.code)']`

	briefUnit = `install /dev/stdin /usr/local/bin/brief <<'END'
#!/bin/sh
cd /srv/web/notes; echo >>web.starts; sleep 2; read code <web.code; exit $code
END
printf '[Service]\nExecStart=/usr/local/bin/brief\n' >/etc/systemd/system/brief.service
mkdir /srv/files; [ $(hostname) != a ] || touch /srv/files/old
cd /srv/web/notes; touch web.starts shop.starts job.starts; echo 0 | tee web.code shop.code job.code
echo 'cd /srv/web/notes; echo >>job.starts; exit $(cat job.code)' >/srv/job
`
)

// TestRestartAlways gives "restart: always" as a default to a unit, a Compose project and a job.
func TestRestartAlways(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := bootCluster(t, "brief")
	t.Cleanup(func() {
		if t.Failed() {
			story, _ := c.b.tryAs("root", "regent events --last 60 --timeout 5s; regent status --timeout 5s")
			t.Log(story)
		}
	})
	c.start(t, alwaysApps, withDocker(t, briefProject)+briefUnit)
	c.a.despite(t, electing, "sudo regent start shop")
	c.a.despite(t, electing, "sudo regent start job")
	servers := []string{"web", "shop"}
	c.awaitCalm(t)
	c.a.despite(t, electing, "sudo regent trigger job --wait")

	t.Log("an exit with 0 is no crash")
	c.a.asRoot(t, "echo hello >/srv/files/new")
	for _, app := range servers {
		goal := c.a.starts(t, app) + 8 // more than the limits for crashes and for short runs
		wait.For(t, app+" starts again and again", func() bool {
			if a := c.b.app(t, app); a.Restarts != 0 || a.CrashesRecur {
				t.Fatalf("%s has crashed: %+v", app, a)
			}
			return c.a.starts(t, app) >= goal
		})
		equal(t, "the starts of "+app+" on the standbys", fmt.Sprint(c.b.starts(t, app), c.c.starts(t, app)), "0 0")
	}
	for _, m := range c.all {
		m.awaits(t, "sudo cat /srv/files/new", "hello")
	}
	c.hub.awaits(t, "sudo busybox ping -c 1 -W 1 10.0.0.9", "1 packets received")
	c.b.awaits(t, "sudo regent why web", "brief.service has stopped without an error")
	c.b.awaits(t, "sudo regent why shop", "service front: running\n") // a count of restarts would follow
	c.awaitCalm(t)
	equal(t, "events", c.events(t, "failover|takeover|app_start_failed|service_down|data_lost"), "")

	t.Log("the job runs once for each trigger, however it ends")
	equal(t, "the runs of the job", fmt.Sprint(c.a.starts(t, "job")), "1")
	c.a.asRoot(t, "echo 3 >/srv/web/notes/job.code")
	c.a.fails(t, "sudo regent trigger job --wait", "status 3")
	c.a.asRoot(t, "echo 0 >/srv/web/notes/job.code")
	c.a.despite(t, electing, "sudo regent trigger job --wait")
	c.awaitCalm(t)

	t.Log("an exit with 3 is a crash")
	for _, m := range c.all {
		m.asRoot(t, "cd /srv/web/notes; for app in web shop; do echo 3 >new; mv new $app.code; done")
	}
	for _, app := range servers {
		wait.For(t, app+" has counted crashes", func() bool { return c.b.app(t, app).Restarts >= 2 })
		c.b.awaits(t, "if sudo regent status --check >check; then exit 1; fi; grep -w "+app+" check", "crash")
	}
	c.b.awaits(t, "sudo regent why web", "with status 3")
	c.b.awaits(t, "sudo regent why shop", "with the exit code 3")
	equal(t, "the runs of the job", fmt.Sprint(c.a.starts(t, "job"), c.b.starts(t, "job"), c.c.starts(t, "job")), "3 0 0")
}

func (m *machine) starts(t *testing.T, app string) int {
	t.Helper()
	n, err := strconv.Atoi(m.asRoot(t, "wc -l </srv/web/notes/"+app+".starts"))
	rig.Check(t, err)
	return n
}

func (m *machine) app(t *testing.T, name string) status.App {
	t.Helper()
	var document status.Document
	rig.Check(t, json.Unmarshal([]byte(m.asRoot(t, "regent status --json 2>/dev/null")), &document))
	for _, a := range document.Apps {
		if string(a.Name) == name {
			return a
		}
	}
	t.Fatalf("the status has no app %s", name)
	return status.App{}
}
