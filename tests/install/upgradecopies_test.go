//go:build linux

package install

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// withRsyncRecipe is 0.4.0. Its guide has users copy an app's data with rsync and cron.
const withRsyncRecipe = "8b30b1c2b46d27c29d3159598a17303942c0eb90"

// sshAndCron installs stand-ins for two programs that the machines lack. This cron runs its one job every two seconds.
const sshAndCron = `cd /etc/systemd/system
printf '[Socket]\nListenStream=22\nAccept=yes\n' >shell.socket
printf '[Service]\nStandardInput=socket\nStandardError=journal\nExecStart=-/bin/sh -c "read line; exec $$line"\n' >shell@.service
install /dev/stdin /usr/local/bin/ssh <<'END'
#!/bin/bash -e
shift 2
exec 3<>/dev/tcp/$1/22
shift
echo "$*" >&3
cat <&0 >&3 2>&- &
cat <&3
kill $! 2>&- || true
END
install /dev/stdin /usr/local/bin/cron <<'END'
#!/bin/sh
while sleep 2; do [ ! -e /etc/cron.d/copy-www ] || cut -d ' ' -f 7- /etc/cron.d/copy-www | sh; done
END
systemctl start shell.socket
systemd-run /usr/local/bin/cron`

const (
	plainUnit = `cp /bin/sleep /usr/local/bin/worker
		printf '[Service]\nExecStart=/usr/local/bin/worker infinity\n' >/etc/systemd/system/worker.service`
	plainApp = "  worker: {unit: worker.service, nodes: [regent@b, regent@a, regent@c], nats: false}\n"

	threeVoters = "hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}\nservers: [regent@a, regent@b, regent@c]\nremote_apply: true\n"
)

// releasedDeb builds the deb of a release with that release's own Makefile.
func releasedDeb(t *testing.T, source string) string {
	build := exec.Command("make", "package", "ARCHS="+runtime.GOARCH, "CGO=1") // as in CI, so that both builds share a cache
	build.Dir = source
	build.Env = append(os.Environ(), "MAKEFLAGS=") // the variables of an outer make are not for this one
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("make package: %v\n%s", err, out)
	}
	debs, err := filepath.Glob(filepath.Join(source, "bin/packages/*.deb"))
	if err != nil || len(debs) != 1 {
		t.Fatalf("make package has made %v (%v)", debs, err)
	}
	deb, err := os.ReadFile(debs[0])
	rig.Check(t, err)
	return string(deb)
}

// rsyncRecipe has the blocks of the guide of 0.4.0, from "How do I keep copies on the standbys?" on.
type rsyncRecipe struct{ config, script, crontab, dropIn, moveToB string }

func readRsyncRecipe(t *testing.T, source string) rsyncRecipe {
	guide, err := os.ReadFile(filepath.Join(source, "docs/data.md"))
	rig.Check(t, err)
	_, section, _ := strings.Cut(string(guide), "## How do I keep copies on the standbys?")
	unindented := strings.ReplaceAll(section, "\n   ", "\n")
	blocks := regexp.MustCompile("(?ms)^```\\w*\n(.*?)^```$").FindAllStringSubmatch(unindented, 5)
	return rsyncRecipe{config: blocks[0][1], script: blocks[1][1], crontab: blocks[2][1], dropIn: blocks[3][1], moveToB: blocks[4][1]}
}

// startRsyncRecipe runs 0.4.0 with nginx on a, its copy job on all machines, and a plain unit on b.
func startRsyncRecipe(t *testing.T, deb string, recipe rsyncRecipe) (*cluster, *uploader) {
	c := bootCluster(t, "nginx")
	for _, m := range c.all {
		m.run(t, "cat >old.deb; sudo dpkg -i old.deb", deb)
		m.asRoot(t, takesUploads+"\n"+plainUnit+"\n"+sshAndCron)
		m.asRoot(t, "ln -s /usr/sbin/nginx /usr/local/bin/check-nginx") // so that the check does not count as a copy of nginx
		m.run(t, "sudo install /dev/stdin /usr/local/sbin/copy-www", recipe.script)
		m.run(t, "sudo install -D -m 644 /dev/stdin /etc/cron.d/copy-www", recipe.crontab)
		m.run(t, "sudo install -D -m 644 /dev/stdin /etc/systemd/system/nginx.service.d/override.conf; sudo systemctl daemon-reload", recipe.dropIn)
	}
	c.a.asRoot(t, "cd "+uploadsDir+"; echo old | tee index.html deleted.html") // the health check asks for the index
	forbidTwoCopies(t, "nginx", c.all)
	forbidTwoCopies(t, "worker", c.all)
	c.edit(t, threeVoters+strings.Replace(recipe.config, "[nginx, -t]", "[check-nginx, -t]", 1)+plainApp)
	c.a.run(t, "sudo regent init cluster.yaml")
	for _, m := range []*machine{c.b, c.c} {
		m.run(t, "sudo regent join", c.a.run(t, "sudo regent invite 2>/dev/null"))
	}
	t.Cleanup(func() {
		if t.Failed() {
			story, _ := c.b.tryAs("root", "regent events --last 60 --timeout 5s; regent status --timeout 5s")
			t.Log(story)
		}
	})
	c.a.despite(t, electing, "sudo regent start web")
	c.a.despite(t, electing, "sudo regent start worker")
	c.runsOn(t, c.a)
	forbidTwoHolders(t, c.hub)
	files := startUploader(t, c.hub, uploadsURL)
	c.awaitCalm(t)
	return c, files
}

