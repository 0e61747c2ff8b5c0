//go:build linux

package install

// How long does a copy to a far standby take?

import (
	"fmt"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

const shortFarCopy = 32 // MB

// moveFarAway gives the machine's link a round trip of 70 ms, in which 1 % of the packets get lost.
func (c *cluster) moveFarAway(t *testing.T, m *machine) {
	c.delayLink(t, m, 35*time.Millisecond, 5000)
}

// delayLink delays each direction of the machine's link, and loses so many packets of a million in each.
func (c *cluster) delayLink(t *testing.T, m *machine, delay time.Duration, loss int64) {
	var taps []*os.File
	c.hub.inNetwork(t, func() {
		for _, name := range []string{"near-", "far-"} {
			tap, err := rig.OpenTap(name + m.name)
			if err != nil {
				t.Error(err)
				return
			}
			taps = append(taps, tap)
		}
	})
	if len(taps) < 2 {
		t.FailNow()
	}
	wire := rig.NewWire(taps[0], taps[1])
	t.Cleanup(wire.Close)
	wire.Delay.Store(int64(delay))
	wire.Loss.Store(loss)
	c.hub.asRoot(t, fmt.Sprintf(`ip link add br-%[1]s up type bridge
		ip link set near-%[1]s master br0 up; ip link set far-%[1]s master br-%[1]s up; ip link set to-%[1]s master br-%[1]s`, m.name))
}

func TestBenchCopiesFar(t *testing.T) {
	if *fileCounts == "" {
		t.Skip("SKIPPED: measures for minutes: make bench-copies")
	}
	sizes := []int{shortFarCopy, 10 * shortFarCopy}
	var rows [][]string
	for _, megabytes := range sizes {
		t.Run(fmt.Sprint(megabytes, "MB"), func(t *testing.T) { rows = append(rows, timeFarCopy(t, megabytes)) })
	}
	publish(t, "far copies", len(sizes), rows, "new file, MB", "copy, s", "plain rsync, s")
}

func timeFarCopy(t *testing.T, megabytes int) []string {
	l := loadTest{cluster: bootCluster(t, "nginx")}
	l.ownDisks(t, "2G")
	l.moveFarAway(t, l.c)
	l.files = l.startUploads(t, "{"+uploadsApp+", copy_every: 5s}")
	l.a.asRoot(t, fmt.Sprintf(`mkdir /srv/new; head -c %dMB /dev/urandom >/srv/new/large
		printf '[www]\npath = /srv/new\nuid = root\n' >/etc/rsyncd.conf; systemd-run rsync --daemon --no-detach`, megabytes))
	l.b.awaits(t, "rsync rsync://10.0.0.1/www/", "large")

	arrives := func(path string) time.Duration {
		begun := time.Now()
		awaitLong(t, path, func() bool {
			_, err := os.Stat(l.c.path(path))
			return err == nil
		})
		return time.Since(begun)
	}
	l.c.asRoot(t, "systemd-run rsync -a rsync://10.0.0.1/www/ /srv/plain")
	plain := arrives("/srv/plain/large")
	var took time.Duration
	l.undisturbed(t, func() {
		l.a.asRoot(t, "mv /srv/new/large /srv/www")
		took = arrives("/srv/www/large")
	})
	l.awaitFile(t, "large")
	// A long copy shows the limit of pace.Most instead, which plain rsync does not have.
	if megabytes == shortFarCopy && took > 3*plain+10*time.Second {
		t.Errorf("the copy took %v, and plain rsync only %v", took, plain)
	}
	return []string{strconv.Itoa(megabytes), fmt.Sprintf("%.1f", took.Seconds()), fmt.Sprintf("%.1f", plain.Seconds())}
}
