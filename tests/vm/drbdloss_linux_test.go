package vm

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// strictResource has protocol C, the strictest fencing, and a handler that never lets a side write alone.
// The disk and its metadata are mappings, so that a test can make them slow or broken.
// The long timeouts suit the emulation, and keep a lost peer unnoticed for as long as the test needs.
const strictResource = `resource db {
	device /dev/drbd0;
	disk /dev/mapper/data;
	meta-disk /dev/mapper/meta;
	disk { fencing resource-and-stonith; on-io-error detach; }
	handlers { fence-peer "touch /var/asked; sync /var; exit 1"; }
	net { protocol C; timeout 300; ping-int 60; ping-timeout 300; connect-int 31; }
	on a { address 10.0.1.1:7789; }
	on b { address 10.0.1.2:7789; }
}
`

const (
	mapDisks = `dmsetup create data --table '0 131072 linear /dev/disk/by-id/own 0'
dmsetup create meta --table '0 131072 linear /dev/disk/by-id/own 131072'
`
	breakDisks = "dmsetup wipe_table --nolockfs meta; dmsetup wipe_table --nolockfs data"
	inSync     = "cat /proc/drbd; grep -q 'cs:Connected .* ds:UpToDate/UpToDate' /proc/drbd"
)

// writeBlock is a script that succeeds if DRBD acknowledges a synced write of the first block.
func writeBlock(text string) string {
	return "echo " + text + " | dd of=/dev/drbd0 bs=4096 conv=sync,fsync oflag=direct status=none"
}

// readBlock is a script that prints the first block of the machine's own disk.
const readBlock = "dd if=/dev/disk/by-id/own bs=4096 count=1 iflag=direct status=none | head -n 1"

// TestDRBDHidesWhichSideIsCurrent shows why regent does not support DRBD.
// In two runs, one disk fails a write that the other disk has, and then both machines lose power.
// DRBD acknowledges both writes. After the boots both runs look the same, so any fixed choice of a side loses one of the writes.
func TestDRBDHidesWhichSideIsCurrent(t *testing.T) {
	l := newLab(t)
	a, b := l.a, l.b
	for _, m := range l.machines() {
		m.write("/etc/drbd.d/db.res", "644", strictResource)
		m.run(mapDisks + createResource)
	}
	a.await("grep cs:Connected /proc/drbd")
	a.run("drbdadm new-current-uuid --clear-bitmap db/0")

	t.Log("the standby's disk fails, and the primary's note of that is still on its way to the disk")
	a.becomePrimary()
	a.run("dmsetup suspend --nolockfs meta")
	b.run(breakDisks)
	a.run(writeBlock("first"))
	first := l.losePowerAndLook()
	l.expectBlocks("first", "old")
	l.reconnect()
	l.expectBlocks("first", "first")

	t.Log("the primary's disk hangs, and fails just after the standby has lost power")
	a.becomePrimary()
	a.run("dmsetup suspend --nolockfs data")
	a.run("(" + writeBlock("second") + " && touch /run/acknowledged) >/dev/null 2>&1 &")
	a.await("grep 'pe:0 ua:0 ap:1' /proc/drbd")
	b.await(readBlock + " | grep second")
	b.powerOff()
	a.run(breakDisks)
	a.await("test -e /run/acknowledged")
	second := l.losePowerAndLook()
	l.expectBlocks("old", "second")
	if !strings.Contains(first, "generation") {
		t.Fatalf("DRBD names no generation:\n%s", first)
	}
	if first != second {
		t.Errorf("the runs can be told apart:\n%s\n%s", first, second)
	}
	t.Logf("after both runs:\n%s", second)

	t.Log("DRBD overwrites the acknowledged write, and reports no split brain")
	l.reconnect()
	l.expectBlocks("old", "old")
}

func (m *machine) becomePrimary() {
	m.lab.t.Helper()
	m.await(inSync)
	m.run("drbdadm primary db; " + writeBlock("old"))
}

var uuid = regexp.MustCompile(`[0-9A-F]{15}`) // the last digit has the role

// losePowerAndLook boots both machines, and describes DRBD's generations, flags and disk states before the sides meet.
func (l *lab) losePowerAndLook() string {
	l.t.Helper()
	for _, m := range l.machines() {
		m.powerOff()
	}
	for _, m := range l.machines() {
		m.powerOn()
	}
	var seen strings.Builder
	for _, m := range l.machines() {
		m.awaitBoot()
		m.run("test ! -e /var/asked\n" + mapDisks + "modprobe drbd; drbdadm new-resource db; drbdadm new-minor db/0; drbdadm attach db")
		// The third and the fourth field are the history of earlier runs.
		fmt.Fprintf(&seen, "%s: %s", m.name, m.run("drbdadm get-gi db | cut -d: -f1,2,5-; drbdadm dstate db"))
	}
	names := map[string]string{strings.Repeat("0", 15): "none-"}
	return uuid.ReplaceAllStringFunc(seen.String(), func(id string) string {
		if names[id] == "" {
			names[id] = fmt.Sprintf("generation%d-", len(names))
		}
		return names[id]
	})
}

func (l *lab) reconnect() {
	l.t.Helper()
	for _, m := range l.machines() {
		m.run("drbdadm connect db")
	}
	for _, m := range l.machines() {
		m.await(inSync)
	}
}

func (l *lab) expectBlocks(onA, onB string) {
	l.t.Helper()
	a := strings.TrimSpace(l.a.run(readBlock))
	b := strings.TrimSpace(l.b.run(readBlock))
	if a != onA || b != onB {
		l.t.Fatalf("the disks have %q and %q, want %q and %q", a, b, onA, onB)
	}
}

const createResource = `sed -i 's/usage-count yes/usage-count no/' /etc/drbd.d/global_common.conf
drbdadm create-md db
drbdadm up db
sync`
