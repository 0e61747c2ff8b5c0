//go:build linux

package install

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/promise"
)

// backupRecipe has the steps of the nightly backup in docs/jobs.md.
type backupRecipe struct{ job, init, oneFile, wholeApp string }

var fencedBlock = regexp.MustCompile("(?s)```\\w*\n(.*?)```")

func readBackupRecipe(t *testing.T) backupRecipe {
	_, section, _ := strings.Cut(read(t, "docs/jobs.md"), "## How do I add a nightly backup?")
	_, job, _ := strings.Cut(section, "# keep yours as it is\n")
	job, _, _ = strings.Cut(job, "```")
	blocks := fencedBlock.FindAllStringSubmatch(section, -1)
	if len(blocks) < 4 {
		t.Fatalf("the recipe has %d blocks", len(blocks))
	}
	variables, _, _ := strings.Cut(blocks[0][1], "\n")
	agreed := strings.Replace(blocks[3][1], "regent restore", "regent restore --yes", 1)
	return backupRecipe{job: job, init: blocks[0][1], oneFile: variables + "\n" + blocks[2][1], wholeApp: variables + "\n" + agreed}
}

func (backupRecipe) prepare(t *testing.T, m *machine) {
	m.asRoot(t, "mkdir -p /mnt/backup; echo secret | install -m 600 /dev/stdin /etc/restic-password")
}

// carryRepository stands for storage that all machines mount.
func carryRepository(t *testing.T, from, to *machine) {
	carry(t, from.path("/mnt/backup"), to.path("/mnt/backup"))
}

// carry replaces the files in a directory with those of another one.
func carry(t *testing.T, from, to string) {
	onHost(t, "sh", "-ec", `find "$1/" -mindepth 1 -delete; tar -C "$0" -c . | tar -C "$1" -x`, from, to)
}

// TestNightlyBackup follows docs/jobs.md, for the site of docs/data.md.
func TestNightlyBackup(t *testing.T) {
	t.Parallel()
	recipe := readBackupRecipe(t)
	c := bootCluster(t, "")
	a, b := c.a, c.b
	w := newSite(t, a, b)
	for _, m := range c.all {
		m.asRoot(t, "dpkg -i *.deb")
		recipe.prepare(t, m)
	}
	a.asRoot(t, recipe.init)
	config := twoMachines + strings.Replace(w.config, "copy_every: 1m", "copy_every: 5s", 1) + recipe.job
	a.run(t, "cat >cluster.yaml; sudo regent init cluster.yaml", config)
	for _, m := range []*machine{b, c.c} {
		m.run(t, "sudo regent join", a.run(t, "sudo regent invite 2>/dev/null"))
	}
	w.write(a, "first-night")
	a.asRoot(t, "echo hello >/srv/www/index.html; chown www-data /srv/www/index.html")
	a.awaits(t, "sudo regent start web", "")
	w.runsOn(a)
	w.isCopiedTo(b)
	contains(t, a.run(t, "sudo regent trigger backup --wait 2>&1"), "has succeeded on regent@a")
	a.awaits(t, "sudo regent status --check", "all is well")
	carryRepository(t, a, b)

	t.Log("a is lost between two nights")
	c.withoutPower(t, a, func(time.Time) {
		w.runsOn(b)
		w.write(b, "second-night")
		b.awaits(t, "sudo regent trigger backup --wait 2>&1", "has succeeded on regent@b")
	})
	variables, _, _ := strings.Cut(recipe.init, "\n")
	contains(t, b.asRoot(t, variables+"; restic snapshots --host web"), "2 snapshots")
	carryRepository(t, b, a)
	w.runsOn(a)

	t.Log("one file comes back")
	a.asRoot(t, "rm /srv/www/index.html")
	a.asRoot(t, recipe.oneFile)
	equal(t, "the page", a.run(t, "cat /srv/www/index.html"), "hello")

	t.Log("the whole app comes back, from the standby")
	a.asRoot(t, "echo spoiled >/srv/www/rows")
	b.awaits(t, "cat /srv/www/rows", "spoiled")
	contains(t, b.asRoot(t, recipe.wholeApp), "replaces /srv/www of web on regent@a")
	w.runsOn(a)
	w.isCopiedTo(b)
	contains(t, a.asRoot(t, "cat /var/lib/regent-aside/*/*/rows"), "spoiled")
	a.awaits(t, "sudo regent status --check", "all is well")

	t.Log("it comes back on a new cluster, where its user has another number")
	fresh := bootCluster(t, "")
	for _, m := range fresh.all {
		m.asRoot(t, "dpkg -i *.deb; usermod -u 3333 www-data; mkdir /srv/www")
		recipe.prepare(t, m)
	}
	carryRepository(t, b, fresh.b)
	fresh.a.run(t, "cat >cluster.yaml; sudo regent init cluster.yaml", config)
	for _, m := range []*machine{fresh.b, fresh.c} {
		m.run(t, "sudo regent join", fresh.a.run(t, "sudo regent invite 2>/dev/null"))
	}
	fresh.a.awaits(t, "sudo regent start web", "")
	fresh.b.asRoot(t, recipe.wholeApp)
	w.runsOn(fresh.a)
	w.isCopiedTo(fresh.b)
	equal(t, "the owner of the page", fresh.a.run(t, "stat -c %U:%u /srv/www/index.html"), "www-data:3333")
}

