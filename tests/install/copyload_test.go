//go:build linux

package install

import (
	"fmt"
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// loadTest makes copying hard, while nginx runs on a.
type loadTest struct {
	*cluster
	disks map[*machine]loop
	files *uploader
}

func newLoadTest(t *testing.T) loadTest {
	if *copyRounds == 0 {
		t.Skip("SKIPPED: takes minutes: make copies")
	}
	l := loadTest{cluster: bootCluster(t, "nginx")}
	l.disks = l.ownDisks(t, "2G")
	l.files = l.startUploads(t, "{"+uploadsApp+", copy_every: 5s}")
	return l
}

// undisturbed fails if a node is suspected or loses its lease, if the store stalls, or if the app restarts, while work() runs.
func (l loadTest) undisturbed(t *testing.T, work func()) {
	t.Helper()
	const disturbances = "node_.*|app_.*|lease_lapsed|fenced|store_stalled"
	before, began := l.events(t, disturbances), time.Now()
	l.files.gap(t)
	work()
	t.Logf("took %v; the client has waited up to %v", time.Since(began).Round(time.Second), l.files.gap(t))
	if after := l.events(t, disturbances); after != before {
		t.Fatalf("new events:%s", after[len(before):])
	}
}

// add puts a large file into the owner's data, in one step.
func (l loadTest) add(t *testing.T, name string, megabytes int) {
	l.a.asRoot(t, fmt.Sprintf("dd if=/dev/urandom of=/srv/new bs=1M count=%d oflag=direct; mv /srv/new /srv/www/%s", megabytes, name))
}

func (l loadTest) awaitFile(t *testing.T, name string) {
	t.Helper()
	sum := "cksum /srv/www/" + name
	for _, m := range []*machine{l.b, l.c} {
		wait.For(t, m.name+" has "+name, func() bool {
			_, err := os.Stat(m.path("/srv/www/" + name))
			return err == nil
		})
		equal(t, "the copy on "+m.name, m.asRoot(t, sum), l.a.asRoot(t, sum))
	}
}

func TestCopiesOnSlowLinks(t *testing.T) {
	newLoadTest(t).copiesAt10Mbit(t, 25)
}

// The sender must not take the slow link's queue for the repair of lost packets.
func TestCopiesOnSlowFarLinks(t *testing.T) {
	l := newLoadTest(t)
	l.moveFarAway(t, l.c)
	l.copiesAt10Mbit(t, 12)
}

func (l loadTest) copiesAt10Mbit(t *testing.T, megabytes int) {
	for _, queue := range []string{"5s", "5ms"} {
		t.Run("a queue of "+queue, func(t *testing.T) {
			limit := " root tbf rate 10mbit burst 16k latency " + queue
			for _, m := range l.all {
				m.asRoot(t, "ip link set eth0 gso_max_segs 1; tc qdisc replace dev eth0"+limit)
				l.hub.asRoot(t, "tc qdisc replace dev to-"+m.name+limit)
			}
			l.undisturbed(t, func() {
				l.add(t, queue, megabytes)
				l.awaitFile(t, queue)
			})
			t.Log(l.a.asRoot(t, "tc -s qdisc show dev eth0"))
		})
	}
}

// throttle limits the writes of the test's own device. The kernel writes dirty pages in the top cgroup, so the rule must be there.
func (l loop) throttle(t *testing.T, bytesPerSecond int) {
	set := func(limit int) error {
		rule := fmt.Appendf(nil, "%d:%d %d", unix.Major(l.number), unix.Minor(l.number), limit)
		return os.WriteFile("/sys/fs/cgroup/blkio/blkio.throttle.write_bps_device", rule, 0)
	}
	if err := set(bytesPerSecond); err != nil {
		t.Skipf("SKIPPED: needs the controller blkio of cgroup v1: %v", err)
	}
	t.Cleanup(func() { rig.Check(t, set(0)) })
}

// Both standbys are voters, and their stores share the disk with the copies.
func TestCopiesOnSlowDisks(t *testing.T) {
	l := newLoadTest(t)
	l.disks[l.b].throttle(t, 5<<20)
	l.disks[l.c].throttle(t, 5<<20)
	l.undisturbed(t, func() {
		l.add(t, "large", 150)
		l.awaitFile(t, "large")
		// The standbys write the whole file again, and no network slows them down. A patch counts each megabyte of that.
		// rsync can't be paused in time on a busy machine, so this fails at times if it gets the file.
		l.a.asRoot(t, "echo more >>/srv/www/large")
		l.add(t, "small", 1)
		l.awaitFile(t, "small")
	})
}

func TestCopiesOnFullStandbys(t *testing.T) {
	l := newLoadTest(t)
	standbys := []*machine{l.b, l.c}
	l.undisturbed(t, func() {
		for _, m := range standbys {
			m.asRoot(t, "fallocate -l $(($(df -m --output=avail /srv | tail -n 1) - 300))M /srv/filler")
		}
		l.add(t, "large", 500)
		for _, m := range standbys {
			l.a.awaits(t, "sudo regent status --check | grep regent@"+m.name, "room")
		}
		time.Sleep(20 * time.Second) // the standbys try again, and the leases need their votes
		t.Log(l.a.asRoot(t, "regent status"))
		contains(t, l.a.asRoot(t, "regent doctor || true"), "ok       copies:")
		l.a.fails(t, "sudo regent takeover web --to regent@b", "copy")
	})
	for _, m := range standbys {
		m.asRoot(t, "rm /srv/filler")
	}
	l.awaitFile(t, "large")
	l.awaitCalm(t)
	l.files.serves(t, l.files.all())
}

// The app writes a file while it stops, for which no standby has room.
func TestCopiesFailAfterTheStop(t *testing.T) {
	l := newLoadTest(t)
	for _, m := range []*machine{l.b, l.c} {
		m.asRoot(t, "fallocate -l $(($(df -m --output=avail /srv | tail -n 1) - 300))M /srv/filler")
	}
	l.a.asRoot(t, `yes | head -c 500M >/srv/last; mkdir -p /etc/systemd/system/nginx.service.d
		printf '[Service]\nExecStop=-mv /srv/last /srv/www\n' >/etc/systemd/system/nginx.service.d/last.conf; systemctl daemon-reload`)
	const takeover = "sudo regent takeover web --to regent@b"
	l.a.fails(t, takeover, "copy")
	l.runsOn(t, l.a)
	t.Logf("down for %v", l.files.gap(t))
	l.files.serves(t, l.files.all())

	l.a.asRoot(t, "rm /srv/www/last")
	l.awaitCopies(t, l.files)
	l.a.run(t, takeover)
	l.runsOn(t, l.b)
	l.files.serves(t, l.files.all())
	equal(t, "events", l.events(t, "data_lost"), "")
}
