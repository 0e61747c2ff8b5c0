//go:build linux

package install

import (
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
)

// The container borrows the machine's Python, so the image needs only its loader and first libraries.
const (
	sqliteProject = `services:
  rows:
    image: rows
    command: [/usr/bin/python3, /rows.py]
    restart: unless-stopped
    cap_drop: [ALL]
    ports: ["80:8080"]
    volumes: ["db:/srv/db", "./rows.py:/rows.py:ro", "/usr:/usr:ro"]
volumes: {db: }`
	startSQLiteProject = `for lib in $(ldd /usr/bin/python3 | grep -o '/[^ ]*'); do install -D $lib image$lib; done
		tar -C image -c . | docker import - rows
		cp /src/tests/install/testdata/rows.py /srv/web; ` + byHand + "up --detach"
)

// TestComposeGuide follows the opening of docs/compose.md. Only a has the project, which runs and has a row in SQLite.
func TestComposeGuide(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, config := installed(t)
	for _, m := range c.all {
		m.asRoot(t, withDocker(t, sqliteProject))
	}
	c.a.asRoot(t, startSQLiteProject)
	image := c.a.asRoot(t, "docker save rows | base64")
	for _, m := range []*machine{c.b, c.c} {
		m.run(t, "sudo rm -r /srv/web; base64 -d | sudo docker load", image)
	}
	const curl = "curl -fsS -m 5 --retry 30 --retry-delay 1 --retry-all-errors "
	c.hub.run(t, curl+"-X PUT -d 'from before regent' http://10.0.0.1/old")

	example := guide.Opening(read(t, "docs/compose.md"))
	c.edit(t, example.AddTo(config))
	for _, step := range example.Steps {
		c.awaitCalm(t)
		out, err := c.a.try(step.Line)
		t.Logf("$ %s\n%s", step.Line, out)
		if !step.Shows(rig.WithoutSlowNotices(out), err != nil) {
			t.Fatalf("error: %v; the page shows:\n%s", err, step.Output)
		}
	}
	c.awaitCalm(t)
	c.hub.awaits(t, curl+"http://10.0.0.9/old", "from before regent")

	t.Log("a loses its power, and returns")
	c.a.reboot(t, func() { c.a.signal(t, syscall.SIGKILL) }, func() {
		c.hub.awaits(t, curl+"http://10.0.0.9/old", "from before regent")
		c.hub.run(t, curl+"-X PUT -d 'from a standby' http://10.0.0.9/new")
	})
	c.a.awaits(t, "sudo regent why web", "web runs on regent@a")
	c.hub.awaits(t, curl+"http://10.0.0.9/new", "from a standby")
	c.a.awaits(t, "sudo regent status", "has set aside")
}
