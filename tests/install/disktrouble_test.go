//go:build linux

package install

import (
	"os"
	"strings"
	"sync"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

func TestDisksInTrouble(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, `db: {command: [sleep, infinity], restart: {max: 99, backoff: 0s}, mount: {device: /dev/disk/by-id/db, path: /srv/db, disposable: true}}
		backup: {command: [touch, /srv/backup/ran, /run/ran], schedule: "@yearly", mount: {device: /dev/disk/by-id/backup, path: /srv/backup}}`)
	disk := m.attach(t, newImage(t, "mkfs.ext4", "-e", "continue", "-N", "64"), "db")
	backup := m.attach(t, newImage(t, "mkfs.ext4"), "backup")
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.run(t, "sudo regent start db; sudo regent start backup")
	const check, complaint = "sudo regent status --check", "! sudo regent status --check"
	mountsAnewAfter := func(event func()) {
		t.Helper()
		before := disk.mount("ext4")
		event()
		wait.For(t, "the disk is mounted anew", func() bool { now := disk.mount("ext4"); return now != 0 && now != before })
		m.awaits(t, "sudo regent apps | grep ^db", "running")
	}

	t.Log("a job does not run while the kernel holds its disk")
	m.asRoot(t, "mount /dev/disk/by-id/backup /mnt; systemd-run --unit=shell -p Type=exec -p WorkingDirectory=/mnt sleep infinity; umount --lazy /mnt")
	m.awaits(t, complaint, "after umount -l")
	m.fails(t, "sudo regent trigger backup", "after umount -l")
	m.asRoot(t, "systemctl stop shell")
	m.awaits(t, check, "all is well")
	var fsck *os.File
	wait.For(t, "the test has the device", func() bool { fsck, _ = os.OpenFile("/dev/"+backup.name, os.O_EXCL, 0); return fsck != nil })
	defer func() { _ = fsck.Close() }()
	m.awaits(t, complaint, "as by fsck")
	rig.Check(t, fsck.Close())
	m.awaits(t, check, "all is well")
	m.asRoot(t, "test ! -e /run/ran; regent trigger backup")
	m.awaits(t, "test -e /run/ran", "")

	t.Log("a busy device without a file system is not the app's disk")
	swap := m.attach(t, newImage(t, "mkswap"), "swap")
	var swapper *os.File
	wait.For(t, "the test has the swap space", func() bool { swapper, _ = os.OpenFile("/dev/"+swap.name, os.O_EXCL, 0); return swapper != nil })
	defer func() { _ = swapper.Close() }()
	m.asRoot(t, "cd /dev/disk/by-id; mv backup right; mv swap backup; sleep 3") // the node looks once a second
	if out, _ := m.try(check); strings.Contains(out, "not by regent") {
		t.Error(out)
	}
	m.asRoot(t, "cd /dev/disk/by-id; mv right backup")
	m.awaits(t, check, "all is well")

	t.Log("a full disk fails the check, and the app stays")
	first := disk.mount("ext4")
	for fill, text := range map[string]string{
		"fallocate -l $(df -B1 --output=avail . | tail -n 1) all": "the disk on /srv/db is full. Delete",
		"seq 200 | xargs touch || true":                           "no free inode",
	} {
		m.asRoot(t, "mkdir /srv/db/fill; cd /srv/db/fill; "+fill)
		m.awaits(t, complaint, text)
		m.asRoot(t, "rm -r /srv/db/fill")
		m.awaits(t, check, "all is well")
	}
	if disk.mount("ext4") != first {
		t.Error("the app was restarted")
	}

	t.Log("mounts below the disk and a socket on it don't block a restart, and the source of such a mount stays as it is")
	m.asRoot(t, `mkdir -p /srv/db/tmp /srv/db/bound /srv/source/inner; mount -t tmpfs none /srv/source/inner; cp /bin/sleep /srv/source/inner
		mount -t tmpfs none /srv/db/tmp; mount -t tmpfs none /srv/db/tmp; mount --rbind /srv/source /srv/db/bound
		systemd-run --unit=bystander -p Type=exec -p WorkingDirectory=/srv/source /srv/source/inner/sleep infinity
		systemd-run --unit=copy -p Type=exec unshare --mount sleep infinity
		systemd-run --unit=below -p Type=exec -p WorkingDirectory=/srv/db/tmp sleep infinity
		systemd-run --unit=agent unshare --net python3 -c 'import socket, signal; s = socket.socket(socket.AF_UNIX); s.bind("/srv/db/agent"); signal.pause()'
		until test -S /srv/db/agent; do sleep 0.05; done; rm /srv/db/agent`)
	mountsAnewAfter(func() { m.run(t, "sudo regent restart db") })
	equal(t, "the bystander, the copy, and the two users", m.asRoot(t, "mountpoint -q /srv/source/inner; echo $(systemctl is-active bystander copy below agent)"), "active active inactive inactive")
	m.awaits(t, "sudo journalctl -u regent", "removed the mount of none on /srv/db/tmp")

	t.Log("nor does an image on the disk that is mounted below it")
	m.asRoot(t, "mkdir /srv/db/inner; mkfs.ext4 -q /srv/db/inner.img 8M")
	inner := onHost(t, "losetup", "--find", "--show", "/proc/"+m.pid+"/root/srv/db/inner.img")
	func() {
		defer onHost(t, "losetup", "--detach", inner) // the device then ends with its mount, as after mount -o loop
		var st unix.Stat_t
		rig.Check(t, unix.Stat(inner, &st))
		rig.Check(t, unix.Mknod("/proc/"+m.pid+"/root/dev/inner", unix.S_IFBLK|0o600, int(st.Rdev)))
		m.asRoot(t, "mount /dev/inner /srv/db/inner")
	}()
	mountsAnewAfter(func() { m.run(t, "sudo regent restart db") })

	t.Log("ext4 stops after an error, in the way of this kernel, and in the way of Linux 6.12")
	mountsAnewAfter(func() { rig.Check(t, os.WriteFile("/sys/fs/ext4/"+disk.name+"/trigger_fs_error", []byte("test"), 0)) })
	mountsAnewAfter(func() { m.shutDown(t, "/srv/db", disk, func() {}) })
	m.awaits(t, "sudo regent events", "ext4 has stopped after an error")

	t.Log("a failed unmount names its obstacle")
	m.asRoot(t, "truncate -s 1M /srv/db/image")
	device := onHost(t, "losetup", "--find", "--show", "/proc/"+m.pid+"/root/srv/db/image")
	detach := sync.OnceFunc(func() { onHost(t, "losetup", "--detach", device) })
	defer detach()
	m.fails(t, "sudo regent stop db", "the unmount failed on regent@alone: can't unmount /srv/db: the loop device "+device+" uses /srv/db/image")
	detach()
	m.despite(t, electing, "sudo regent reset db")
}

