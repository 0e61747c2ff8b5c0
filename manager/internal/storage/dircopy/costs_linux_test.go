package dircopy

import (
	"bytes"
	"crypto/rand"
	"fmt"
	mathrand "math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/tests/kit/scope"
)

// scribble changes some blocks of a file of the source.
func (p *pair) scribble(name string, blocks int) {
	p.Helper()
	time.Sleep(tick)
	f, err := os.OpenFile(filepath.Join(p.source, name), os.O_WRONLY, 0)
	p.must(err)
	defer release(f)
	info, err := f.Stat()
	p.must(err)
	data := make([]byte, blockSize)
	for range blocks {
		rand.Read(data)
		_, err := f.WriteAt(data, mathrand.Int64N(info.Size()/blockSize)*blockSize)
		p.must(err)
	}
	time.Sleep(2 * tick)
}

func (p *pair) spares() []string {
	all, err := filepath.Glob(p.base + "/b/.regent-stamp-web.copy-*/spare/*/*")
	p.must(err)
	return all
}

func (p *pair) inodeOf(path string) uint64 {
	p.Helper()
	var s unix.Stat_t
	p.must(unix.Lstat(path, &s))
	return s.Ino
}

// newSparePair has a large file d/big, and its spare. Its test must not run beside one that fills a disk.
func newSparePair(t *testing.T, fill string) *pair {
	p := newPair(t)
	p.sh(`mkdir d; ` + fill)
	p.copyExactly()
	p.scribble("d/big", 3)
	p.copyExactly()
	if len(p.spares()) != 1 {
		t.Fatalf("the spares are %q", p.spares())
	}
	return p
}

const randomBig = `head -c 8M /dev/urandom >d/big`

// expectInPlace copies, and expects the spare to become the file.
func (p *pair) expectInPlace() {
	p.Helper()
	held, err := os.OpenFile(p.spares()[0], unix.O_PATH, 0) // so no other file gets its number
	p.must(err)
	defer release(held)
	spare := p.inodeOf(p.spares()[0])
	p.copyExactly()
	if p.inodeOf(p.target+"/d/big") != spare {
		p.Error("the file was written anew")
	}
}

func TestALargeFileIsChangedInItsSpare(t *testing.T) {
	for _, isInstant := range []bool{false, true} {
		t.Run(fmt.Sprint("instant=", isInstant), func(t *testing.T) {
			p := newSparePair(t, randomBig)
			if isInstant {
				p.withCamera()
			}
			for _, script := range []string{
				`true`,
				`head -c 8K /dev/zero >>d/big`,
				`head -c 500K /dev/urandom >>d/big`,
				`head -c 500K /dev/urandom >>d/big; chmod 400 d/big; chmod 555 d`,
				`chmod 640 d/big; truncate -s 8000001 d/big`,
			} {
				p.sh(script)
				if script == `true` {
					p.scribble("d/big", 5)
				}
				p.expectInPlace()
				if p.received > 700<<10 { // the change of the round before has travelled again
					t.Errorf("%s: %d bytes have travelled", script, p.received)
				}
			}
			p.sh(`touch -r d/big "$B/time"; echo secret 1<>d/big; touch -r "$B/time" d/big`)
			p.copyExactly()
			p.sh(`ln d/big "$B/link"; rm "$B/link"`) // the file is compared, and stays
			p.copyExactly()
			p.scribble("d/big", 1)
			p.expectInPlace()
		})
	}
}

func TestASpareKeepsNoOldAttribute(t *testing.T) {
	p := newSparePair(t, randomBig)
	attributes := map[string][]byte{"user.a": []byte("a"), accessACL: acl(uint32(os.Geteuid()), uint32(os.Getegid()))}
	if os.Geteuid() == 0 {
		attributes[capability] = append([]byte{1, 0, 0, 2, 0, 4}, make([]byte, 14)...)
		p.sh(`chown 33:33 d/big; chmod 4755 d/big`)
	}
	for range 3 { // both files have had them then
		p.scribble("d/big", 1)
		for name, value := range attributes {
			p.setAttribute("d/big", name, value)
		}
		p.expectInPlace()
	}
	p.sh(`touch d/big`) // a write would remove the capability
	for name := range attributes {
		p.must(unix.Removexattr(p.source+"/d/big", name))
	}
	p.expectInPlace()
}

