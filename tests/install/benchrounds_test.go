//go:build linux

package install

// What does one round of copies cost a standby?

import (
	"crypto/rand"
	"flag"
	"fmt"
	"io"
	mathrand "math/rand/v2"
	"os"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
)

var scales = flag.String("scales", "", "measure rounds with a file of so many GB, and with so many 100,000 quiet files, such as 1,10")

// roundCase is some data, and how it changes before a round. Both functions get the data's directory.
type roundCase struct {
	name   string
	bytes  int64 // that the data takes on a disk
	fill   func(t *testing.T, dir string)
	change func(t *testing.T, dir string)
}

func largeFileCase(gigabytes int64) roundCase {
	const block, blocks = 4096, 50
	size := gigabytes * 1e9
	return roundCase{
		name: fmt.Sprintf("a file of %d GB, in which %d blocks change", gigabytes, blocks), bytes: size,
		fill: func(t *testing.T, dir string) {
			f, err := os.Create(dir + "/large")
			rig.Check(t, err)
			_, err = io.CopyN(f, mathrand.NewChaCha8([32]byte{}), size)
			rig.Check(t, err)
			rig.Check(t, f.Close())
		},
		change: func(t *testing.T, dir string) {
			f, err := os.OpenFile(dir+"/large", os.O_WRONLY, 0)
			rig.Check(t, err)
			data := make([]byte, block)
			for range blocks {
				rand.Read(data)
				_, err := f.WriteAt(data, mathrand.Int64N(size/block)*block)
				rig.Check(t, err)
			}
			rig.Check(t, f.Close())
		},
	}
}

func quietFilesCase(count int64) roundCase {
	return roundCase{
		name: fmt.Sprintf("%d files, of which one changes", count), bytes: count * 20_000, // ext4 makes an inode for each 16 KiB
		fill: func(t *testing.T, dir string) {
			for i := range count {
				parent := fmt.Sprint(dir, "/", i/10_000, "/", i/100%100, "/")
				rig.Check(t, os.MkdirAll(parent, 0o755))
				rig.Check(t, os.WriteFile(parent+rand.Text()+".jpg", []byte("picture"), 0o644))
			}
		},
		change: func(t *testing.T, dir string) {
			rig.Check(t, os.WriteFile(dir+"/0/0/log", []byte(rand.Text()), 0o644))
		},
	}
}

func TestBenchCopiesRounds(t *testing.T) {
	if *scales == "" {
		t.Skip("SKIPPED: measures for minutes: make bench-copies")
	}
	var cases []roundCase
	for text := range strings.SplitSeq(*scales, ",") {
		scale, err := strconv.ParseInt(text, 10, 64)
		if err != nil || scale < 1 {
			t.Fatalf("-scales has %q, which is no whole number above 0", text)
		}
		cases = append(cases, largeFileCase(scale), quietFilesCase(scale*100_000))
	}
	var rows [][]string
	for i, c := range cases {
		t.Run(strconv.Itoa(i), func(t *testing.T) { rows = append(rows, c.measure(t)) })
	}
	publish(t, "rounds", len(cases), rows, "data", "received, MB", "plain rsync", "written, MB", "plain rsync", "received a day, GB", "written a day, GB")
}

// usage is what a machine has received, and what its disk has written, in bytes.
type usage struct{ received, written float64 }

func (m *machine) usage(t *testing.T, disk loop) usage {
	m.asRoot(t, "sync -f /srv")
	sectors, err := strconv.ParseFloat(disk.written(), 64)
	rig.Check(t, err)
	return usage{float64(m.received()), 512 * sectors}
}

// measure has a as the owner and b as its standby. Then b runs plain rsync.
func (rc roundCase) measure(t *testing.T) []string {
	c := bootCluster(t, "idler")
	disk := c.ownDisks(t, fmt.Sprint(3<<30+3*rc.bytes))[c.b]
	dir := c.a.path("/srv/www")
	rig.Check(t, os.MkdirAll(dir, 0o755))
	rc.fill(t, dir)
	c.a.asRoot(t, `sync -f /srv; printf '[www]\npath = /srv/www\nuid = root\n' >/etc/rsyncd.conf; systemd-run rsync --daemon --no-detach`)
	c.startEmpty(t, 0)
	time.Sleep(settleTime)
	const idleTime = 20 * time.Second
	before := c.b.usage(t, disk)
	time.Sleep(idleTime)
	after := c.b.usage(t, disk)
	idle := usage{after.received - before.received, after.written - before.written}

	perRound := func(round func()) usage {
		const warmUps, rounds = 2, 3
		var first usage
		var began time.Time
		for i := range warmUps + rounds {
			if i == warmUps {
				first, began = c.b.usage(t, disk), time.Now()
			}
			rc.change(t, dir)
			round()
		}
		last := c.b.usage(t, disk)
		idleTimes := time.Since(began).Seconds() / idleTime.Seconds()
		received := last.received - first.received - idleTimes*idle.received
		written := last.written - first.written - idleTimes*idle.written
		return usage{max(received, 0) / rounds, max(written, 0) / rounds}
	}
	app := "  web: {command: [" + idler + ", infinity], data: /srv/www, copy_every: 10s, nodes: [regent@a, regent@b], nats: false}\n"
	c.a.run(t, "sudo regent apply --yes /dev/stdin || true", benchHead, app) // the first copy may outlast its wait
	ours := perRound(func() { c.b.awaitChange(t, c.a) })
	c.a.run(t, "sudo regent stop web")
	c.a.run(t, "sudo regent apply --yes /dev/stdin", benchHead)
	c.b.asRoot(t, "mv /srv/www /srv/plain")
	plain := perRound(func() { c.b.timePlainRsync(t) })

	row := []string{rc.name}
	for _, bytes := range []float64{ours.received, plain.received, ours.written, plain.written} {
		row = append(row, fmt.Sprintf("%.2f", bytes/1e6))
	}
	const roundsInADay = 24 * 60
	return append(row, fmt.Sprintf("%.2f", roundsInADay*ours.received/1e9), fmt.Sprintf("%.2f", roundsInADay*ours.written/1e9))
}

// awaitChange returns when a standby has the owner's last change.
func (m *machine) awaitChange(t *testing.T, owner *machine) {
	for _, name := range []string{"/srv/www/large", "/srv/www/0/0/log"} {
		if wanted, err := os.Stat(owner.path(name)); err == nil {
			awaitLong(t, "a copy of "+name, func() bool {
				found, err := os.Stat(m.path(name))
				return err == nil && found.ModTime().Equal(wanted.ModTime())
			})
		}
	}
}
