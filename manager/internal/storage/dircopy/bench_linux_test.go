package dircopy

import (
	"fmt"
	"os"
	"os/exec"
	"runtime"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

// cost adds up the time on the clock, and that of the processor including ended children.
type cost struct{ wall, cpu time.Duration }

func cpuTime() time.Duration {
	var self, children unix.Rusage
	_ = unix.Getrusage(unix.RUSAGE_SELF, &self)
	_ = unix.Getrusage(unix.RUSAGE_CHILDREN, &children)
	return time.Duration(self.Utime.Nano() + self.Stime.Nano() + children.Utime.Nano() + children.Stime.Nano())
}

func (c *cost) add(work func()) {
	unix.Sync()
	began, used := time.Now(), cpuTime()
	work()
	c.wall += time.Since(began)
	for { // the orphans of rsync count too
		if _, err := unix.Wait4(-1, nil, 0, nil); err != nil {
			break
		}
	}
	c.cpu += cpuTime() - used
}

// BenchmarkCopy compares copies of files of 10 kB with a local rsync, which does not sync.
func BenchmarkCopy(b *testing.B) {
	_ = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	for _, files := range []int{20_000, 200_000} {
		b.Run(fmt.Sprint(files), func(b *testing.B) {
			p := newPair(b)
			write := func(count int) {
				for i := range count {
					p.must(os.MkdirAll(fmt.Sprint(p.source, "/", i%(files/200)), 0o755))
					p.random(fmt.Sprint(i%(files/200), "/", i), 10_000)
				}
			}
			write(files)
			p.race(b, "first", func() { p.sh(`d=$(mktemp -d -p "$B"); cd "$B"; mkdir -p b plain state; mv b plain state $d`) })
			p.race(b, "idle", func() {})
			p.race(b, "few", func() { write(10) })
			p.race(b, "new-holder", func() { p.sh(`chmod -R u+r .`) })
			p.race(b, "last", func() {
				p.request.Last = false
				p.copy()
				write(10)
				p.request.Last = true
			})
		})
	}
}

func (p *pair) race(b *testing.B, name string, prepare func()) {
	b.Run(name, func(b *testing.B) {
		var ours, plain cost
		for b.Loop() {
			prepare()
			plain.add(func() { p.must(exec.Command("rsync", "-aHAXS", "--delete", p.source+"/", p.base+"/plain").Run()) })
			ours.add(func() {
				p.copy()
				if p.request.Last {
					p.must(p.keeper.Settle(b.Context()))
				}
			})
		}
		var memory runtime.MemStats
		runtime.ReadMemStats(&memory)
		b.ReportMetric(0, "ns/op")
		b.ReportMetric(ours.wall.Seconds()/float64(b.N), "s")
		b.ReportMetric(plain.wall.Seconds()/float64(b.N), "rsync-s")
		b.ReportMetric(ours.cpu.Seconds()/float64(b.N), "cpu-s")
		b.ReportMetric(plain.cpu.Seconds()/float64(b.N), "rsync-cpu-s")
		b.ReportMetric(float64(memory.HeapSys)/1e6, "heap-MB")
	})
}