func TestASpareKeepsHoles(t *testing.T) {
	scope.Slow(t)
	p := newSparePair(t, `head -c 4M /dev/urandom >d/big; truncate -s 40M d/big`)
	expectSmall := func(max int64) {
		t.Helper()
		var s unix.Stat_t
		p.must(unix.Stat(p.target+"/d/big", &s))
		if s.Blocks*512 > max {
			t.Errorf("it takes %d bytes", s.Blocks*512)
		}
	}
	p.sh(`truncate -s 80M d/big; echo end >>d/big`)
	p.expectInPlace()
	expectSmall(5 << 20)
	p.sh(`truncate -s 0 d/big; truncate -s 10M d/big`)
	p.copyExactly()
	expectSmall(1 << 20)
}

func TestACutInASpareLeavesTheLastCopy(t *testing.T) {
	p := newSparePair(t, randomBig)
	old := p.describe(p.target)
	p.scribble("d/big", 300)
	p.cutAfter(500 << 10)
	p.expect(p.target, old)
	p.sh(`echo damage 1<>"` + p.spares()[0] + `"`)
	p.restart()
	p.expectInPlace()
}

func TestASpareIsNotTakenForAFileThatHasVanished(t *testing.T) {
	p := newSparePair(t, randomBig)
	p.scribble("d/big", 1)
	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame {
			_ = os.Remove(p.source + "/d/big") // the first time
		}
	}
	p.copy()
	if !disk.Missing(p.target + "/d/big") {
		t.Error("the copy has the spare")
	}
	p.copyExactly()
}

func TestAFileThatSomebodyStillUsesIsNoSpare(t *testing.T) {
	p := newSparePair(t, randomBig)
	want, err := os.ReadFile(p.target + "/d/big")
	p.must(err)
	backup, err := os.Open(p.target + "/d/big")
	p.must(err)
	defer release(backup)
	p.scribble("d/big", 3)
	p.copyExactly()
	p.sh(`ln "$T/d/big" "$B/snapshot"; cp "$B/snapshot" "$B/same"`)
	for range 3 {
		p.scribble("d/big", 3)
		p.copyExactly()
	}
	var got bytes.Buffer
	_, err = got.ReadFrom(backup)
	p.must(err)
	if !bytes.Equal(got.Bytes(), want) {
		t.Error("the open file has changed")
	}
	p.sh(`cmp "$B/snapshot" "$B/same"`)
}

func TestSparesGo(t *testing.T) {
	scope.Slow(t)
	for name, cause := range map[string]func(*pair){
		"removed":   func(p *pair) { p.sh(`rm d/big`) },
		"small":     func(p *pair) { p.sh(`echo >d/big`) },
		"rewritten": func(p *pair) { p.sh(randomBig) },
		"quiet":     func(p *pair) { p.keeper.spareLife = tick },
		"no room":   func(*pair) { lastFull.Store(new(time.Now())) },
		"start":     func(p *pair) { p.must(p.keeper.Settle(p.Context())); p.expectNoWork() },
		"no copies": func(p *pair) { p.must(p.keeper.DropSpares(p.Context())); p.expectNoWork() },
	} {
		t.Run(name, func(t *testing.T) {
			p := newSparePair(t, randomBig)
			p.copyExactly()
			if len(p.spares()) != 1 {
				t.Fatal("a round without a change has removed the spare")
			}
			cause(p)
			p.copyExactly()
			p.expectNoWork()
		})
	}
}

