//go:build linux

package install

import (
	"flag"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

var copyRounds = flag.Int("copy-rounds", 0, "test copy_every with so many planned moves and power losses, and with slow links and disks")

const (
	uploadsURL = "http://10.0.0.9/"
	uploadsDir = "/srv/www/files"
	uploadsApp = "unit: nginx.service, floating_ip: 10.0.0.9/24, data: /srv/www, disposable: /srv/incoming, nats: false"

	// Only the owner of an upload may read it, and www-data has another number on b.
	takesUploads = `[ $(hostname) != b ] || sed -i 's/^www-data:x:33:33:/www-data:x:733:734:/; s/^www-data:x:33:/www-data:x:734:/' /etc/passwd /etc/group
		[ $(hostname) != a ] || install -d -m 700 -o www-data -g www-data /srv/www/files /srv/db
		rm /etc/nginx/sites-enabled/*
		echo 'server { listen 80; root /srv/www/files; dav_methods PUT; access_log off;
			client_max_body_size 0; client_body_temp_path /srv/incoming; }' >/etc/nginx/conf.d/uploads.conf
		install -m 644 /src/tests/install/testdata/rows.py /usr/local/bin`

	rowsApp = `
  db: {command: [/usr/bin/python3, /usr/local/bin/rows.py], user: www-data, with: [web], nats: false,
    data: /srv/db, copy_every: 1m}`
)

// path returns a name under which the test reaches a file of the machine.
func (m *machine) path(name string) string { return "/proc/" + m.process() + "/root" + name }

// startUploads runs nginx on a, and waits until both standbys have a copy.
func (c *cluster) startUploads(t *testing.T, apps string) *uploader {
	t.Cleanup(func() {
		if t.Failed() {
			story, _ := c.b.tryAs("root", "regent events --last 60 --timeout 5s; regent status --timeout 5s")
			t.Log(story)
		}
	})
	c.start(t, apps, takesUploads)
	c.runsOn(t, c.a)
	files := startUploader(t, c.hub, uploadsURL)
	c.awaitCalm(t)
	return files
}

// events returns the events whose type matches a pattern.
func (c *cluster) events(t *testing.T, types string) string {
	t.Helper()
	return c.a.asRoot(t, `regent events --json >events; grep -E '"type":"(`+types+`)"' events || true`)
}

// plannedMoves take the app from a to a standby, and back. Most ways back are failbacks. away() waits until a standby serves.
var plannedMoves = []struct {
	name string
	do   func(t *testing.T, c *cluster, away func())
}{
	{"drain", func(t *testing.T, c *cluster, away func()) {
		c.a.despite(t, electing, "sudo regent drain regent@a")
		away()
		c.a.despite(t, electing, "sudo regent undrain regent@a")
	}},
	{"takeover", func(t *testing.T, c *cluster, away func()) {
		c.a.despite(t, electing, "sudo regent takeover web --to regent@c")
		away()
		c.a.despite(t, electing, "sudo regent takeover web --to regent@a")
	}},
	{"crash loop", func(t *testing.T, c *cluster, away func()) {
		wait.For(t, "nginx leaves a", func() bool {
			_, _ = c.a.tryAs("root", "systemctl is-active nginx && sleep 0.3 && systemctl kill -s KILL nginx") // it may be down
			return c.b.has("nginx") || c.c.has("nginx")
		})
		away()
		c.a.despite(t, electing, "sudo regent reset web")
	}},
	{"shutdown", func(t *testing.T, c *cluster, away func()) {
		c.a.reboot(t, func() { _, _ = c.a.try("sudo systemctl reboot") }, away)
	}},
	{"restart of regent", func(t *testing.T, c *cluster, _ func()) {
		c.a.asRoot(t, "systemctl restart regent")
	}},
	{"rehearsal", func(t *testing.T, c *cluster, _ func()) {
		contains(t, c.a.despite(t, electing, rehearseB), "regent@b  passed")
	}},
}

// TestCopiesThroughPlannedMoves moves nginx and an app on SQLite, while clients write to both.
func TestCopiesThroughPlannedMoves(t *testing.T) {
	const hangs = 20 * time.Second // a move takes about one second, even on a busy machine
	t.Parallel()
	c := bootCluster(t, "nginx")
	files := c.startUploads(t, "{"+uploadsApp+", copy_every: 5s, restart: {max: 1, within: 1m}}"+rowsApp)
	rows := startUploader(t, c.hub, "http://10.0.0.9:8080/")
	for _, m := range c.all { // db has begun with an empty directory
		m.awaits(t, "sudo ls /srv/db", "rows.db")
	}
	c.awaitCalm(t)
	checked := map[*uploader]int{}
	for round := range max(*copyRounds, len(plannedMoves)) {
		move := plannedMoves[round%len(plannedMoves)]
		servesOn := func(machines ...*machine) {
			t.Helper()
			c.runsOn(t, machines...)
			var gaps []string
			for _, u := range []*uploader{files, rows} {
				gap := u.gap(t)
				if gap > hangs {
					t.Fatalf("%s: %s was down for %v", move.name, u.url, gap)
				}
				gaps = append(gaps, gap.String())
				fresh := u.all()[checked[u]:]
				u.serves(t, fresh)
				checked[u] += len(fresh)
			}
			t.Logf("%s: down for %s", move.name, strings.Join(gaps, " and "))
		}
		move.do(t, c, func() { servesOn(c.b, c.c) })
		servesOn(c.a)
		c.awaitCalm(t) // files that are set aside would be a trouble
	}
	for _, u := range []*uploader{files, rows} {
		all := u.all()
		u.serves(t, all)
		t.Logf("%s has all %d uploads", u.url, len(all))
	}
	equal(t, "events", c.events(t, "data_lost"), "")
	for _, m := range c.all {
		equal(t, "set aside on "+m.name, strings.Join(m.aside(t), " "), "")
	}
}
