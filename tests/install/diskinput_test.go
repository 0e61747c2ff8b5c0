//go:build linux

package install

import (
	"fmt"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestDisksThatCannotBeMounted(t *testing.T) {
	t.Parallel()
	causes := map[string]string{
		"missing": "is missing",
		"blank":   "has no file system",
		"listed":  "is in /etc/fstab",
		"unit":    "is in /etc/systemd/system/srv-unit.mount",
		"mounted": "is already mounted on /mnt",
		"covered": "is already mounted on /srv/covered",
		"hidden":  "another mount namespace",
		"small":   "but its file system has 614400 KiB",
		"locked":  "is write-protected",
		"old":     "Add type: ext2",
		"link":    "leads to /,",
		"system":  "leads to /usr,",
	}
	var apps strings.Builder
	for name := range causes {
		fmt.Fprintf(&apps, "%s: {mount: {device: /dev/disk/by-id/%[1]s, path: /srv/%[1]s}, restart: {max: 0}}\n", name)
	}
	m := alone(t, apps.String(), "srv-unit.mount\n[Mount]\nWhat=/dev/other\nWhere=/srv/unit")
	blank := m.attach(t, newImage(t), "blank")
	written := blank.written()
	m.attach(t, newImage(t, "mkfs.ext2"), "old")
	small, locked := newImage(t, "mkfs.ext4"), newImage(t, "mkfs.ext4")
	onHost(t, "truncate", "-s", "500M", small)
	m.attach(t, small, "small")
	m.attach(t, locked, "locked", "--read-only")
	for _, name := range []string{"listed", "unit", "mounted", "covered", "hidden"} {
		m.attach(t, newImage(t, "mkfs.ext4", "-L", name), name)
	}
	m.asRoot(t, `echo 'LABEL=listed /elsewhere ext4 noauto' >/etc/fstab; ln -s / /srv/link; ln -s /usr /srv/system
		mount /dev/disk/by-id/mounted /mnt; mkdir /srv/covered; mount -t tmpfs none /srv/covered
		systemd-run unshare --mount sh -c 'mount /dev/disk/by-id/hidden /media; touch /tmp/hidden; exec sleep infinity'
		until test -e /tmp/hidden; do sleep 0.05; done; systemctl start regent`)
	m.awaits(t, property("StatusText"), "runs no app")
	m.awaits(t, "sudo regent doctor || true", causes["missing"])
	for name, cause := range causes {
		if name == "mounted" || name == "hidden" { // its start would wait for the unmount
			m.awaits(t, "! sudo regent status --check", cause)
		} else {
			m.fails(t, "sudo regent start "+name, cause)
		}
	}
	m.attach(t, newImage(t, "mkfs.ext4"), "missing")
	m.despite(t, regexp.QuoteMeta(causes["missing"]), "sudo regent start missing") // until the node has seen the device
	m.awaits(t, "findmnt /srv/missing", "ext4")
	m.asRoot(t, "systemctl stop regent; mountpoint /mnt; mountpoint /srv/covered; touch /mnt/works; sync /mnt/works")
	equal(t, "the sectors written to the blank disk", blank.written(), written)
}

func TestDisksOfCommands(t *testing.T) {
	t.Parallel()
	const uuid = "5f0c1d52-7a3e-4b86-9c41-2d6e8b0a7f13"
	m := alone(t, `web: {command: [./run], dir: "/srv/a b/app", cleanup: ["true"], mount: [{device: LABEL=inner, path: "/srv/a b/in"}, {device: UUID=`+uuid+`, path: "/srv/a b", options: "noatime,nodev"}]}
		old: {mount: {device: /dev/disk/by-id/old, path: /srv/old, type: ext2}}`)
	outer := m.attach(t, newImage(t, "mkfs.ext4", "-U", uuid), "outer")
	m.attach(t, newImage(t, "mkfs.xfs", "-L", "inner"), "inner")
	m.attach(t, newImage(t, "mkfs.ext2"), "old")
	m.asRoot(t, `mount /dev/disk/by-id/outer /mnt; mkdir /mnt/app; printf '#!/bin/sh\nexec sleep infinity\n' | install /dev/stdin /mnt/app/run; umount /mnt
		`+noRestart+"systemctl start regent")
	const mounts, unmounted = "echo $(grep -c ' /srv/' /proc/mounts) mounts", "0 mounts"
	runs := func() {
		t.Helper()
		m.awaits(t, property("StatusText"), "runs web")
		m.awaits(t, mounts, "2 mounts")
	}
	m.awaits(t, property("StatusText"), "runs no app")
	m.says(t, "sudo regent start web; findmnt '/srv/a b'", "nodev,noatime")
	m.awaits(t, "sudo regent doctor || true", "tune2fs -O mmp")

	t.Log("a planned stop saves all data, and spares a process that only has a copy of the mount")
	m.asRoot(t, "systemd-run --unit=copy unshare --mount sleep infinity; echo unsynced | tee '/srv/a b/file' '/srv/a b/in/file'; regent restart web; systemctl is-active copy")
	equal(t, "the files", m.run(t, "cat '/srv/a b/file' '/srv/a b/in/file'"), "unsynced\nunsynced")

	t.Log("a foreign mount on top is left alone, and blocks the app")
	m.asRoot(t, "mount -t tmpfs none '/srv/a b'")
	m.fails(t, "sudo regent stop web", "can't unmount /srv/a b: none is mounted on /srv/a b")
	m.fails(t, "sudo regent start web", "regent reset web")
	m.says(t, "sudo touch '/srv/a b/works'; sudo umount '/srv/a b'; sudo regent reset web")
	m.despite(t, "regent reset web", "sudo regent start web") // until the second try of the unmount has ended
	m.awaits(t, mounts, "2 mounts")
	runs()

	t.Log("the disk helper is killed")
	before := outer.mount("ext4")
	m.asRoot(t, "kill -9 "+theDiskHelper)
	wait.For(t, "the disk is mounted anew", func() bool { now := outer.mount("ext4"); return now != 0 && now != before })
	runs()

	t.Log("somebody unmounts a disk")
	m.asRoot(t, "umount --lazy '/srv/a b/in'")
	m.awaits(t, "sudo regent events", "somebody has unmounted it")
	runs()

	t.Log("the node is killed while its disk helpers are stopped")
	m.asRoot(t, "regent start old; kill -STOP "+theDiskHelper+"; kill -9 "+theNode)
	m.awaits(t, mounts, unmounted)
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, mounts, "3 mounts")
	m.asRoot(t, "regent stop old")
	runs()

	t.Log("all processes are killed, and the service has no sweep: the next run must drop what is unsaved")
	m.asRoot(t, `printf 'ExecStopPost=\n' >>/run/systemd/system/regent.service.d/test.conf; systemctl daemon-reload`)
	const killAll = "echo 1 >/sys/fs/cgroup/system.slice/regent.service/cgroup.kill; while systemctl -q is-active regent; do sleep 0.1; done\n"
	before = outer.mount("ext4")
	m.asRoot(t, killAll+"echo stale >'/srv/a b/in/late'; systemctl start regent")
	wait.For(t, "the disk is mounted anew", func() bool { now := outer.mount("ext4"); return now != 0 && now != before })
	runs()
	equal(t, "the unsaved file", m.run(t, "cat '/srv/a b/in/late' 2>/dev/null || true"), "")

	t.Log("the next run leaves a mount alone that somebody has made in the same place")
	m.asRoot(t, killAll+"until umount -R '/srv/a b'; do sleep 0.1; done; mount /dev/disk/by-id/outer '/srv/a b'; systemctl start regent")
	m.awaits(t, "sudo regent why web", "already mounted")
	m.asRoot(t, "systemctl stop regent; touch '/srv/a b/app/works'; sync '/srv/a b/app/works'")
}

