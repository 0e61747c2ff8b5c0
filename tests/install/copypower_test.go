//go:build linux

package install

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// The mounts of a machine outlast its reboot, so each boot makes them anew.
const mountsOwnDisk = `cat >/etc/systemd/system/disk.service <<EOF
[Unit]
Before=regent.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-umount /var/lib/regent /srv
ExecStart=mount /dev/disk/by-id/own /srv
ExecStart=mkdir -p /srv/node /var/lib/regent
ExecStart=mount --bind /srv/node /var/lib/regent
[Install]
WantedBy=multi-user.target
EOF
systemctl enable --now disk`

// ownDisks gives each machine one ext4 for both /srv and the node's data.
func (c *cluster) ownDisks(t *testing.T, size string, options ...string) map[*machine]loop {
	disks := map[*machine]loop{}
	for _, m := range c.all {
		image := newImage(t)
		onHost(t, "truncate", "-s", size, image)
		onHost(t, "mkfs.ext4", "-q", "-T", "default", "-E", "lazy_itable_init=0,lazy_journal_init=0", image)
		disks[m] = m.attach(t, image, "own", options...)
		m.asRoot(t, mountsOwnDisk)
	}
	return disks
}

// received returns the bytes that the machine has got from the network.
func (m *machine) received() int { return int(numberAfter("/proc/"+m.process()+"/net/dev", " *eth0:")) }

// aside returns the directories with files that regent has set aside.
func (m *machine) aside(t *testing.T) []string {
	return strings.Fields(m.asRoot(t, `regent aside 2>/dev/null | awk '$2 == "regent@`+m.name+`" {print $NF}'`))
}

// inCopy returns those uploads that have a file in the machine's data.
func (m *machine) inCopy(uploads []upload) []upload {
	return slices.DeleteFunc(slices.Clone(uploads), func(u upload) bool {
		_, err := os.Stat(m.path(uploadsDir + "/" + u.String()))
		return err != nil
	})
}

// awaitCopies waits until all machines have what is acknowledged now, and returns that.
func (c *cluster) awaitCopies(t *testing.T, files *uploader) []upload {
	t.Helper()
	all := files.all()
	for _, m := range c.all {
		wait.For(t, m.name+" has a new copy", func() bool { return len(m.inCopy(all[len(all)-1:])) == 1 })
	}
	return all
}

// powerTest cuts the power of the owner a, or of the standby b.
type powerTest struct {
	*cluster
	disks map[*machine]loop
	files *uploader
}

// cutPower drops the machine's unsaved data. The machine boots again without its network.
func (p powerTest) cutPower(t *testing.T, m *machine, when, whileOff func()) {
	m.reboot(t, func() {
		when()
		m.shutDown(t, "/srv", p.disks[m], func() {
			p.hub.asRoot(t, "ip link set to-"+m.name+" nomaster")
			if m == p.a { // nginx does not sync, so it would lose acknowledged files even on a single machine
				m.asRoot(t, "sync -f /srv")
			}
		})
		m.signal(t, syscall.SIGKILL)
	}, whileOff)
}

// midCopy uploads a large file, and waits until b has received some quarters of it. With four, b is about to commit its copy.
func (p powerTest) midCopy(t *testing.T, quarters int) {
	const size = 4 << 20
	before := p.b.received()
	wait.For(t, "a large upload", func() bool { return p.files.put(size) })
	wait.For(t, "b copies it", func() bool { return p.b.received()-before > size*quarters/4 })
}

func (p powerTest) loseStandby(t *testing.T, quarters int) {
	copied := p.b.inCopy(p.awaitCopies(t, p.files))
	p.cutPower(t, p.b, func() { p.midCopy(t, quarters) }, func() {})
	for _, u := range slices.Concat(copied, p.b.inCopy(p.files.all())) {
		if !u.isAt(p.b.path(uploadsDir + "/" + u.String())) {
			promise.Broken(t, "the copy on b has lost or damaged %s", u)
			t.FailNow()
		}
	}
	p.hub.asRoot(t, "ip link set to-b master br0")
}

func (p powerTest) loseOwner(t *testing.T, quarters int) {
	copied := p.b.inCopy(p.awaitCopies(t, p.files))
	p.cutPower(t, p.a, func() { p.midCopy(t, quarters) }, func() {
		p.runsOn(t, p.b, p.c)
		t.Logf("down for %v", p.files.gap(t))
		p.files.serves(t, copied)
	})
	p.hub.asRoot(t, "ip link set to-a master br0")
	p.runsOn(t, p.a)
	p.files.gap(t)

	missing := p.files.missing(t, p.files.all())
	var found map[upload]string
	if !wait.Within(30*time.Second, func() bool {
		found = p.findAside(t, missing)
		return len(found) == len(missing)
	}) {
		promise.Broken(t, "%d acknowledged uploads are not served, and only %d of them are set aside", len(missing), len(found))
		t.FailNow()
	}
	t.Logf("%d uploads are set aside", len(found))

	// The operator reads where the files are, and puts them back.
	dirs := p.a.aside(t)
	for _, dir := range dirs {
		p.b.awaits(t, "sudo regent aside", dir)
	}
	for u, path := range found {
		rig.Check(t, os.Rename(path, p.a.path(uploadsDir+"/"+u.String())))
	}
	p.a.asRoot(t, `for dir in `+strings.Join(dirs, " ")+`; do regent aside remove --yes $dir; done`)
}

// findAside returns the paths of those uploads that a has set aside undamaged.
func (p powerTest) findAside(t *testing.T, uploads []upload) map[upload]string {
	found := map[upload]string{}
	for _, dir := range p.a.aside(t) {
		rig.Check(t, filepath.WalkDir(p.a.path(dir), func(path string, _ fs.DirEntry, _ error) error {
			for _, u := range uploads {
				if filepath.Base(path) == u.String() && u.isAt(path) {
					found[u] = path
				}
			}
			return nil
		}))
	}
	return found
}

// TestCopiesThroughPowerLosses cuts the power of each side in turn, in the middle of a copy.
func TestCopiesThroughPowerLosses(t *testing.T) {
	t.Parallel()
	p := powerTest{cluster: bootCluster(t, "nginx")}
	p.disks = p.ownDisks(t, "2G")
	p.files = p.startUploads(t, "{"+uploadsApp+", copy_every: 5s, copy_bandwidth: 4MB/s}")
	for pair := range max(*copyRounds/2, 1) {
		quarters := 1 + (pair+1)%4
		p.loseStandby(t, quarters)
		p.awaitCalm(t)
		p.loseOwner(t, quarters)
		p.awaitCalm(t)
	}
	all := p.files.all()
	p.files.serves(t, all)
	t.Logf("nginx has all %d uploads", len(all))
}
