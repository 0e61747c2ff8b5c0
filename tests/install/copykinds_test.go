//go:build linux

package install

import (
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// TestCopiesOfAVolume moves a project to standbys that have never had its volume.
func TestCopiesOfAVolume(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const (
		project = `services:
  db: {image: worker, cap_drop: [ALL], command: [worker, db], volumes: [./notes:/notes, db:/data]}
volumes: {db: }`
		volume = "cd /var/lib/docker/volumes/web_db/_data; "
	)
	c := bootCluster(t, "worker")
	c.start(t, "{compose: /srv/web/compose.yaml, data: [db, /srv/web/notes], copy_every: 5s, nats: false}", withDocker(t, project))
	hasStarted := func(m *machine, times string) {
		t.Helper()
		c.runsOn(t, m)
		m.awaits(t, "echo starts: $(cat /srv/web/notes/db).", "starts: "+times+".")
		c.awaitCalm(t)
	}
	for _, m := range c.all { // both directories have begun empty
		m.awaits(t, "sudo sh -ec '"+volume+"ls starts /srv/web/notes/db'", "")
	}
	hasStarted(c.a, "1")
	c.b.asRoot(t, "sed -i 's/^www-data:x:33:/www-data:x:733:/' /etc/passwd")
	c.a.asRoot(t, volume+"install -o 33 /dev/null owned")
	c.a.despite(t, electing, "sudo regent takeover web --to regent@b")
	hasStarted(c.b, "2")
	equal(t, "the owner in the volume", c.b.asRoot(t, volume+"stat -c %u owned"), "33")
	c.a.despite(t, electing, "sudo regent takeover web --to regent@c")
	hasStarted(c.c, "3")
	c.a.despite(t, electing, "sudo regent drain regent@c")
	c.runsOn(t, c.a)
	c.a.despite(t, electing, "sudo regent undrain regent@c")
	hasStarted(c.a, "4")
	equal(t, "events", c.events(t, "data_lost"), "")
}

// TestCopiesOfAJob moves a job between its runs, and then loses its machine with a file that no copy has.
func TestCopiesOfAJob(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c := bootCluster(t, "no-program")
	c.start(t, "{command: [sh, -c, 'hostname >>/srv/job/runs'], schedule: '0 0 29 2 *', data: /srv/job, copy_every: 1h, nats: false}",
		"[ $(hostname) != a ] || install -D /dev/null /srv/job/runs")
	runsOn := func(m *machine, runs string) {
		t.Helper()
		m.awaits(t, "sudo regent why web", "on regent@"+m.name)
		m.despite(t, electing, "sudo regent trigger web --wait")
		equal(t, "the runs", m.asRoot(t, "xargs </srv/job/runs"), runs)
	}
	runsOn(c.a, "a")
	c.awaitCalm(t)
	c.a.despite(t, electing, "sudo regent takeover web --to regent@b")
	runsOn(c.b, "a b")
	c.awaitCalm(t)
	for _, m := range c.all {
		m.awaits(t, "xargs </srv/job/runs; grep -q final /srv/job/.regent-stamp-web", "a b")
	}

	c.b.asRoot(t, "sleep 3; echo input >/srv/job/new")
	for c.b.asRoot(t, "sleep 1; find /srv/job/.regent-stamp-web -newer /srv/job/new") == "" { // an idle job gets a stamp each minute
	}
	c.a.asRoot(t, "test ! -e /srv/job/new")
	c.b.reboot(t, func() { c.b.signal(t, syscall.SIGKILL) }, func() {
		c.a.awaits(t, "sudo regent trigger web --wait", "")
	})
	c.b.awaits(t, "sudo regent aside | awk '$2 == \"regent@b\" {print $NF \"/new\"}' | sudo xargs -r cat", "input")
}
