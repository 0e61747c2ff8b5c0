package vm

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var samples = flag.String("drbd-samples", "", "a directory that gets the output of DRBD's programs in each state")

// The timeouts suit the emulation. The backing device is a mapping, so that a test can make it fail.
const drbdResource = `resource db {
	device /dev/drbd0;
	disk /dev/mapper/backing;
	meta-disk internal;
	disk { fencing resource-and-stonith; }
	handlers { fence-peer /usr/local/bin/fence-peer; }
	net { protocol C; ping-timeout 50; ping-int 3; connect-int 7; }
	on a { address 10.0.1.1:7789; }
	on b { address 10.0.1.2:7789; }
}
`

// fencePeer notes each call, and exits with the test's verdict.
const fencePeer = `#!/bin/sh
echo called >>/run/calls
exit $(cat /run/verdict)
`

// verdict is an exit code of the fence-peer handler.
type verdict int

const (
	refused      verdict = 1
	peerOutdated verdict = 4
)

const backingTable = "--table '0 131072 linear /dev/disk/by-id/own 0'"

// side is a machine with the resource db. regent does not run there.
type side struct{ *machine }

// newPair returns a primary with ext4 on /mnt, and its current standby.
func newPair(t *testing.T) (a, b side) {
	t.Helper()
	l := newLab(t)
	a, b = side{l.a}, side{l.b}
	for _, s := range []side{a, b} {
		s.write("/etc/drbd.d/db.res", "644", drbdResource)
		s.write("/usr/local/bin/fence-peer", "755", fencePeer)
		s.answer(refused)
		s.run("sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf")
		s.run("dmsetup create backing " + backingTable + "; drbdadm create-md db; drbdadm up db; sync")
	}
	a.awaitState("cs:Connected ro:Secondary/Secondary ds:Inconsistent/Inconsistent")
	a.sample("new")
	a.run("drbdadm new-current-uuid --clear-bitmap db/0; drbdadm primary db; mkfs.ext4 -q -E nodiscard /dev/drbd0; mount /dev/drbd0 /mnt")
	b.awaitState("cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate")
	a.sample("connected")
	b.sample("connected")
	return a, b
}

// answer sets the handler's verdict, and forgets its calls.
func (s side) answer(v verdict) { s.run(fmt.Sprintf("echo %d >/run/verdict; : >/run/calls", v)) }

func (s side) calls() int { return strings.Count(s.run("cat /run/calls"), "called") }

// currentUUID leaves out the last digit, whose lowest bit only tells the role.
func (s side) currentUUID() string { return s.run("drbdadm get-gi db")[:15] }

// awaitState waits for a pattern in /proc/drbd.
func (s side) awaitState(pattern string) {
	s.lab.t.Helper()
	s.await("cat /proc/drbd; grep -q '" + pattern + "' /proc/drbd")
}

func (s side) sample(state string) {
	if *samples == "" {
		return
	}
	for name, command := range map[string]string{
		"events2": "drbdsetup events2 --now --statistics db",
		"status":  "drbdsetup status --verbose db",
		"show":    "drbdsetup show --show-defaults db",
		"get-gi":  "drbdsetup get-gi 0",
	} {
		out, _ := s.try(command) // an error is a sample, too
		must(s.lab.t, os.WriteFile(filepath.Join(*samples, state+"."+s.name+"."+name), []byte(out), 0o644))
	}
}

// suspendWithWriters cuts the primary off, and leaves two processes in an fsync. One has got SIGKILL.
// The other saves its exit status in /run/synced.
func (s side) suspendWithWriters() {
	s.lab.t.Helper()
	s.answer(refused)
	s.run("rm -f /run/synced; exec 3>/mnt/killed 4>/mnt/waiting; sync")
	s.cut(drbdNetwork)
	s.await("test -s /run/calls; drbdsetup status db | grep suspended:fencing")
	s.run(`exec >/dev/null 2>&1
dd if=/dev/zero of=/mnt/killed count=1 conv=fsync & echo $! >/run/killed
(set +e; dd if=/dev/zero of=/mnt/waiting count=1 conv=fsync; echo $? >/run/synced) &`)
	s.await(`test "$(ps -o state= -C dd | grep -c D)" = 2`)
	s.run("kill -KILL $(cat /run/killed)")
}

