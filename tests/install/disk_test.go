//go:build linux

package install

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var postgresDeb = flag.String("postgresql", "", "a deb of the PostgreSQL server for upgrades, relative to the repository; without it, only the package's scripts run")

func onHost(t *testing.T, args ...string) string {
	t.Helper()
	out, err := exec.Command(args[0], args[1:]...).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %v\n%s", args, err, out)
	}
	return strings.TrimSpace(string(out))
}

// newImage returns a file that stands for a disk. Without a command it stays empty.
func newImage(t *testing.T, mkfs ...string) string {
	image := filepath.Join(t.TempDir(), "disk")
	onHost(t, "truncate", "-s", "600M", image)
	if len(mkfs) > 0 {
		onHost(t, append(mkfs, "-q", image)...)
	}
	return image
}

// loop is one machine's connection to an image. It has a cache of its own, as that machine would.
type loop struct {
	name   string
	number uint64
}

// attach shows the image as /dev/disk/by-id/ID.
func (m *machine) attach(t *testing.T, image, id string, options ...string) loop {
	device := onHost(t, append([]string{"losetup", "--find", "--show", image}, options...)...)
	t.Cleanup(func() { onHost(t, "losetup", "--detach", device) })
	var st unix.Stat_t
	rig.Check(t, unix.Stat(device, &st))
	rig.Check(t, unix.Mknod("/proc/"+m.pid+"/root"+device, unix.S_IFBLK|0o600, int(st.Rdev)))
	m.asRoot(t, "mkdir -p /dev/disk/by-id; ln -s "+device+" /dev/disk/by-id/"+id)
	return loop{filepath.Base(device), uint64(st.Rdev)}
}

// written returns the count of written sectors.
func (l loop) written() string {
	stat, _ := os.ReadFile("/sys/block/" + l.name + "/stat")
	return strings.Fields(string(stat))[6]
}

// mount returns a number that differs for each mount of the device, or 0.
func (l loop) mount(fileSystem string) uint64 {
	var st unix.Stat_t
	_ = unix.Stat("/sys/fs/"+fileSystem+"/"+l.name, &st)
	return st.Ino
}

// forbidTwoWriters fails the test if a device writes between two writes of another device's mount.
func forbidTwoWriters(t *testing.T, fileSystem string, loops map[*machine]loop) {
	type writer struct {
		written  string
		mount    uint64
		first    int // the look that saw the first write of this mount
		intruded int // the first look after that first write which saw another device write
	}
	writers, look := map[*machine]*writer{}, 0
	for m, l := range loops {
		writers[m] = &writer{written: l.written()}
	}
	var once sync.Once
	every10ms(t, func() {
		look++
		for m, w := range writers {
			written, mount := loops[m].written(), loops[m].mount(fileSystem)
			if written == w.written {
				continue
			}
			if w.written = written; mount != w.mount || mount == 0 {
				w.mount, w.first, w.intruded = mount, look, 0
			}
			if w.intruded != 0 && look > w.intruded+1 { // neighbouring looks have no certain order
				once.Do(func() {
					promise.Broken(t, "%s: %s and another machine write to the disk", time.Now().Format(time.StampMilli), m.name)
				})
			}
			for _, other := range writers {
				if other != w && other.intruded == 0 && look > other.first+1 {
					other.intruded = look
				}
			}
		}
	})
}

const (
	dataPath      = "/var/lib/postgresql"
	theDiskHelper = "$(busybox pidof Regent-mount)"
	psql          = `psql -qAt 'host=10.0.0.9 user=postgres sslmode=disable connect_timeout=5 tcp_user_timeout=1000 keepalives_idle=1 keepalives_interval=1'`

	// committer notes each row that the server has acknowledged.
	committer = `while sleep 0.05; do
		timeout 0.2 bash -c ': </dev/tcp/10.0.0.9/5432' || continue
		printf '%s\n' 'insert into rows default values returning id \watch 0.02' | ` + psql + ` >>/tmp/acknowledged
	done`

	// busy leaves a writer that ignores SIGTERM on the disk, and a copy of the mount that no unmount reaches.
	busy = `rm -f ` + dataPath + `/junk
		systemd-run -q --collect -p PrivateTmp=yes -p TimeoutStopSec=1 -p WorkingDirectory=` + dataPath + ` \
			sh -c 'trap "" TERM; while :; do dd if=/dev/zero of=junk bs=1M count=20 conv=notrunc status=none; sleep 0.3; done'
		systemd-run -q --collect unshare --mount sleep infinity
		until test -s ` + dataPath + `/junk; do sleep 0.05; done`
)

