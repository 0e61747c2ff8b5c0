//go:build linux

package install

import (
	"context"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/tests/internal/rig"
)

var fileCounts = flag.String("files", "", "measure copies with these numbers of files of 10 kB, such as 20000,200000")

func TestBenchCopies(t *testing.T) {
	if *fileCounts == "" {
		t.Skip("SKIPPED: measures for minutes: make bench-copies")
	}
	counts := strings.Split(*fileCounts, ",")
	var rows [][]string
	for _, count := range counts {
		n, err := strconv.Atoi(count)
		if err != nil || n < 1 {
			t.Fatalf("-files has %q, which is no number of files", count)
		}
		t.Run(count, func(t *testing.T) { rows = append(rows, timeCopies(t, n)) })
	}
	publish(t, "copies", len(counts), rows, "files", "MB", "first copy, s", "plain rsync, s", "later copy, s", "plain rsync, s", "down in a takeover, s", "memory of a node, MB")
}

func timeCopies(t *testing.T, n int) []string {
	const size = 10_000
	c := bootCluster(t, "nginx")
	c.ownDisks(t, fmt.Sprint(2<<30+int64(n)*size*6))
	for _, m := range c.all {
		m.asRoot(t, takesUploads)
	}
	for i := range n {
		dir, file := c.a.path(fmt.Sprint("/srv/www/", i/200, "/")), upload{i, size}
		rig.Check(t, os.MkdirAll(dir, 0o755))
		rig.Check(t, os.WriteFile(dir+file.String(), file.content(), 0o644))
	}
	c.a.asRoot(t, `sync -f /srv; printf '[www]\npath = /srv/www\nuid = root\n' >/etc/rsyncd.conf; systemd-run rsync --daemon --no-detach`)
	c.startEmpty(t, 0)
	plainFirst, plainLater := c.b.timePlainRsync(t), c.b.timePlainRsync(t)

	peakMemory := watchMemory(t, c.a, c.b)
	applied := async.Go(func() {
		app := "  web: {" + uploadsApp + ", copy_every: 20s, nodes: [regent@a, regent@b]}\n"
		if out, err := c.a.try("sudo regent apply --yes /dev/stdin", benchHead, app); err != nil {
			t.Errorf("%v: %s", err, out)
		}
	})
	first := c.b.timeNextCopy(t)
	<-applied
	files := startUploader(t, c.hub, uploadsURL)
	later := c.b.timeNextCopy(t)

	files.gap(t)
	c.a.asRoot(t, "systemd-run regent takeover web --to regent@b")
	awaitLong(t, "nginx on b", func() bool { return c.b.has("nginx") })
	down := files.gap(t)
	files.serves(t, files.all())

	row := []string{strconv.Itoa(n), strconv.Itoa(n * size / 1e6)}
	for _, d := range []time.Duration{first, plainFirst, later, plainLater, down} {
		row = append(row, fmt.Sprintf("%.2f", d.Seconds()))
	}
	return append(row, fmt.Sprintf("%.0f", peakMemory()))
}

// awaitLong looks at even intervals, and has patience for gigabytes.
func awaitLong(t *testing.T, what string, ok func() bool) {
	t.Helper()
	for begun := time.Now(); !ok(); time.Sleep(20 * time.Millisecond) {
		if t.Failed() || time.Since(begun) > 10*time.Minute {
			t.Fatalf("gave up waiting for %s", what)
		}
	}
}

// timePlainRsync copies from rsync's own daemon, without encryption, until the files are on the disk.
func (m *machine) timePlainRsync(t *testing.T) time.Duration {
	begun := time.Now()
	m.asRoot(t, "rsync -aHAXS --delete rsync://10.0.0.1/www/ /srv/plain; sync -f /srv")
	return time.Since(begun)
}

// timeNextCopy returns the time from the first listing of the files until the data has a new stamp.
func (m *machine) timeNextCopy(t *testing.T) time.Duration {
	stamp := m.path("/srv/www/.regent-stamp-web")
	old, _ := os.Stat(stamp) // nil before the first copy
	awaitLong(t, "a copy", func() bool {
		plans, _ := filepath.Glob(m.path("/var/lib/regent/copies/web/*.plan*")) // the pattern is valid
		return len(plans) > 0
	})
	begun := time.Now()
	awaitLong(t, "a new stamp", func() bool {
		found, err := os.Stat(stamp)
		return err == nil && !os.SameFile(old, found)
	})
	took := time.Since(begun)
	t.Logf("a copy took %v", took)
	return took
}

// watchMemory returns a function that tells the most megabytes that one of the nodes has had, without its program's file.
func watchMemory(t *testing.T, machines ...*machine) func() float64 {
	var files []string
	for _, m := range machines {
		files = append(files, m.path("/proc/"+m.run(t, property("MainPID"))+"/status"))
	}
	var peak float64
	stop := async.Start(t.Context(), func(ctx context.Context) {
		for async.Sleep(ctx, 100*time.Millisecond) {
			for _, file := range files {
				peak = max(peak, numberAfter(file, "RssAnon:")*1024/1e6)
			}
		}
	})
	return func() float64 {
		stop()
		return peak
	}
}