// twoDirs is a group whose members have many files each, so that a commit takes a while.
const twoDirs = `  one: {command: [sleep, "1001"], data: /srv/one, copy_every: 5s, copy_bandwidth: 20MB/s, nats: false, nodes: [regent@a, regent@b]}
  two: {command: [sleep, "1002"], data: /srv/two, copy_every: 5s, nats: false, with: [one]}
`

func fillTwoDirs(text string) string {
	return fmt.Sprintf("for d in one two; do mkdir -p /srv/$d/empty; yes %s | head -n 2000 | split -l 1 -a 4 - /srv/$d/f; done", text)
}

const textsOfTwoDirs = "cat /srv/one/f* /srv/two/f* | sort | uniq -c | xargs"

func TestBackupIsWholeOrFails(t *testing.T) {
	t.Parallel()
	c := bootCluster(t, "")
	a, b := c.a, c.b
	c.startEmpty(t, 0)
	a.asRoot(t, fillTwoDirs("saved"))
	a.run(t, "sudo regent apply --yes /dev/stdin", benchHead, twoDirs)
	const backup = "sudo regent backup --app two "
	const restore = "sudo regent restore --yes --app two "

	t.Log("refusals")
	a.fails(t, "regent backup --app one /tmp/mine", "sudo")
	a.fails(t, "sudo regent backup --app three /root/x", `no app "three"`)
	a.fails(t, backup+"/srv/one/inside", "an app's data")
	a.fails(t, "sudo ln -s /srv/two /root/link; "+backup+"/root/link/inside", "an app's data")
	a.fails(t, "mkdir papers; touch papers/letter; "+backup+"papers", "it has letter")
	equal(t, "the owner of the papers", a.run(t, "stat -c %U papers"), a.run(t, "id -un"))
	a.fails(t, restore+"papers", "no whole backup")
	c.c.fails(t, backup+"/root/x", "regent@c is not in the list")
	a.fails(t, "sudo mount -t tmpfs -o size=4M none /mnt; "+backup+"/mnt", "no room")
	a.fails(t, restore+"/mnt", "no whole backup")

	t.Log("a second backup writes only what has changed")
	contains(t, a.run(t, backup+"/root/saved"), "4000 files")
	const inodes = "ls -i /root/saved/srv/one/ | grep -v faaab | md5sum"
	before := a.asRoot(t, inodes)
	a.run(t, "sudo touch /srv/one/faaab; "+backup+"/root/saved")
	equal(t, "the inodes", a.asRoot(t, inodes), before)
	a.fails(t, "echo mine | sudo tee /root/saved/srv/one/mine; "+backup+"/root/saved", "one/mine, which no backup")
	a.fails(t, restore+"/root/saved", "2001 files")
	a.asRoot(t, "rm /root/saved/srv/one/mine")
	a.fails(t, "sudo rmdir /root/saved/srv/two/empty; "+restore+"/root/saved", "links or directories")
	a.run(t, backup+"/root/saved")

	t.Log("a restore that meets an obstacle accepts nothing, and starts the group again")
	a.fails(t, "echo x | sudo tee /srv/two/locked; sudo chattr +i /srv/two/locked; "+restore+"/root/saved", "the data is as it was")
	a.run(t, "sudo chattr -i /srv/two/locked; sudo rm /srv/two/locked; pgrep -xf 'sleep 1002'")

	t.Log("Ctrl-C keeps the earlier backup")
	b.run(t, backup+"/root/saved")
	note := b.asRoot(t, "cat /root/saved/regent-backup.json")
	a.asRoot(t, "head -c 100M /dev/urandom >/srv/one/large")
	b.asRoot(t, `regent backup --app one /root/saved & command=$!
		until find /root/saved -name large | grep -q .; do sleep 0.05; done
		kill $command; if wait $command; then exit 1; fi`)
	equal(t, "the note", b.asRoot(t, "cat /root/saved/regent-backup.json"), note)
	b.run(t, restore+"--dry-run /root/saved")
	a.asRoot(t, "rm /srv/one/large")

	t.Log("the node dies during the commit of a restore")
	a.asRoot(t, fillTwoDirs("later"))
	end := a.asRoot(t, `regent restore --yes --app one /root/saved --timeout 60s >/dev/null 2>&1 & command=$!
		until [ -e /var/lib/regent/copies/one/commit.json ] || ! kill -0 $command; do :; done
		systemctl kill -s KILL --kill-who=main regent; kill -9 $command || true
		wait $command || echo "ended with $?"`)
	if strings.Contains(end, "ended with 137") { // on a busy machine, the loop can miss the commit
		b.awaits(t, "sudo regent status --check 2>&1 || true", "stopped for a restore")
	}
	a.awaits(t, "sudo regent start one", "one runs on regent@a")
	if texts := a.asRoot(t, textsOfTwoDirs); texts != "4000 saved" {
		promise.Broken(t, "the group has started on these files: %s", texts)
	}
	b.awaits(t, textsOfTwoDirs, "4000 saved")

	t.Log("a standby gives no old copy, but takes a restore")
	a.asRoot(t, fillTwoDirs("last")+"; regent stop one --group")
	contains(t, b.run(t, backup+"/root/stopped"), "4000 files")
	c.withoutPower(t, a, func(time.Time) {
		b.awaits(t, "sudo regent nodes | grep regent@a", "down")
		b.fails(t, backup+"/root/x", "regent@a has the present data")
		contains(t, b.run(t, restore+"/root/saved"), "restored the data on regent@b", "stays stopped")
		contains(t, b.run(t, "sudo regent start one"), "one runs on regent@b")
		equal(t, "the files", b.asRoot(t, textsOfTwoDirs), "4000 saved")
	})
}
