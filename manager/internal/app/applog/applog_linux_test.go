package applog

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

type rig struct {
	*Log
	t       *testing.T
	all     *Logs
	dropped atomic.Int64
}

func newRig(t *testing.T, dir string, size policy.Bytes) *rig {
	r := &rig{t: t}
	r.all = &Logs{
		Dir: dir, Logger: slog.New(slog.DiscardHandler), Print: func(policy.Line) {},
		OnDrop: func(_ policy.App, _ string, lines int) { r.dropped.Add(int64(lines)) },
	}
	r.Log = r.all.Open("web", config.Logs{Size: size, Files: 3})
	t.Cleanup(r.all.Close)
	return r
}

func (r *rig) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

// print logs the lines and waits until they are written or dropped.
func (r *rig) print(lines ...string) {
	for _, line := range lines {
		r.Add(line, false)
	}
	r.toFiles.close(time.Now().Add(time.Minute))
}

// read returns the lines of all pages. It also returns the last page, with the warnings of all pages
// added.
func (r *rig) read(q policy.LogQuery) (lines []string, _ policy.LogPage) {
	for warnings := ""; ; {
		page, err := r.all.Read(r.t.Context(), "web", q)
		r.must(err)
		for _, l := range page.Lines {
			lines = append(lines, l.Text)
		}
		warnings += page.Warning
		if page.Warning = warnings; page.Next >= page.End {
			return lines, page
		}
		q.From, q.Tail = page.Next, nil
	}
}

func (r *rig) expect(q policy.LogQuery, want ...string) policy.LogPage {
	r.t.Helper()
	got, page := r.read(q)
	if !slices.Equal(got, want) {
		r.t.Fatalf("got %d lines, want %d: %.200s", len(got), len(want), fmt.Sprintf("%q", got))
	}
	return page
}

func numbers(n int) (lines []string) {
	for i := range n {
		lines = append(lines, strconv.Itoa(i))
	}
	return lines
}

func TestRotationKeepsTheNewestLines(t *testing.T) {
	t.Parallel()
	const size = 200 << 10
	r, lines := newRig(t, t.TempDir(), size), numbers(30_000)
	r.print("first")
	first := r.expect(policy.LogQuery{}, "first")
	r.print(lines...)
	if all, _ := r.files.list(); len(all) != 3 || slices.ContainsFunc(all, func(f file) bool { return f.end-f.start > size }) {
		t.Errorf("the files are %v", all)
	}
	kept, page := r.read(policy.LogQuery{From: first.Next})
	if len(kept) < 10_000 || page.Warning == "" {
		t.Errorf("a slow reader gets %d lines and the warning %q", len(kept), page.Warning)
	}
	for _, n := range []int{0, 1, 9000, len(kept), len(lines)} {
		r.expect(policy.LogQuery{Tail: &n}, lines[len(lines)-min(n, len(kept)):]...)
	}
	r.expect(policy.LogQuery{Since: time.Now().Add(time.Second)})
	r.expect(policy.LogQuery{Since: first.Lines[0].Time}, kept...)
}

func TestReaderContinuesAfterDamage(t *testing.T) {
	t.Parallel()
	r := newRig(t, t.TempDir(), 1<<10)
	odd := []string{strings.Repeat("x", 16<<10), "", " \x00\xff\x1b "}
	r.print(odd...)
	page := r.expect(policy.LogQuery{}, odd...)
	all, _ := r.files.list()
	last := all[len(all)-1]
	for _, damage := range []func() error{
		func() error { return os.Truncate(r.files.path(last), last.end-last.start+9) }, // a power failure leaves zeros
		func() error { return os.Truncate(r.files.path(last), 0) },
		func() error { return os.RemoveAll(r.files.dir) },
	} {
		r.must(damage())
		r = newRig(t, r.all.Dir, 1<<10)
		r.print("next")
		page = r.expect(policy.LogQuery{From: page.Next}, "next")
	}
}

func TestLinesDroppedOnAHangingDiskAreCounted(t *testing.T) {
	t.Parallel()
	r, answers := newRig(t, t.TempDir(), 10<<20), make(chan struct{})
	r.toFiles.write = func(text []byte) (int, error) { <-answers; return r.files.write(text) }
	const total = 20_000
	long := strings.Repeat("x", 1000)
	for range total - 1 {
		r.Add(long, false)
	}
	r.Add("last", true)
	close(answers)
	r.print()
	lines, _ := r.read(policy.LogQuery{})
	sum := 0
	for _, line := range lines {
		n := 1
		_, _ = fmt.Sscanf(line, "dropped %d lines", &n)
		sum += n
	}
	if sum != total || len(lines) > total/2 || lines[len(lines)-1] != "last" {
		t.Errorf("%d lines account for %d of %d", len(lines), sum, total)
	}
}

func TestReadGivesUpOnAHangingDisk(t *testing.T) {
	t.Parallel()
	r := newRig(t, t.TempDir(), 1<<10)
	r.reading <- struct{}{}
	if _, err := r.all.Read(t.Context(), "web", policy.LogQuery{}); !errors.Is(err, errDiskHangs) {
		t.Errorf("got %v", err)
	}
}

func TestLogsLeaveRoomOnTheDisk(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := syscall.Mount("tmpfs", dir, "tmpfs", 0, "size=1m"); err != nil {
		t.Skip("SKIPPED: can't mount a small disk: ", err)
	}
	t.Cleanup(func() { _ = syscall.Unmount(dir, syscall.MNT_DETACH) })
	r, other := newRig(t, dir, 10<<20), filepath.Join(dir, "other")
	r.print(numbers(50_000)...)
	r.must(os.WriteFile(other, make([]byte, 800<<10), 0o600))
	r.print("lost", "lost")
	page := r.expect(policy.LogQuery{Tail: new(1)}, "49999")
	if !strings.HasPrefix(page.Warning, "dropped 2 lines") || r.dropped.Load() != 2 {
		t.Errorf("%d lines are counted, and the warning is %q", r.dropped.Load(), page.Warning)
	}
	r.must(os.Remove(other))
	r.print("kept")
	r.expect(policy.LogQuery{From: page.Next}, page.Warning, "kept")
}

func TestNoisyAppsShareMemoryAndOneProcessor(t *testing.T) {
	t.Parallel()
	r, answers := newRig(t, t.TempDir(), 1<<10), make(chan struct{})
	defer close(answers)
	var adding, overlaps atomic.Int32
	r.all.OnDrop = func(_ policy.App, _ string, lines int) {
		r.dropped.Add(int64(lines))
		overlaps.Add(adding.Add(1) - 1)
		runtime.Gosched()
		adding.Add(-1)
	}
	const apps, lines = 8, 400
	long := strings.Repeat("x", 16<<10)
	var floods sync.WaitGroup
	for _, n := range numbers(apps) {
		l := r.all.Open(policy.App("app"+n), config.Logs{})
		l.toFiles.write = func(text []byte) (int, error) { <-answers; return len(text), nil }
		l.toPrint.write = l.toFiles.write
		floods.Go(func() {
			for range lines {
				l.Add(long, false)
			}
		})
	}
	floods.Wait()
	if kept := (2*apps*lines - int(r.dropped.Load())) * len(long) >> 20; kept > 64 || overlaps.Load() > 0 {
		t.Errorf("the queues hold %d MiB, and floods ran at the same time %d times", kept, overlaps.Load())
	}
}
