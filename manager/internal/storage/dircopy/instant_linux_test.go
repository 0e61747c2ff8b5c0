package dircopy

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/instants"
	"github.com/regent/regent/tests/kit/scope"
)

// fakeApp has goroutines for processes. A pause stops them between two steps.
type fakeApp struct {
	*pair
	running sync.RWMutex
	pauses  atomic.Int64
	refusal error
	scene   Scene
}

func (a *fakeApp) Processes() []int                 { return []int{os.Getpid()} }
func (a *fakeApp) PauseMax() (time.Duration, error) { return time.Hour, a.refusal }

func (a *fakeApp) Pause(limit time.Duration) (func() bool, error) {
	a.pauses.Add(1)
	a.running.Lock()
	thaw := sync.OnceFunc(a.running.Unlock)
	timer := time.AfterFunc(limit, thaw)
	return func() bool {
		defer thaw()
		return timer.Stop()
	}, nil
}

// withCamera makes the copies of a pair wish instants. A slow machine needs long pauses.
func (p *pair) withCamera() *fakeApp {
	a := &fakeApp{pair: p}
	a.scene = Scene{App: a, Every: time.Millisecond, PauseMax: time.Minute}
	p.camera = NewCamera(CameraSettings{
		Dir: p.base + "/a/node", Paused: func(time.Duration) {},
		Scene: func(context.Context) (Scene, error) {
			scene := a.scene
			scene.Sources = p.sources
			return scene, nil
		},
	})
	p.Cleanup(p.camera.Close)
	p.request.Wish, p.request.Heard = &Wish{Within: 1}, func(Verdict) error { return nil }
	return a
}

// repeat calls a step until the test ends, or until stop is called.
func (p *pair) repeat(step func(n int)) (stop func()) {
	ctx, cancel := context.WithCancel(p.Context())
	var done sync.WaitGroup
	step(0)
	done.Go(func() {
		for n := 1; ctx.Err() == nil; n++ {
			step(n)
			time.Sleep(50 * time.Microsecond)
		}
	})
	stop = func() {
		cancel()
		done.Wait()
	}
	p.Cleanup(stop)
	return stop
}

func (a *fakeApp) run(step func(n int)) (stop func()) {
	return a.repeat(func(n int) {
		a.running.RLock()
		defer a.running.RUnlock()
		step(n)
	})
}

func (p *pair) open(name string) *os.File {
	f, err := os.OpenFile(filepath.Join(p.source, name), os.O_RDWR|os.O_CREATE, 0o644)
	p.must(err)
	p.Cleanup(func() { release(f) })
	return f
}

func number(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)) }

// numberAt returns -1 if the copy lacks it.
func (p *pair) numberAt(name string, at int64) int {
	f, err := os.Open(filepath.Join(p.target, name))
	p.must(err)
	defer release(f)
	var text [8]byte
	if _, err := f.ReadAt(text[:], at); err != nil {
		return -1
	}
	return int(binary.BigEndian.Uint64(text[:]))
}

// copyInstant tries again, as a standby does.
func (p *pair) copyInstant() *Fetched {
	p.Helper()
	for try := 1; ; try++ {
		f := p.copy()
		if f.Blur == "" {
			return f
		}
		if try == 4 {
			p.Fatal(f.Blur)
		}
	}
}

func (p *pair) expectBlur(texts ...string) {
	p.Helper()
	f := p.fetched()
	for _, text := range texts {
		if !strings.Contains(f.Blur, text) {
			p.Fatalf("got the blur %q, want %q", f.Blur, text)
		}
	}
}

// shadowBytes returns the room that the files of all shadows take.
func (p *pair) shadowBytes() (total int64) {
	paths, _ := filepath.Glob(p.base + "/a/node/" + shadowPrefix + "*/" + storeName + "/*")
	for _, path := range paths {
		var s unix.Stat_t
		if unix.Stat(path, &s) == nil {
			total += s.Blocks * 512
		}
	}
	return total
}

// calm lets all that has happened so far count as long ago.
func (p *pair) calm() {
	time.Sleep(2 * tick)
	p.calmAt = time.Now()
	time.Sleep(2 * tick)
}

