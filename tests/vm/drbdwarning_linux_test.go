package vm

import (
	"errors"
	"regexp"
	"strings"
	"testing"
)

// plainResource has DRBD's defaults, except for timeouts that suit the emulation.
const plainResource = `resource db {
	device /dev/drbd0; disk /dev/mapper/data; meta-disk /dev/mapper/meta;
	net { ping-timeout 50; ping-int 3; connect-int 7; }
	on a { address 10.0.1.1:7789; }
	on b { address 10.0.1.2:7789; }
}
`

// The manual of 0.4.0 has this recipe. Here LVM lies between DRBD and the file system.
const (
	promoteUnit = `[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=/sbin/drbdadm primary db
ExecStart=/sbin/vgchange -ay db
ExecStop=/sbin/vgchange -an db
ExecStop=/sbin/drbdadm secondary db
`
	promotedApps = `apps:
  promote: {unit: promote.service, data: none, cleanup: {timeout: 20s, on_failure: block}, nats: false}
  db: {command: [/usr/local/bin/db], with: [promote], mount: {device: /dev/db/rows, path: /srv/db}, nodes: [regent@a, regent@b], nats: false}
`
	bareApp         = "  bare: {command: [sleep, infinity], mount: {device: /dev/drbd0, path: /srv/bare}, nodes: [regent@b], nats: false}\n"
	appsWithoutDRBD = `apps:
  db: {command: [/usr/local/bin/db], mount: {device: /dev/disk/by-id/shared, path: /srv/db}, nodes: [regent@a, regent@b], nats: false}
`
)

// awaitCheck waits until the check has the given verdict, and prints a line that matches.
func (l *lab) awaitCheck(passes bool, pattern string) {
	l.t.Helper()
	line := regexp.MustCompile(pattern)
	said := l.await(pattern, func() (string, error) {
		out, err := l.tryRegent("status", "--check")
		if (err == nil) != passes || !line.MatchString(out) {
			return out, errors.Join(errors.New("the check says something else"), err)
		}
		return out, nil
	})
	l.t.Log(said)
}

func TestAnAppOnDRBDRunsWithWarnings(t *testing.T) {
	l := newLab(t)
	a, b := l.a, l.b
	for _, m := range l.machines() {
		m.write("/etc/drbd.d/db.res", "644", plainResource)
		m.write("/etc/systemd/system/promote.service", "644", promoteUnit)
		m.write("/usr/local/bin/db", "755", rowWriter)
		m.write("/etc/lvm/lvmlocal.conf", "644", `devices { global_filter = ["a|/dev/drbd0|", "r|.*|"] }`)
		m.run(mapDisks + createResource)
	}
	a.await("grep cs:Connected /proc/drbd")
	a.run(`drbdadm new-current-uuid --clear-bitmap db/0; drbdadm primary db
vgcreate --setautoactivation n db /dev/drbd0; lvcreate --name rows --extents 100%FREE db
mkfs.ext4 -q -E nodiscard /dev/db/rows; vgchange -an db`)
	a.await("drbdadm secondary db")
	l.startCluster(promotedApps + bareApp)

	t.Log("nothing promotes a device by itself")
	if out, err := l.tryRegent("start", "bare", "--timeout", patience.String()); err == nil || !strings.Contains(out, "does not support DRBD") {
		t.Fatalf("got %v\n%s", err, out)
	}
	l.await("the cause", func() (string, error) {
		out, _ := l.tryRegent("why", "bare")
		if !strings.Contains(out, "/dev/drbd0 is not primary, and regent does not support DRBD") {
			return out, errors.New("why says something else")
		}
		return out, nil
	})
	l.apply(promotedApps)

	l.start("db")
	a.awaitRows()
	l.awaitCheck(true, `notice: db on regent@a: /dev/drbd0: regent does not support DRBD`)

	a.cut(drbdNetwork)
	l.awaitCheck(false, `db on regent@a: DRBD is not in sync: /dev/drbd0 is disconnected`)
	if out, err := l.tryRegent("rehearse", "db", "--yes"); err == nil || !strings.Contains(out, "might start on old data") {
		t.Fatalf("got %v\n%s", err, out)
	}
	a.run("head -c 20M /dev/urandom >/srv/db/more; sync /srv/db/more")
	b.run("drbdadm disk-options --c-plan-ahead=0 --resync-rate=100k db")
	a.heal(drbdNetwork)
	l.awaitCheck(false, `/dev/drbd0 is catching up, at \d+ %`)
	b.run("drbdadm disk-options --resync-rate=100M db")
	l.awaitCheck(true, `does not support DRBD`)

	t.Log("the app still moves")
	if out, err := l.tryRegent("takeover", "db", "--to", b.node(), "--timeout", patience.String()); err != nil || !strings.Contains(out, "does not support DRBD") {
		t.Fatalf("got %v\n%s", err, out)
	}
	b.awaitRows()

	t.Log("the data moves from DRBD to a shared disk")
	l.apply(strings.Replace(promotedApps, "[regent@a, regent@b]", "[regent@b]", 1))
	a.run(breakDisks)
	l.awaitCheck(false, `/dev/drbd0 has a peer without a disk`)
	b.awaitRows()
	l.regent("stop", "db", "--group")
	b.run(`drbdadm primary db; vgchange -ay db; mount /dev/db/rows /srv/db
mkfs.ext4 -q /dev/disk/by-id/shared; mount /dev/disk/by-id/shared /mnt; cp -a /srv/db/. /mnt; umount /mnt
umount /srv/db; vgchange -an db`)
	for _, m := range l.machines() {
		m.await("drbdadm down db && rm /etc/drbd.d/db.res")
	}
	l.apply(appsWithoutDRBD)
	l.start("db")
	l.awaitCheck(true, `^all is well\n$`)
	a.awaitRows()
}