// upgrade takes the steps 2 to 4 of "Upgrade regent" in docs/maintenance.md.
func (m *machine) upgrade(t *testing.T) {
	t.Helper()
	m.asRoot(t, installDeb+"regent_*.deb; systemctl restart regent")
	m.asRoot(t, "dpkg-deb --fsys-tarfile regent_*.deb | tar xO ./usr/bin/regent | cmp - /proc/$("+property("MainPID")+")/exe")
	contains(t, m.despite(t, electing, "sudo regent undrain regent@"+m.name), "is a full voter")
}

// TestUpgradeFromTheRsyncRecipe follows CHANGELOG.md, while a client uploads all the time.
func TestUpgradeFromTheRsyncRecipe(t *testing.T) {
	rig.Slow(t)
	if !*enabled {
		t.Skip("SKIPPED: needs root and the packages: make installation")
	}
	t.Parallel()
	source := rig.Source(t, withRsyncRecipe)
	deb, recipe := releasedDeb(t, source), readRsyncRecipe(t, source)

	t.Run("on the best node", func(t *testing.T) {
		c, files := startRsyncRecipe(t, deb, recipe)
		c.leaveRsyncRecipe(t, files, c.a)
	})
	// Without "takeover: never", a better node must still not start on its old copy.
	t.Run("after a move", func(t *testing.T) {
		c, files := startRsyncRecipe(t, deb, recipe)
		c.b.asRoot(t, recipe.moveToB)
		c.runsOn(t, c.b)
		c.awaitCalm(t)
		c.leaveRsyncRecipe(t, files, c.b)
	})
}

// leaveRsyncRecipe upgrades all machines at once, switches to copy_every, and moves the app.
func (c *cluster) leaveRsyncRecipe(t *testing.T, files *uploader, owner *machine) {
	p := (&page{machines: map[string]*machine{"a": c.a, "b": c.b, "c": c.c}}).from(t, "CHANGELOG.md", "Upgrade from the rsync recipe")
	blocks := block.FindAllStringSubmatch(p.sections[0], -1)
	followNextBlock := func() {
		t.Helper()
		for name := range strings.FieldsSeq(blocks[0][1]) {
			p.machines[name].despite(t, electing, blocks[0][3])
		}
		blocks = blocks[1:]
	}
	servesAllOn := func(step string, machines ...*machine) {
		t.Helper()
		c.runsOn(t, machines...)
		gap := files.gap(t)
		all := files.all()
		files.serves(t, all)
		t.Logf("%s: down for %v, has all %d uploads", step, gap, len(all))
	}
	standbys := slices.DeleteFunc(slices.Clone(c.all), func(m *machine) bool { return m == owner })
	servesAllOn("0.4.0", owner)

	c.a.despite(t, electing, "sudo regent backup before.json")
	followNextBlock()                                         // the pause
	for _, m := range append(slices.Clone(standbys), owner) { // a standby of 0.4.0 must not outlast the owner
		m.asRoot(t, "systemctl stop regent")
	}
	for _, m := range c.all {
		m.asRoot(t, installDeb+"regent_*.deb; systemctl start --no-block regent")
	}
	servesAllOn("the upgrade", owner)
	followNextBlock() // the end of the pause
	servesAllOn("the end of the pause", owner)

	followNextBlock() // the removal of the copy job
	c.awaitCalm(t)
	owner.asRoot(t, "cd "+uploadsDir+"; echo new >index.html; rm deleted.html")
	c.a.run(t, "sed -i 's/takeover: never/copy_every: 5s/' cluster.yaml")
	process := owner.run(t, "cat /run/nginx.pid")
	followNextBlock() // the new file
	c.awaitCopies(t, files)
	servesAllOn("copy_every", owner)
	equal(t, "the process of nginx", owner.run(t, "cat /run/nginx.pid"), process)
	for _, m := range standbys {
		equal(t, "the pages on "+m.name, m.asRoot(t, "cd "+uploadsDir+"; grep -H . *.html"), "index.html:new")
		equal(t, "what "+m.name+" has set aside", m.asRoot(t, "cd "+m.aside(t)[0]+"/files; grep -H . *"), "deleted.html:old\nindex.html:old")
		owner.awaits(t, "sudo regent status", "regent@"+m.name+" has set aside files")
	}
	for _, m := range standbys {
		m.asRoot(t, "regent aside remove --yes "+m.aside(t)[0])
	}
	if len(blocks) > 0 {
		t.Fatalf("the test has not run this block:\n%s", blocks[0][3])
	}
	c.awaitCalm(t)

	owner.despite(t, electing, "sudo regent drain regent@"+owner.name)
	servesAllOn("the drain", standbys...)
	owner.despite(t, electing, "sudo regent undrain regent@"+owner.name)
	servesAllOn("the end of the drain", c.a)
	c.awaitCalm(t)
	equal(t, "events", c.events(t, "data_lost"), "")
	c.b.awaits(t, "sudo systemctl is-active worker", "active")
}