func TestEachCopyOfABusyAppIsOneInstant(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	p.sh(`mkdir -p one two/deep quiet "$B/a/second"; cd quiet; for i in $(seq 40); do mkdir $i; done`)
	p.sources = append(p.sources, Source{Path: p.base + "/a/second"})
	p.request.Targets = append(p.request.Targets, Target{Path: p.base + "/b/second"})
	p.random("one/db", 4<<20)
	p.random("quiet/large", 8<<20)
	// On a slow machine a transfer may be spoiled, and then each smaller file that is recent gets into the shadow.
	p.must(os.Truncate(p.source+"/quiet/large", largeFile+1))
	p.calm()
	first, second := p.open("one/db"), p.open("../second/db")
	app.run(func(n int) {
		_, _ = first.WriteAt(number(n), 0)
		_ = os.WriteFile(fmt.Sprintf("%s/two/deep/%d", p.source, n), number(n), 0o644)
		_ = os.Remove(fmt.Sprintf("%s/two/deep/%d", p.source, n-1))
		_ = os.WriteFile(fmt.Sprintf("%s/quiet/%d/new", p.source, n/50%40+1), number(n), 0o644)
		_, _ = first.WriteAt(number(n), 3<<20)
		_, _ = second.WriteAt(number(n), 0)
	})
	last := -1
	for range 8 {
		p.copyInstant()
		n := p.numberAt("one/db", 0)
		got := fmt.Sprint(p.numberAt("one/db", 3<<20), p.numberAt("../second/db", 0), p.numberAt(fmt.Sprintf("quiet/%d/new", n/50%40+1), 0))
		if names := p.sh(`ls "$T/two/deep"`); got != fmt.Sprint(n, n, n) || names != fmt.Sprint(n) || n <= last {
			t.Fatalf("after step %d came %d, with %s and the files %q", last, n, got, names)
		}
		last = n
	}
	if app.pauses.Load() == 0 || p.shadowBytes() > 5<<20 {
		t.Errorf("%d pauses, and the shadow has %d bytes", app.pauses.Load(), p.shadowBytes())
	}
}

func TestFilesThatStandStillNeedNoPause(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	for _, script := range []string{
		`mkdir -p d/e ro; echo 1 | tee f d/e/g ro/f; ln f d/hard; ln -s f link; mkfifo -m 666 pipe; truncate -s 100M holes; echo end >>holes; chmod 555 ro; chmod 444 f`,
		`mv d moved; echo 2 >>moved/e/g; truncate -s 100 holes; chmod 2750 moved`,
		`truncate -s 0 moved/e/g; truncate -s 99999 moved/e/g; rm link; mkdir link`,
	} {
		p.sh(script)
		p.setAttribute("holes", "user.note", []byte(script))
		if f := p.copy(); f.Blur != "" {
			t.Fatal(f.Blur)
		}
		p.sh(`cmp holes "$T/holes"; truncate -c -s '<1000' holes`)
		p.copyExactly()
	}
	if app.pauses.Load() != 0 {
		t.Errorf("%d pauses", app.pauses.Load())
	}
}

