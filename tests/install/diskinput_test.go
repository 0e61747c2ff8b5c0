//go:build linux

package install

import (
	"fmt"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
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
		"old":     "Add type: ext2",
		"link":    "leads to /",
	}
	var apps strings.Builder
	for name := range causes {
		fmt.Fprintf(&apps, "%s: {mount: {device: /dev/disk/by-id/%[1]s, path: /srv/%[1]s}, restart: {max: 0}}\n", name)
	}
	m := alone(t, apps.String(), "srv-unit.mount\n[Mount]\nWhat=/dev/other\nWhere=/srv/unit")
	blank := m.attach(t, newImage(t), "blank")
	written := blank.written()
	m.attach(t, newImage(t, "mkfs.ext2"), "old")
	for _, name := range []string{"listed", "unit", "mounted", "covered", "hidden"} {
		m.attach(t, newImage(t, "mkfs.ext4", "-L", name), name)
	}
	m.asRoot(t, `echo 'LABEL=listed /elsewhere ext4 noauto' >/etc/fstab; ln -s / /srv/link
		mount /dev/disk/by-id/mounted /mnt; mkdir /srv/covered; mount -t tmpfs none /srv/covered
		systemd-run unshare --mount sh -c 'mount /dev/disk/by-id/hidden /media; touch /tmp/hidden; exec sleep infinity'
		until test -e /tmp/hidden; do sleep 0.05; done; systemctl start regent`)
	m.awaits(t, property("StatusText"), "runs no app")
	m.awaits(t, "sudo regent doctor || true", causes["missing"])
	for name, cause := range causes {
		m.fails(t, "sudo regent start "+name, cause)
	}
	m.attach(t, newImage(t, "mkfs.ext4"), "missing")
	m.awaits(t, "sudo regent start missing || true; findmnt /srv/missing", "ext4")
	m.asRoot(t, "systemctl stop regent; mountpoint /mnt; mountpoint /srv/covered; touch /mnt/works; sync /mnt/works")
	equal(t, "the sectors written to the blank disk", blank.written(), written)
}

func TestDisksOfCommands(t *testing.T) {
	t.Parallel()
	m := alone(t, `web: {command: [./run], dir: "/srv/a b/app", cleanup: ["true"], mount: [{device: LABEL=inner, path: "/srv/a b/in"}, {device: /dev/disk/by-id/outer, path: "/srv/a b", options: "noatime,nodev"}]}
		old: {mount: {device: /dev/disk/by-id/old, path: /srv/old, type: ext2}}`)
	outer := m.attach(t, newImage(t, "mkfs.ext4"), "outer")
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
	m.fails(t, "sudo regent stop web", "can't unmount")
	m.fails(t, "sudo regent start web", "regent reset web")
	m.says(t, "sudo touch '/srv/a b/works'; sudo umount '/srv/a b'; sudo regent reset web")
	m.awaits(t, "sudo regent start web || true; "+mounts, "2 mounts")
	runs()

	t.Log("the holder is killed")
	before := outer.mount("ext4")
	m.asRoot(t, "kill -9 "+theHolder)
	rig.Await(t, "the disk is mounted anew", func() bool { now := outer.mount("ext4"); return now != 0 && now != before })
	runs()

	t.Log("the node is killed while its holders are stopped")
	m.asRoot(t, "regent start old; kill -STOP "+theHolder+"; kill -9 "+theNode)
	m.awaits(t, mounts, unmounted)
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, mounts, "3 mounts")
	m.asRoot(t, "regent stop old")
	runs()

	t.Log("all processes are killed: the next run must drop what is unsaved")
	const killAll = "echo 1 >/sys/fs/cgroup/system.slice/regent.service/cgroup.kill; while systemctl -q is-active regent; do sleep 0.1; done\n"
	before = outer.mount("ext4")
	m.asRoot(t, killAll+"echo stale >'/srv/a b/in/late'; systemctl start regent")
	rig.Await(t, "the disk is mounted anew", func() bool { now := outer.mount("ext4"); return now != 0 && now != before })
	runs()
	equal(t, "the unsaved file", m.run(t, "cat '/srv/a b/in/late' 2>/dev/null || true"), "")

	t.Log("the next run leaves a mount alone that somebody has made in the same place")
	m.asRoot(t, killAll+"until umount -R '/srv/a b'; do sleep 0.1; done; mount /dev/disk/by-id/outer '/srv/a b'; systemctl start regent")
	m.awaits(t, "sudo regent why web", "already mounted")
	m.asRoot(t, "systemctl stop regent; touch '/srv/a b/app/works'; sync '/srv/a b/app/works'")
}