func TestDRBDRunsNoHandlerWhenTheStandbyLosesItsDisk(t *testing.T) {
	a, b := newPair(t)
	shared := a.currentUUID()
	if got := b.currentUUID(); got != shared {
		t.Fatalf("the connected sides have the UUIDs %s and %s", shared, got)
	}

	b.run("dmsetup wipe_table backing")
	a.run("echo first >/mnt/rows; sync /mnt/rows")
	a.awaitState("cs:Connected ro:Primary/Secondary ds:UpToDate/Diskless")
	a.run("echo second >>/mnt/rows; sync /mnt/rows")
	a.sample("standby-diskless")
	b.sample("standby-diskless")
	if n := a.calls() + b.calls(); n != 0 {
		t.Errorf("the handler has run %d times", n)
	}
	if a.currentUUID() == shared {
		t.Error("the primary has written alone, and kept its UUID")
	}

	t.Log("the old disk returns while the link is cut")
	a.answer(peerOutdated)
	a.cut(drbdNetwork)
	b.awaitState("cs:WFConnection")
	b.run("drbdadm down db; dmsetup reload backing " + backingTable + "; dmsetup resume backing; drbdadm up db")
	b.awaitState("ds:Consistent/DUnknown")
	a.awaitState("ds:UpToDate/Outdated")
	a.sample("alone")
	b.sample("consistent")
	if got := b.currentUUID(); got != shared {
		t.Errorf("the old disk has the UUID %s, want %s", got, shared)
	}

	t.Log("only the handler keeps that disk from a promotion")
	if out, err := b.try("drbdadm primary db"); err == nil || b.calls() == 0 {
		t.Fatalf("the handler has not prevented the promotion: %v\n%s", err, out)
	}
	b.answer(peerOutdated)
	b.run("drbdadm primary db")
	b.awaitState("ro:Primary/Unknown ds:UpToDate/Outdated")
	b.run("mkdir /stale; mount /dev/drbd0 /stale; test ! -s /stale/rows")
}

func TestDRBDDemotesASuspendedPrimaryAfterADetach(t *testing.T) {
	a, b := newPair(t)
	a.suspendWithWriters()
	b.awaitState("cs:WFConnection ro:Secondary/Unknown ds:UpToDate/DUnknown")
	a.sample("suspended")
	b.sample("cut-off")
	b.answer(peerOutdated)
	b.run("drbdadm primary db; mount /dev/drbd0 /mnt; head -c 8M /dev/urandom >/mnt/successor; sync /mnt/successor")

	a.run("ps -o state= -p $(cat /run/killed) | grep D; test ! -e /run/synced")
	if out, err := a.try("drbdadm secondary db"); err == nil {
		t.Fatalf("the demotion needs no detach\n%s", out)
	}
	a.run("drbdsetup detach 0 --force")
	a.sample("detached")
	a.run("drbdadm resume-io db")
	if status := a.await("grep . /run/synced"); status == "0\n" {
		t.Error("the fsync has succeeded")
	}
	a.await("umount /mnt")
	a.run("drbdadm secondary db; drbdadm down db")
	a.sample("down")
	a.run("drbdadm up db")
	a.sample("former-primary")

	t.Log("the former primary catches up, at first slowly")
	a.run("drbdadm disk-options --c-plan-ahead=0 --resync-rate=100k db")
	a.heal(drbdNetwork)
	a.awaitState("cs:SyncTarget")
	a.sample("resync")
	b.sample("resync")
	a.run("drbdadm disk-options --resync-rate=100M db")
	a.awaitState("cs:Connected ro:Secondary/Primary ds:UpToDate/UpToDate")

	t.Log("a standby that leaves in order is outdated without the handler")
	b.answer(refused)
	a.run("drbdadm down db")
	b.awaitState("ds:UpToDate/Outdated")
	b.run("echo alone >/mnt/rows; sync /mnt/rows")
	a.cut(drbdNetwork)
	a.run("drbdadm up db")
	a.awaitState("ro:Secondary/Unknown ds:Outdated/")
	a.sample("outdated")
	if n := b.calls(); n != 0 {
		t.Errorf("the handler has run %d times", n)
	}
}

func TestDRBDAcknowledgesASuspendedWriteAfterResumeIO(t *testing.T) {
	a, b := newPair(t)
	a.suspendWithWriters()
	b.awaitState("cs:WFConnection")
	b.answer(peerOutdated)
	b.run("drbdadm primary db; mount /dev/drbd0 /mnt; test ! -s /mnt/waiting")

	a.run("drbdadm resume-io db")
	if status := a.await("grep . /run/synced"); status != "0\n" {
		t.Errorf("the fsync has failed with status %s", status)
	}
	a.heal(drbdNetwork)
	a.lab.await("a split brain", func() (string, error) {
		const detected = "dmesg | grep 'Split-Brain detected'"
		if out, err := a.try(detected); err == nil {
			return out, nil
		}
		return b.try(detected)
	})
	a.sample("split-brain")
	b.sample("split-brain")
}