func TestStoresThroughMemory(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	p.random("db", 8<<20)
	memory, err := unix.Mmap(int(p.open("db").Fd()), 0, 8<<20, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	p.must(err)
	t.Cleanup(func() { _ = unix.Munmap(memory) })
	store := func(n int) {
		copy(memory, number(n))
		copy(memory[7<<20:], number(n))
	}
	stop := app.run(store)
	last := -1
	for range 5 {
		p.calm() // only the first store has set a ctime
		p.copyInstant()
		n := p.numberAt("db", 0)
		if other := p.numberAt("db", 7<<20); other != n || n <= last {
			t.Fatalf("after step %d came %d and %d", last, n, other)
		}
		last = n
	}
	stop()

	// This writer is outside the app. It may happen to rest during a pause.
	app.scene.App = outsiderApp{app}
	p.repeat(store)
	for range 5 {
		p.calm()
		if p.copy().Blur != "" {
			continue
		}
		if ahead := p.numberAt("db", 0) - p.numberAt("db", 7<<20); ahead != 0 && ahead != 1 {
			t.Fatalf("a copy whose ends are %d steps apart is called an instant", ahead)
		}
	}
}

type outsiderApp struct{ *fakeApp }

func (outsiderApp) Processes() []int { return nil }

// hookedApp calls a function while it is paused.
type hookedApp struct {
	*fakeApp
	paused func()
}

func (a hookedApp) Pause(limit time.Duration) (func() bool, error) {
	resume, err := a.fakeApp.Pause(limit)
	a.paused()
	return resume, err
}

// onEachStep lets a change happen during each pass, however the machine schedules the goroutines.
func (p *pair) onEachStep(change func()) {
	p.camera.onStep = change
	p.Cleanup(func() { p.camera.onStep = nil })
}

func TestAWriterOutsideTheApp(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	db, n := p.open("db"), 0
	p.onEachStep(func() {
		n++
		_, _ = db.WriteAt(number(n), int64(n))
	})
	for range 2 {
		p.expectBlur("a program outside the app writes to", `/db"`, "the same group")
	}
	if app.pauses.Load() != 1 {
		t.Errorf("%d pauses, although the first has shown that none can succeed", app.pauses.Load())
	}
	app.refusal = errors.New("it is written in Go")
	p.expectBlur(`/db" keeps changing, and the app can't be paused: it is written in Go`)
	p.onEachStep(nil)
	p.copyInstant()
}

// whileRunning is like onEachStep, but respects the pauses.
func (a *fakeApp) whileRunning(change func()) {
	a.onEachStep(func() {
		if a.running.TryRLock() {
			defer a.running.RUnlock()
			change()
		}
	})
}

func TestAFileThatIsTooLargeCostsNoPause(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	app := p.withCamera()
	app.scene.PauseMax = 15 * time.Millisecond
	p.random("image", 200<<20)
	image, n := p.open("image"), 0
	app.whileRunning(func() {
		n++
		_, _ = image.WriteAt(number(n), rand.Int64N(200<<20-8))
	})
	p.request.Heard = func(v Verdict) error { return Blurred{v.Why} }
	for range 2 {
		_, err := p.fetch()
		if err == nil || !strings.Contains(err.Error(), `/image" keeps changing, and its 209.7 MB can't be read`) {
			t.Fatal(err)
		}
	}
	if app.pauses.Load() != 0 || p.shadowBytes() != 0 {
		t.Errorf("%d pauses, and the shadow has %d bytes", app.pauses.Load(), p.shadowBytes())
	}
}

func TestALargeLogIsNotReadDuringAPause(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	app := p.withCamera()
	const size = 2 * largeFile
	p.random("log", size)
	log, db := p.open("log"), p.open("db")
	n, stepsInPauses := 0, 0
	p.onEachStep(func() {
		if !app.running.TryRLock() {
			stepsInPauses++
			return
		}
		defer app.running.RUnlock()
		_, _ = log.WriteAt(number(n), size+8*int64(n))
		n++
		_, _ = db.WriteAt(number(n), 0)
	})
	expectInstant := func() {
		t.Helper()
		p.copyInstant()
		got, _ := os.ReadFile(p.target + "/log")
		want, _ := os.ReadFile(p.source + "/log")
		if lines := p.numberAt("db", 0); len(got) != size+8*lines || !bytes.HasPrefix(want, got) {
			t.Fatalf("after %d lines, the log has %d bytes, or other ones", lines, len(got))
		}
	}
	expectInstant()
	expectInstant()
	if stepsInPauses == 0 || stepsInPauses > size/piece/4 {
		t.Errorf("the pauses had %d steps", stepsInPauses)
	}
	_, _ = log.WriteAt([]byte("it does not only grow"), 1<<20)
	expectInstant()
}

func TestAQuietFileThatChangesBeforeItsTransfer(t *testing.T) {
	p := newPair(t)
	p.withCamera()
	p.sh(`mkdir d; echo 1 >d/f`)
	p.calm()
	p.request.OnlyInstant = true
	p.request.Heard = func(Verdict) error {
		p.sh(`touch -r d/f "$B/time"; echo 2 >d/f; touch -r "$B/time" d/f`)
		return nil
	}
	if _, err := p.fetch(); !errors.As(err, new(Blurred)) || !strings.Contains(err.Error(), `d/f" has changed between`) {
		t.Fatal(err)
	}
	p.calm()
	p.request.Heard = func(Verdict) error {
		p.sh(`rm -r d`)
		return nil
	}
	p.copy() // now the shadow has it
	if got := p.sh(`cat "$T/d/f"`); got != "2" {
		t.Errorf("got %q", got)
	}
}

func TestAChangeInAQuietDirectoryIsNotMissed(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	app := p.withCamera()
	p.sh(fmt.Sprintf(`mkdir -p crowd x/y; cd crowd; touch db $(seq %d)`, instants.SmallTree))
	p.calm()
	db, n := p.open("crowd/db"), 0
	app.whileRunning(func() {
		n++
		_, _ = db.WriteAt(number(n), 0)
	})
	p.copyInstant()
	for _, name := range []string{"x/y/new", "crowd/7", "crowd/new"} {
		write := sync.OnceFunc(func() { p.must(os.WriteFile(p.source+"/"+name, []byte("just before"), 0o644)) })
		app.scene.App = hookedApp{app, write}
		p.calm()
		p.copyInstant()
		if got := p.sh(`cat "$T/` + name + `"`); got != "just before" {
			t.Errorf("%s has %q", name, got)
		}
	}
}

func TestStandbysShareAnInstant(t *testing.T) {
	b := newPair(t)
	app := b.withCamera()
	app.scene.Every = time.Hour
	db, n := b.open("db"), 0
	app.whileRunning(func() {
		n++
		_, _ = db.WriteAt(number(n), 0)
	})
	c := b.secondStandby()
	b.request.Wish, c.request.Wish = &Wish{}, &Wish{}
	at := b.copy().Verdict.At
	if c.copy().Verdict.At != at || c.numberAt("db", 0) != b.numberAt("db", 0) || app.pauses.Load() != 1 {
		t.Fatalf("the standbys differ, after %d pauses", app.pauses.Load())
	}

	// While c is slow, b gets a later instant.
	app.scene.Every = time.Millisecond
	c.request.Wish, b.request.Wish = &Wish{After: at}, &Wish{Within: 1}
	c.request.Heard = func(Verdict) error {
		b.copyInstant()
		return nil
	}
	if f := c.copy(); f.Blur != "" || c.numberAt("db", 0) >= b.numberAt("db", 0) {
		t.Errorf("c has step %d, and b %d. %s", c.numberAt("db", 0), b.numberAt("db", 0), f.Blur)
	}
}

func TestTheShadowLeavesTheReserveFree(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o size=100M tmpfs "$B/a"; mkdir "$S"`)
		app := p.withCamera()
		app.scene.Every = time.Hour
		p.random("db", 46<<20)
		p.expectBlur(`/db" is busy, and the owner has no room`)
		p.sh(`truncate -s 30M db`)
		p.copyInstant()
		if p.shadowBytes() < 30<<20 {
			t.Fatal("there is no shadow")
		}
		p.random("upload", 35<<20)
		for began := time.Now(); p.shadowBytes() > 0; time.Sleep(tick) {
			if time.Since(began) > time.Minute {
				t.Fatal("the shadow stays")
			}
		}
	})
}