// database is PostgreSQL on a shared disk, as in docs/disks.md.
type database struct {
	*cluster

	version, fileSystem string
	loops               map[*machine]loop
	owner               *machine
	standbys            []*machine
}

func newDatabase(t *testing.T, fileSystem string) (_ *database, image string) {
	c, config := installed(t)
	c.program, image = "postgres", newImage(t, "mkfs."+fileSystem)
	d := &database{cluster: c, version: c.a.run(t, "ls /etc/postgresql"), fileSystem: fileSystem, loops: map[*machine]loop{}}
	for _, m := range c.all {
		d.loops[m] = m.attach(t, image, "shared")
		if *postgresDeb != "" { // a reboot unmounts /src
			m.asRoot(t, "cp /src/"+*postgresDeb+" postgresql.deb")
		}
		m.asRoot(t, `rm -f /usr/sbin/policy-rc.d; cd /etc/postgresql/*/main
			echo "listen_addresses = '*'" >>postgresql.conf; echo 'host all all 10.0.0.0/24 trust' >>pg_hba.conf
			systemctl enable postgresql; systemctl add-wants postgresql.service postgresql@`+d.version+`-main`) // as Debian's generator does
	}
	c.a.asRoot(t, "mount /dev/disk/by-id/shared /mnt; cp -a "+dataPath+"/. /mnt; rm -f /mnt/*/main/postmaster.pid; umount /mnt")
	for _, m := range c.all {
		m.asRoot(t, "rm -r "+dataPath+"/*")
	}
	forbidTwoWriters(t, fileSystem, d.loops)
	forbidTwoCopies(t, c.program, c.all)
	example := guide.Opening(read(t, "docs/disks.md"))
	config = strings.ReplaceAll(example.AddTo(config), "@15-", "@"+d.version+"-")
	if fileSystem == "xfs" { // otherwise the kernel, which all machines share, would refuse a second mount
		config = strings.Replace(config, dataPath, dataPath+", options: nouuid", 1)
	}
	c.edit(t, config)
	for _, step := range example.Steps {
		c.a.run(t, step.Line)
	}
	c.hub.awaits(t, psql+" -c 'create table if not exists rows (id uuid default gen_random_uuid(), at timestamptz default now())'", "")
	c.hub.run(t, "cat >/tmp/client; sudo systemd-run --unit=client sh /tmp/client", committer)
	d.settle(t)
	return d, image
}

// settle waits until the cluster can lose a machine, and the client commits. No acknowledged row may be missing.
func (d *database) settle(t *testing.T) {
	t.Helper()
	d.a.awaits(t, "sudo regent doctor || true", "ok       copies:")
	d.a.awaits(t, "sudo regent status --check", "all is well")
	d.hub.awaits(t, "n=$(grep -c . /tmp/acknowledged); sleep 0.2; test $(grep -c . /tmp/acknowledged) -gt $n", "")
	d.hub.awaits(t, "grep . /tmp/acknowledged | sort >/tmp/wanted; "+psql+" -c 'select id from rows' >/tmp/found", "")
	if lost := d.hub.run(t, "sort /tmp/found | comm -23 /tmp/wanted - | wc -l"); lost != "0" {
		promise.Broken(t, "%s acknowledged rows are lost", lost)
		t.FailNow()
	}
	wait.For(t, "only the owner has the mount", func() bool {
		d.standbys = slices.DeleteFunc(slices.Clone(d.all), func(m *machine) bool { return d.loops[m].mount(d.fileSystem) != 0 })
		found := copies(d.program, d.all)
		d.owner = cmp.Or(found...)
		return len(d.standbys) == 2 && len(found) == 1 && !slices.Contains(d.standbys, d.owner)
	})
}

// shutDown stops a file system of the machine, and drops its unsaved data. It calls before() just before that.
func (m *machine) shutDown(t *testing.T, path string, l loop, before func()) {
	dir, err := os.Open("/proc/" + m.pid + "/root" + path)
	rig.Check(t, err)
	defer func() { _ = dir.Close() }()
	var st unix.Stat_t
	if err := unix.Fstat(int(dir.Fd()), &st); err != nil || uint64(st.Dev) != l.number {
		t.Fatalf("%s is not on the test's own device: %v", dir.Name(), err)
	}
	before()
	rig.Check(t, unix.IoctlSetPointerInt(int(dir.Fd()), 0x8004587d, 2))
}

// cutPower ends the owner. The kernel lives on, so the test itself must drop the unsaved data of its loop device.
func (d *database) cutPower(t *testing.T) {
	m := d.owner
	m.shutDown(t, dataPath, d.loops[m], func() { d.hub.asRoot(t, "ip link set to-"+m.name+" nomaster") })
	_, _ = m.tryAs("root", "umount --lazy "+dataPath) // regent may have been faster
	m.signal(t, syscall.SIGKILL)
}

