//go:build linux

package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/wait"
)

// lab is a directory with the compiled programs that the benchmarks run.
type lab struct {
	t      *testing.T
	dir    string
	report *report
}

func newLab(t *testing.T, programs ...string) *lab {
	t.Helper()
	leftover.RemoveAfter(t)
	b := &lab{
		t, t.TempDir(),
		newReport(),
	}
	for _, program := range programs {
		rig.Check(t, os.Symlink(rig.Build(t, "./"+program), b.path(filepath.Base(program))))
	}
	return b
}

// in returns the lab for a subtest.
func (b *lab) in(t *testing.T) *lab {
	sub := *b
	sub.t = t
	return &sub
}

func (b *lab) path(name string) string { return filepath.Join(b.dir, name) }

func (b *lab) tempDir(name string) string {
	dir, err := os.MkdirTemp(b.dir, name)
	if err != nil {
		b.t.Fatal(err)
	}
	return dir
}

func (b *lab) noteFloor(what string, ms series) { b.report.floors.add(b.t, what, ms.String()) }

func (b *lab) noteDowntime(what string, ms series) {
	b.report.downtimes.add(b.t, what, ms.String(), "")
}

// syncedWrites measures how long the disk needs for a small write.
func (b *lab) syncedWrites(n int) (times []time.Duration) {
	f, err := os.Create(b.path("synced"))
	for ; n > 0 && err == nil; n-- {
		begin := time.Now()
		_, err = f.Write(make([]byte, 500))
		err, times = errors.Join(err, f.Sync()), append(times, time.Since(begin))
	}
	if err := errors.Join(err, f.Close()); err != nil {
		b.t.Fatal(err)
	}
	return times
}

// bareStart starts commands in a plain loop, and then kills them. It returns the time until the last runs.
func (b *lab) bareStart(count int) time.Duration {
	b.t.Helper()
	file, begin := stampFile{b.t, filepath.Join(b.tempDir("bare"), "stamps")}, time.Now()
	var all []*exec.Cmd
	for _, app := range appNames(count) {
		cmd := exec.Command(b.path("stamp"), file.path, "bare "+app)
		rig.Check(b.t, rig.Spawn(cmd))
		all = append(all, cmd)
	}
	start := file.allRunOn("bare", count).Sub(begin)
	for _, cmd := range all {
		_ = cmd.Process.Kill()
	}
	for _, cmd := range all {
		_ = cmd.Wait()
	}
	return start
}

// stampFile is the file to which apps write their start times.
type stampFile struct {
	t    *testing.T
	path string
}

type stamp struct {
	at   time.Time
	node string
	app  string // empty unless the app writes its name
}

func (f stampFile) all() (out []stamp) {
	text, _ := os.ReadFile(f.path)
	for line := range strings.Lines(string(text)) {
		f := strings.Fields(line)
		if len(f) < 2 || !strings.HasSuffix(line, "\n") {
			continue
		}
		if ns, err := strconv.ParseInt(f[0], 10, 64); err == nil {
			out = append(out, stamp{time.Unix(0, ns), f[1], strings.Join(f[2:], "")})
		}
	}
	return out
}

func (f stampFile) last() stamp {
	f.t.Helper()
	all := f.all()
	if len(all) == 0 {
		f.t.Fatal("nothing began")
	}
	return all[len(all)-1]
}

// after waits until the file has more than n start times, and returns the one
// at index n.
func (f stampFile) after(n int) stamp {
	f.t.Helper()
	time.Sleep(50 * time.Millisecond) // reading the file would take the CPU from the nodes. The file has the exact time
	wait.For(f.t, fmt.Sprintf("start %d", n+1), func() bool { return len(f.all()) > n })
	return f.all()[n]
}

// node is a node's process, which can be killed and started again.
type node struct {
	name string
	cmd  *exec.Cmd
	args []string
	dir  string
}