func TestAnAppInGoKeepsItsLocks(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	app.scene.InProcess, app.refusal = true, errors.New("it is written in Go")
	p.random("db", 1<<20+5)
	db := p.open("db")
	p.must(unix.FcntlFlock(db.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	p.copyInstant()
	probe := unix.Flock_t{Type: unix.F_WRLCK} // a lock of this kind conflicts even with those of the same process
	p.must(unix.FcntlFlock(p.open("db").Fd(), unix.F_OFD_GETLK, &probe))
	if probe.Type == unix.F_UNLCK || p.shadowBytes() == 0 {
		t.Error("the lock is gone, or there was no shadow")
	}
	p.must(exec.Command("cmp", p.source+"/db", p.target+"/db").Run())
}

func TestAQueueGetsAnInstant(t *testing.T) {
	p := newPair(t)
	p.withCamera()
	p.sh(`mkdir queue; cd queue; touch 1 2 3 4 5 6`)
	p.calm()
	p.request.OnlyInstant = true
	p.request.Heard = func(Verdict) error {
		p.sh(`cd queue; rm "$(ls | head -1)"`)
		return nil
	}
	if _, err := p.fetch(); !errors.As(err, new(Blurred)) {
		t.Fatal(err)
	}
	p.calm()
	p.copy()
	if got := p.sh(`ls "$T/queue" | xargs`); got != "2 3 4 5 6" {
		t.Errorf("got %s", got)
	}
}

func TestMappingsOutsideTheAppAreSettledTogether(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	app.scene.App = outsiderApp{app}
	var memory [2][]byte
	for i, name := range []string{"a", "z"} {
		p.random(name, 100)
		var err error
		memory[i], err = unix.Mmap(int(p.open(name).Fd()), 0, 100, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
		p.must(err)
		t.Cleanup(func() { _ = unix.Munmap(memory[i]) })
	}
	for period := 1; period <= 6; period++ {
		steps := 0
		store := func() {
			if steps%period == 0 {
				copy(memory[0], number(steps))
				copy(memory[1], number(steps))
			}
			steps++
		}
		store()
		p.onEachStep(store)
		p.camera.pauses = appdata.Pauses{}
		if f := p.copy(); f.Blur == "" && p.numberAt("a", 0) != p.numberAt("z", 0) {
			t.Errorf("the steps %d and %d are called an instant", p.numberAt("a", 0), p.numberAt("z", 0))
		}
	}
}

func TestFilesThatWereWrittenOnceLeaveTheShadow(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	p.withCamera()
	p.sh(`mkdir few; cd few; for i in 1 2 3; do echo $i >$i; done`)
	p.copyInstant()
	if p.shadowBytes() == 0 {
		t.Fatal("young files have no shadow")
	}
	p.calm()
	p.sh(fmt.Sprintf(`mkdir many; cd many; seq %d | split -l 1 -a 4`, 2*instants.FloodMin))
	p.copyExactly()
	if p.shadowBytes() != 0 {
		t.Errorf("the shadow has %d bytes", p.shadowBytes())
	}
}
