package dircopy

import (
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// readsOf returns the bytes that both ends and their children read. Its test must not be parallel.
func (p *pair) readsOf(work func()) int64 {
	count := func() (bytes int64) {
		wait.For(p, "the end of all children", func() bool { return len(procinfo.Descendants(os.Getpid(), math.MaxInt)) == 1 })
		text, err := os.ReadFile("/proc/self/io")
		if err != nil {
			p.Skip(err)
		}
		_, err = fmt.Sscanf(string(text), "rchar: %d", &bytes)
		p.must(err)
		return bytes
	}
	before := count()
	work()
	return count() - before
}

// secondStandby shares the holder.
func (p *pair) secondStandby() *pair {
	c := *p
	c.keeper = NewKeeper("web", p.base+"/state-c")
	c.target = p.base + "/c/data"
	c.request.Targets = []Target{{Path: c.target}}
	return &c
}

func TestARoundReadsABusyFileOnce(t *testing.T) {
	scope.Slow(t)
	const size = 2 * largeFile
	b := newPair(t)
	app := b.withCamera()
	app.scene.Every = time.Hour
	app.scene.PauseMax = time.Hour
	b.random("db", size)
	db := b.open("db")
	steps := 0
	write := func() {
		steps++
		_, _ = db.WriteAt(number(steps), int64(steps%16)*size/16)
	}
	app.whileRunning(write)
	c := b.secondStandby()
	var last Wish
	round := func() {
		write()
		b.request.Wish = &Wish{Within: 1}
		c.request.Wish = &last
		at := b.copyInstant().Verdict.At
		if c.copy().Verdict.At != at {
			t.Fatal("the standbys don't share the instant")
		}
		last.After = at
	}
	for range 3 { // the shadow and the spares are made
		round()
	}
	pauses := app.pauses.Load()
	if got := b.readsOf(round); got > size*5/4 || app.pauses.Load() != pauses+1 {
		t.Errorf("a round with %d pauses has read the file %.1f times", app.pauses.Load()-pauses, float64(got)/size)
	}
	if c.talked > 20*block {
		t.Errorf("%d bytes have travelled", c.talked)
	}
	b.onEachStep(nil)
	b.copyExactly()
}

func TestTheLastCopyReadsEachChangedFileOnce(t *testing.T) {
	scope.Slow(t)
	const size = 2 * largeFile
	withDisks(t, "ext4", "ext4", func(b *pair) {
		b.random("db", size)
		b.random("quiet", size)
		c := b.secondStandby()
		for range 2 {
			b.scribble("db", 5)
			b.copy()
			c.copy()
		}
		b.scribble("db", 5)
		b.request.Last = true
		c.request.Last = true
		if got := b.readsOf(func() { b.copy(); c.copy() }); got > size*5/4 {
			t.Errorf("the last copies have read %.1f times the changed file", float64(got)/size)
		}
		b.expect(b.target, b.describe(b.source))
		b.expect(c.target, b.describe(b.source))
	})
}

func TestHolesAreNeverRead(t *testing.T) {
	for _, kind := range []string{"plain", "instant", "last"} {
		t.Run(kind, func(t *testing.T) {
			p := newPair(t)
			if kind == "instant" {
				p.withCamera()
			}
			p.request.Last = kind == "last"
			for _, script := range []string{
				`head -c 2M /dev/urandom >disk; truncate -s 1T disk`,
				`echo middle | dd of=disk bs=1G seek=500 conv=notrunc status=none`,
				`fallocate -p -o 0 -l 1M disk; echo end >>disk`,
				`echo own 1<>"$T/disk"; chmod 600 disk`,
			} {
				p.sh(script)
				if got := p.readsOf(func() { p.copy() }); got > 40<<20 {
					t.Errorf("%s: %d bytes were read", script, got)
				}
				p.sh(`for at in 0 $((500 << 30)) $(((1 << 40) - 100)); do cmp -i $at -n 3M disk "$T/disk"; done
					[ "$(stat -c '%s %a' disk)" = "$(stat -c '%s %a' "$T/disk")" ]; [ $(du -m "$T/disk" | cut -f1) -le 3 ]`)
			}
			if len(p.asidePaths()) != 1 {
				t.Error("the standby's own change was not set aside")
			}
		})
	}
}

type countedSeeks struct {
	content
	count *int
}

func (c countedSeeks) extent(at int64) (from, to int64) {
	*c.count++
	return c.content.extent(at)
}

func TestAFileWithoutHolesGetsOneSeek(t *testing.T) {
	p := newPair(t)
	p.sh(`head -c 3M /dev/urandom >f; head -c 3M /dev/zero >>f; echo end >>f`)
	seeks := 0
	talk := &talk{ctx: t.Context()}
	defer talk.reader.close()
	found, err := talk.readSums(ownKey, countedSeeks{ownContent{p.open("f")}, &seeks}, 6<<20+4, talk.advance)
	if err != nil || seeks != 1 || found.bytes() != 3<<20+block {
		t.Errorf("%d seeks have found %d bytes, and %v", seeks, found.bytes(), err)
	}
}

func TestTheReaderHasTheLowestPriority(t *testing.T) {
	p := newPair(t)
	p.random("f", 2*ownShare)
	talk := &talk{ctx: t.Context()}
	defer talk.reader.close()
	inChild, err := talk.readSums(ownKey, ownContent{p.open("f")}, 2*ownShare, talk.advance)
	p.must(err)
	children := procinfo.Descendants(os.Getpid(), math.MaxInt)
	levels := p.sh(fmt.Sprintf(`for pid in %s; do ! grep -qs %s /proc/$pid/cmdline || cut -d' ' -f19 /proc/$pid/task/*/stat; done | uniq`,
		strings.Trim(fmt.Sprint(children), "[]"), readerName))
	if levels != "19" {
		t.Errorf("the threads of the reader have the nice values %q", levels)
	}
	own := reading{key: ownKey, sums: newSums(), reader: &reader{}, urgent: true, advance: talk.advance}
	p.must(own.compare(ownContent{p.open("f")}, 0, 2*ownShare))
	if own.sums.digest() != inChild.digest() {
		t.Error("the reader has found other sums")
	}
	if _, err := talk.readSums(ownKey, ownContent{p.open("f")}, 3*ownShare, talk.advance); err != io.EOF {
		t.Errorf("a short file gives %v", err)
	}
}

func TestAStandbyWhoseFileHasChangedGetsItExactly(t *testing.T) {
	const secretly = `secretly() { touch -r "$1" "$B/time"; echo damage | dd of="$1" bs=1M seek=3 conv=notrunc status=none; touch -r "$B/time" "$1"; }; `
	for name, damage := range map[string]func(*pair){
		"the file":  func(p *pair) { p.sh(secretly + `secretly "$T/d/big"`) },
		"the spare": func(p *pair) { p.sh(secretly + `secretly "` + p.spares()[0] + `"`) },
		"the file, during a copy": func(p *pair) {
			p.onFrame = func(kind frameKind) {
				if kind == byeFrame {
					p.sh(secretly + `secretly "$T/d/big"`)
					p.onFrame = nil
				}
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newSparePair(t, randomBig)
			damage(p)
			for range 3 {
				p.scribble("d/big", 2)
				p.copy()
				p.expect(p.target, p.describe(p.source))
			}
		})
	}
}

func TestAPatchNoticesSumsThatAreWrong(t *testing.T) {
	p := newSparePair(t, randomBig)
	p.sh(`rm "` + p.spares()[0] + `"; echo damage 1<>"$T/d/big"`)
	root, err := resolve(p.target+"/d", false)
	p.must(err)
	defer root.close()
	p.keeper.ledgers[p.target]["d/big"].target.version, err = root.stat("big") // as if the disk had done it
	p.must(err)
	p.sh(`echo new >>d/big`)
	p.copy()
	p.expect(p.target, p.describe(p.source))
}

func TestADamagedShadowIsNotCopied(t *testing.T) {
	p := newSparePair(t, randomBig)
	p.withCamera()
	p.sh(`echo new 1<>d/big`)
	p.request.Heard = func(Verdict) error {
		p.sh(`for f in "$B"/a/node/.regent-*/files/*; do echo damage 1<>"$f"; done`)
		return nil
	}
	p.expectFailure("its shadow is damaged")
	p.request.Heard = func(Verdict) error { return nil }
	p.copyExactly()
}

func TestContentThatHasMovedDoesNotTravelAgain(t *testing.T) {
	p := newSparePair(t, randomBig)
	p.sh(`(echo a new line; cat d/big) >"$B/next"; cat "$B/next" >d/big`)
	p.copyExactly()
	if p.received > 100<<10 {
		t.Errorf("%d bytes have travelled", p.received)
	}
}

func TestAFileThatChangesAfterItsPatch(t *testing.T) {
	for _, script := range []string{`echo more >>d/big`, `truncate -s 5M d/big`, `echo other 1<>d/big`, `rm d/big; mkdir d/big`} {
		p := newSparePair(t, randomBig)
		p.scribble("d/big", 2)
		change := sync.OnceFunc(func() { p.sh(script) })
		p.onFrame = func(kind frameKind) {
			if kind == rsyncFrame {
				change()
			}
		}
		p.copy()
		p.copyExactly()
	}
}

func TestAGoAppKeepsItsLocksInAPatch(t *testing.T) {
	p := newSparePair(t, randomBig)
	p.sources[0].InProcess = true
	p.scribble("d/big", 3)
	db := p.open("d/big")
	p.must(unix.FcntlFlock(db.Fd(), unix.F_SETLK, &unix.Flock_t{Type: unix.F_WRLCK}))
	p.copy()
	probe := unix.Flock_t{Type: unix.F_WRLCK} // a lock of this kind conflicts even with those of the same process
	p.must(unix.FcntlFlock(p.open("d/big").Fd(), unix.F_OFD_GETLK, &probe))
	if probe.Type == unix.F_UNLCK || p.received > 10*block {
		t.Errorf("the lock is gone, or %d bytes have travelled", p.received)
	}
	p.expect(p.target, p.describe(p.source))
}

func TestAPatchReadsOnlyTheData(t *testing.T) {
	for path, want := range map[string]bool{"d/f": true, "../f": false, "/f": false, "./" + stampName: false, stampName: false, "d//f": false, "": false} {
		if isDataPath(path) != want {
			t.Errorf("%q: got %v", path, !want)
		}
	}
}

// slowApp takes too long to stand still, as one does that waits for its disk.
type slowApp struct{ *fakeApp }

func (a slowApp) Pause(limit time.Duration) (func() bool, error) {
	resume, err := a.fakeApp.Pause(limit)
	time.Sleep(limit + tick)
	return resume, err
}

func TestNoSecondPauseFollowsOneInVain(t *testing.T) {
	p := newPair(t)
	app := p.withCamera()
	app.scene.App = slowApp{app}
	app.scene.Every = time.Minute
	app.scene.PauseMax = 2 * time.Second
	db := p.open("db")
	app.whileRunning(func() { _, _ = db.WriteAt(number(rand.Int()), 0) })
	p.request.Heard = func(v Verdict) error { return Blurred{v.Why} }
	for range 2 {
		if _, err := p.fetch(); !errors.As(err, new(Blurred)) || !strings.Contains(err.Error(), "the pause has ended too soon") {
			t.Fatal(err)
		}
	}
	if app.pauses.Load() != 1 {
		t.Errorf("%d pauses", app.pauses.Load())
	}
	p.camera.born = p.camera.born.Add(-50 * time.Second) // the next interval has its own allowance
	p.camera.Reset()
	if _, err := p.fetch(); err == nil || app.pauses.Load() != 2 {
		t.Errorf("after a reset, %d pauses have given %v", app.pauses.Load(), err)
	}
}

func TestPausesBeginAgainWhenAnOutsidersFileIsRemoved(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	app := p.withCamera()
	app.scene.Every = time.Hour
	other := p.open("other")
	p.onEachStep(func() { _, _ = other.WriteAt(number(rand.Int()), 0) })
	p.expectBlur("a program outside the app")
	p.sh(`rm other`)
	db := p.open("db")
	app.whileRunning(func() { _, _ = db.WriteAt(number(rand.Int()), 0) })
	p.copyInstant()
}

func TestOnlyBusyDatabasesCountForAnEstimate(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	estimate := func() (int64, time.Duration) {
		return EstimatePause(t.Context(), Scope{Paths: []string{p.source}}, time.Millisecond)
	}
	p.random("table", largeFile+block)
	p.sh(`cp table old; touch -d yesterday old; truncate -s 9G holes`)
	if bytes, _ := estimate(); bytes != 0 {
		t.Errorf("data without a database has %d busy bytes", bytes)
	}
	p.sh(`echo 15 >PG_VERSION`)
	if bytes, needs := estimate(); bytes != largeFile+block || needs <= 0 {
		t.Errorf("%d bytes need %v", bytes, needs)
	}
}

func TestAFileThatIsReplacedAfterItsPatchStaysOneVersion(t *testing.T) {
	p := newSparePair(t, randomBig)
	p.sh(`echo first >>d/big; chmod 444 d/big; cp d/big "$B/first"; (echo head; cat d/big; echo second) >"$B/second"; chmod 444 "$B/second"`)
	replace := sync.OnceFunc(func() { p.sh(`mv -f "$B/second" d/big`) })
	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame {
			replace()
		}
	}
	p.copy()
	p.sh(`cmp "$B/first" "$T/d/big"; [ $(stat -c %a "$T/d/big") = 444 ]`)
	p.copyExactly()
}

func TestOneSlowMomentDoesNotRefuseAFileForEver(t *testing.T) {
	scope.Slow(t)
	p := newPair(t)
	app := p.withCamera()
	p.random("db", largeFile+block)
	db := p.open("db")
	app.run(func(n int) { _, _ = db.WriteAt(number(n), 0) })
	p.camera.speed = 1e3
	p.copyInstant()
}