func (d *database) upgrade(t *testing.T, m *machine) {
	command := "dpkg-reconfigure postgresql-" + d.version
	if *postgresDeb != "" {
		command = "dpkg -i postgresql.deb"
	}
	m.asRoot(t, "DEBIAN_FRONTEND=noninteractive "+command)
}

// leavesAlone fails if a standby writes to the disk during an event.
func (d *database) leavesAlone(t *testing.T, event func(*machine)) {
	m := d.standbys[0]
	before := d.loops[m].written()
	event(m)
	equal(t, "the sectors that the standby has written", d.loops[m].written(), before)
}

func signalOnOwner(script string) func(*testing.T, *database) {
	return func(t *testing.T, d *database) {
		d.owner.asRoot(t, noRestart+script)
		d.runsOn(t, d.standbys...)
		d.owner.asRoot(t, restart)
	}
}

// CI runs the first three.
var diskEvents = []struct {
	name string
	do   func(*testing.T, *database)
}{
	{"drain", func(t *testing.T, d *database) {
		d.owner.run(t, "sudo regent drain regent@"+d.owner.name)
		d.runsOn(t, d.standbys...)
		d.owner.run(t, "sudo regent undrain regent@"+d.owner.name)
		d.owner.awaits(t, "sudo journalctl -u regent", "ending sh (process")
	}},
	{"cut", func(t *testing.T, d *database) {
		d.hub.asRoot(t, "ip link set to-"+d.owner.name+" nomaster")
		d.runsOn(t, d.standbys...)
		d.hub.asRoot(t, "ip link set to-"+d.owner.name+" master br0")
	}},
	{"killed node", signalOnOwner("kill -9 " + theNode)},
	{"frozen node", signalOnOwner("kill -STOP " + theNode)},
	{"killed node and warden", signalOnOwner("kill -9 " + theWarden + " " + theNode)},
	{"killed node and disk helper", signalOnOwner("kill -9 " + theDiskHelper + " " + theNode)},
	{"power failure", func(t *testing.T, d *database) {
		d.owner.reboot(t, func() { d.cutPower(t) }, func() { d.runsOn(t, d.standbys...) })
		d.hub.asRoot(t, "ip link set to-"+d.owner.name+" master br0")
	}},
	{"reboot", func(t *testing.T, d *database) {
		d.owner.reboot(t, func() { _, _ = d.owner.try("sudo systemctl reboot") }, func() { d.runsOn(t, d.standbys...) })
	}},
	{"upgrade on the owner", func(t *testing.T, d *database) { d.upgrade(t, d.owner) }},
	{"upgrade and reboot of a standby", func(t *testing.T, d *database) {
		d.leavesAlone(t, func(m *machine) {
			d.upgrade(t, m)
			m.reboot(t, func() { _, _ = m.try("sudo systemctl reboot") }, func() {})
		})
	}},
}

func TestPostgresOnExt4(t *testing.T) { testPostgres(t, "ext4", "e2fsck", "-fn") }

func TestPostgresOnXFS(t *testing.T) {
	rig.Slow(t)
	testPostgres(t, "xfs", "xfs_repair", "-nf")
}

func testPostgres(t *testing.T, fileSystem string, check ...string) {
	t.Parallel()
	d, image := newDatabase(t, fileSystem)
	if fileSystem == "ext4" && !t.Run("a job", d.survivesItsJob) {
		t.FailNow()
	}
	if fileSystem == "ext4" && !t.Run("a rehearsal", d.rehearses) {
		t.FailNow()
	}
	for n, event := range slices.Repeat(diskEvents, 3) {
		if !t.Run(event.name, func(t *testing.T) {
			if n >= 3 {
				rig.Slow(t)
			}
			d.owner.asRoot(t, busy)
			began := time.Now()
			event.do(t, d)
			d.settle(t)
			gap, _ := d.hub.try(fmt.Sprintf("%s -c 'select max(gap) from (select at, at - lag(at) over (order by at) gap from rows) r where at > to_timestamp(%d / 1000.0)'", psql, began.UnixMilli()))
			t.Logf("%s, %s: no commit for %s", fileSystem, event.name, gap)
		}) {
			t.FailNow()
		}
	}
	t.Logf("%s acknowledged rows", d.hub.run(t, "wc -l </tmp/wanted"))
	d.a.says(t, "sudo regent stop db; sudo regent verify", "no violation")
	onHost(t, append(check, image)...)
}