// TestDiskTroubleInACluster keeps the image on a file system of the hub. Freezing that makes all writes to the disk hang.
func TestDiskTroubleInACluster(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, config := installed(t)
	c.program = "tail"
	c.hub.attach(t, newImage(t, "mkfs.ext4"), "storage")
	c.hub.asRoot(t, "mount /dev/disk/by-id/storage /mnt; mkfs.ext4 -q /mnt/shared-image 64M")
	const freeze = "mountpoint -q /mnt && fsfreeze /mnt "
	defer func() { _, _ = c.hub.tryAs("root", freeze+"--unfreeze") }()
	image := "/proc/" + c.hub.pid + "/root/mnt/shared-image"
	a, b := c.a.attach(t, image, "shared"), c.b.attach(t, image, "shared")
	c.c.attach(t, image, "shared")
	c.writeConfig(t, guide.Example{Config: `distributed:
  - {app: web, nodes: [[regent@a, regent@b]]}
apps:
  disk: {mount: {device: /dev/disk/by-id/shared, path: /srv/data}}
  web: {command: [sh, -c, "exec tail -f /dev/null >log"], dir: /srv/data/lost+found, with: [disk]}
`}.AddTo(config))
	for _, step := range []string{"regent config apply /etc/regent/cluster.yaml; regent reload --all --yes", "true"} {
		t.Log("somebody has mounted the disk on b, first of a new app, and then of a stopped one")
		untouched := a.written()
		c.b.asRoot(t, "mount /dev/disk/by-id/shared /mnt")
		c.a.asRoot(t, "("+step+") || true")
		c.a.awaits(t, "! sudo regent status --check", "not by regent")
		c.a.fails(t, "sudo timeout 3 regent start web || sudo regent why disk; false", "not by regent")
		equal(t, "the sectors that a has written", a.written(), untouched)
		c.b.asRoot(t, "umount /mnt; regent reload --yes")
		c.runsOn(t, c.a, c.b)
		c.a.run(t, "sudo regent stop web; sudo regent stop disk")
	}
	c.a.run(t, "sudo regent start web")
	c.a.despite(t, "web is already running locally|regent reset", "sudo regent takeover web --to regent@a")
	c.runsOn(t, c.a)

	t.Log("a standby loses its device")
	c.b.asRoot(t, "mv /dev/disk /dev/gone")
	c.a.awaits(t, "! sudo regent status --check", "is missing")
	c.b.asRoot(t, "mv /dev/gone /dev/disk")
	c.a.awaits(t, "sudo regent status --check", "all is well")

	t.Log("a standby gets another disk behind the same name")
	c.b.attach(t, newImage(t, "mkfs.ext4"), "other")
	c.b.asRoot(t, "cd /dev/disk/by-id; mv shared right; mv other shared")
	c.c.awaits(t, "! sudo regent status --check", "disk on regent@b: its disk for /srv/data is not that of regent@a")
	c.b.asRoot(t, "cd /dev/disk/by-id; mv right shared")
	c.a.awaits(t, "sudo regent status --check", "all is well")

	t.Log("no other node mounts after a failed unmount")
	const pin, unpin = "mount -t tmpfs none /srv/data\n", "umount /srv/data\n"
	written := b.written()
	c.a.asRoot(t, pin)
	c.a.fails(t, "sudo regent takeover web --to regent@b", "can't unmount /srv/data")
	c.b.fails(t, "sudo regent why disk; sudo regent status --check", "can't unmount")
	equal(t, "the sectors that b has written", b.written(), written)
	c.a.asRoot(t, unpin+"regent reset web")
	c.a.despite(t, "web is already running locally|regent reset", "sudo regent takeover web --to regent@a")
	c.runsOn(t, c.a)

	t.Log("a killed node that can't unmount gets no proof of death, and writes nothing more")
	c.a.asRoot(t, noRestart+"sync /srv/data; head -c 9M /dev/zero >/srv/data/unsaved\n"+pin+"kill -9 "+theNode)
	c.runsOn(t, c.b)
	written = a.written()
	c.a.awaits(t, "sudo journalctl -u regent", "write the proof of death")
	c.a.asRoot(t, unpin+"sync -f /srv/data || true; sync /dev/disk/by-id/shared")
	equal(t, "the sectors that a has written", a.written(), written)
	c.b.run(t, "sudo regent stop web --group")
	c.a.asRoot(t, restart)
	c.a.awaits(t, "sudo regent status --check", "all is well")

	t.Log("a mount hangs")
	c.hub.asRoot(t, freeze+"--freeze")
	c.a.asRoot(t, "regent start web >/dev/null 2>&1 &")
	c.c.awaits(t, "! sudo regent status --check", "hangs")
	c.hub.asRoot(t, freeze+"--unfreeze")
	c.runsOn(t, c.a, c.b)
	c.c.awaits(t, "sudo regent status --check", "all is well")
}