func TestSparesYieldToALastCopy(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mount -t tmpfs -o size=30M tmpfs "$T"; mkdir d; ` + randomBig)
		p.copy()
		p.scribble("d/big", 1)
		p.copy()
		p.sh(`ls "$T"/.regent-*/spare/*/*; head -c 13M /dev/urandom >new`)
		p.request.Last = true
		p.copyExactly()
	})
}

func TestAWriteThatTheDiskHasLostIsRepeated(t *testing.T) {
	scope.Slow(t)
	withOwnMounts(t, func(p *pair) {
		if _, err := exec.LookPath("mkfs.ext4"); err != nil || disk.Missing("/dev/loop-control") {
			t.Skip("needs mkfs.ext4 and loop devices")
		}
		p.sh(`mkdir d; cd "$B"; truncate -s 90M image; mkfs.ext4 -q -b 4096 -N 128 -O ^has_journal -e continue -E lazy_itable_init=0 image
			mount -o loop image b; mkdir "$T"`)
		resize := func(size string) {
			p.sh(`sync -f "$B/b" || true; truncate -s ` + size + ` "$B/image"; losetup -c $(findmnt -no SOURCE "$B/b")`)
		}
		p.copy()
		p.sh(`head -c 4M /dev/urandom >d/big`)
		resize("1M") // each write beyond that fails
		if _, err := p.fetch(); err == nil {
			t.Fatal("the copy has not failed")
		}
		resize("90M")
		for try := 1; ; try++ { // the kernel may report the error once more
			p.must(p.keeper.Tidy(t.Context()))
			p.sh(`echo more >>d/big`)
			f, err := p.fetch()
			if err == nil || try == 3 {
				p.must(err)
				p.must(p.commit(f, "stamp"))
				break
			}
		}
		p.sh(`cd "$B"; umount b; mount -o loop image b; cmp "$S/d/big" "$T/d/big"`)
	})
}

// fillQuietly makes files with long names.
func (p *pair) fillQuietly(count int) {
	for i := range count {
		p.must(os.MkdirAll(fmt.Sprint(p.source, "/", i%20), 0o755))
		p.must(os.WriteFile(fmt.Sprint(p.source, "/", i%20, "/", rand.Text(), rand.Text()), nil, 0o644))
	}
	p.sh(`echo one | tee 3/log 7/same 9/same`)
}

func TestQuietFilesCostNeitherTrafficNorWrites(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.fillQuietly(4000)
	p.copyExactly()
	whole := p.talked
	p.copyExactly() // the files were young
	lists := p.keeper.listsOf(p.target)
	for script, limit := range map[string]int64{`true`: 2000, `echo two >>3/log`: whole / 3} {
		base := p.inodeOf(string(lists.record.base()))
		p.sh(script)
		p.copyExactly()
		if p.talked > limit {
			t.Errorf("%s: %d bytes have travelled, and %d for the first copy", script, p.talked, whole)
		}
		info, err := os.Stat(string(lists.record))
		p.must(err)
		isKept := p.inodeOf(string(lists.record)) == base
		if p.inodeOf(string(lists.record.base())) != base || !isKept && info.Size() > 2000 {
			t.Errorf("%s: the list was written anew", script)
		}
	}

	p.sh(`secretly() { touch -r "$1" "$B/time"; echo two >"$1"; touch -r "$B/time" "$1"; }
		secretly 7/same; secretly "$T/9/same"; rm -r 2; mv 4 moved`)
	p.copy()
	p.expect(p.target, p.describe(p.source))
	p.expectAside("9/same=two")

	p.sh(`chmod 600 1*/*; rm 7/same`) // this needs a new base
	p.copyExactly()
	p.restart()
	p.sh(`rm -r 5`)
	p.copyExactly()

	p.must(os.Truncate(string(lists.record.base()), 5000))
	p.sh(`echo new >new`)
	p.copyExactly()
}

func TestAShortenedListIsRestored(t *testing.T) {
	listOf := func(entries []entry) producer {
		return func(add func(entry) error) error {
			for _, e := range entries {
				if err := add(e); err != nil {
					return err
				}
			}
			return nil
		}
	}
	for _, count := range []int{1, 3000, 400_000} { // the last needs longer pieces
		random := mathrand.New(mathrand.NewPCG(1, uint64(count)))
		old := []entry{{path: top, theirs: version{mode: unix.S_IFDIR}}}
		now := slices.Clone(old)
		for i := range count {
			e := entry{path: fmt.Sprintf("%07d", i), theirs: version{mode: unix.S_IFREG, inode: int64(i)}}
			change := random.IntN(count/4 + 3)
			if change != 0 {
				old = append(old, e)
			}
			if change == 1 {
				e.theirs.ctime++
			}
			if change != 2 {
				now = append(now, e)
			}
		}
		r := recollect(listOf(old), func() error { return nil })
		var wire bytes.Buffer
		if err := encode(&wire, r.shorten(listOf(now))); err != nil {
			t.Fatal(err)
		}
		if wire.Len() > 200_000 || len(r.Digests)*4/3 > frameMax-200 {
			t.Errorf("%d names take %d bytes, and %d for the digests", count, wire.Len(), len(r.Digests))
		}
		var got []entry
		err := r.restore(decode(&wire))(func(e entry) error {
			got = append(got, e)
			return nil
		})
		if err != nil || !slices.Equal(got, now) {
			t.Errorf("%d names: got %d of %d, and %v", count, len(got), len(now), err)
		}
		wrong := []entry{old[0], reference(len(r.firstPaths), "x")}
		if err := r.restore(listOf(wrong))(func(entry) error { return nil }); err != errBadList {
			t.Errorf("a wrong reference gives %v", err)
		}
	}
}