// The default of start_timeout is 30 s, so this test takes that long. It waits beside the others.
func TestARecoveryGetsTheTimeOfItsUnit(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, `db: {unit: db.service, ready: {exec: [test, -e, /run/recovered], interval: 1s}}
		short: {unit: short.service, ready: {exec: ["false"], interval: 1s}, restart: {max: 0}}
		given: {unit: given.service, ready: {exec: ["false"]}, start_timeout: 1s}
		once: {unit: once.service, ready: {exec: ["false"], interval: 1s}, restart: {max: 0}}`,
		"once.service\n[Service]\nType=oneshot\nRemainAfterExit=yes\nExecStart=/bin/touch /run/once\nExecStop=/bin/rm -f /run/once",
		"db.service\n"+sleeper+"TimeoutStartSec=infinity", "short.service\n"+sleeper+"TimeoutStartSec=33", "given.service\n"+sleeper+"TimeoutStartSec=infinity")
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.asRoot(t, "regent start db >/dev/null 2>&1 & regent start once >/dev/null 2>&1 &")
	m.awaits(t, "sudo systemctl is-active db", "active")
	const process = "sudo systemctl show --value -p MainPID db"
	first := m.run(t, process)
	m.fails(t, "sudo regent start given", "not complete after 1s")
	if out, _ := m.try("sudo regent start short --timeout 5m"); !strings.Contains(out, "not complete after") || strings.Contains(out, "after 30s") {
		t.Errorf("want a failure after the unit's 33 s, got: %s", out)
	}
	m.awaits(t, "sudo regent events | grep once", "not complete after") // although a oneshot has no limit of its own
	m.says(t, "sudo regent apps | grep ^db", "starting")
	m.asRoot(t, "touch /run/recovered")
	m.awaits(t, "sudo regent apps | grep ^db", "running")
	equal(t, "the process of db", m.run(t, process), first)
}
