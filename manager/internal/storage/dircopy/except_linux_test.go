package dircopy

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
)

func (p *pair) leaveOut(patterns ...string) {
	except, err := appdata.ParseExcept(patterns)
	p.must(err)
	p.sources, p.request.Targets[0].Except = []Source{{Path: p.source, Except: except}}, except
}

// copyAndList copies, and expects these files on the standby, as "path:content".
func (p *pair) copyAndList(want string, aside ...string) *Fetched {
	p.Helper()
	f := p.copy()
	got := p.sh(`cd "$T"; grep -r --exclude='.regent-*' '' | LC_ALL=C sort`)
	if got = strings.ReplaceAll(got, "\n", " "); got != want {
		p.Errorf("the standby has %q, want %q", got, want)
	}
	p.expectAside(aside...)
	return f
}

func TestLeftOutFilesAreNeitherCopiedNorTouched(t *testing.T) {
	t.Parallel()
	for _, withInstants := range []bool{false, true} {
		p := newPair(t)
		if withInstants {
			p.withCamera()
		}
		p.leaveOut("/cache/", "*.log", "!keep.log")
		p.sh(`mkdir -p cache d/e "$T/cache" "$T/d/e"; echo 1 | tee a.log keep.log cache/a d/f d/e/f; cd "$T"; echo 2 | tee a.log cache/b d/e/b.log`)
		p.request.Targets[0].Unique = true
		p.copyAndList("a.log:2 cache/b:2 d/e/b.log:2 d/e/f:1 d/f:1 keep.log:1")
		p.request.Targets[0].Unique = false

		p.sh(`rm -r d keep.log`)
		p.copyAndList("a.log:2 cache/b:2", "d/e/b.log=2")
		p.sh(`test ! -e "$T/d"`) // the app would find it after a move
		if p.copy().changes[0].Files && !withInstants {
			t.Error("left-out files make work in each copy")
		}

		p.sh(`mkdir "$T/d"; echo 2 >"$T/d/b.log"; echo 3 >d`) // a file needs the place of a directory
		p.copyAndList("a.log:2 cache/b:2 d:3", "d/b.log=2")
		p.sh(`rm -r cache; echo 3 >cache`)
		p.copyAndList("a.log:2 cache:3 d:3", "cache/b=2")
	}
}

func TestTheKeyComesAndGoes(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	app := p.withCamera()
	app.scene.Every, p.request.Wish = time.Hour, &Wish{} // so an instant would be shared
	p.sh(`echo 1 | tee a a.log b.log`)
	p.copy()
	p.leaveOut("*.log")
	p.sh(`rm a.log; echo 2 | tee a b.log "$T/b.log" "$T/c.log"; echo 3 >b.log`)
	p.copyAndList("a.log:1 a:2 b.log:2 c.log:2")
	p.leaveOut()
	p.copyAndList("a:2 b.log:3", "a.log=1", "b.log=2", "c.log=2")
}

func TestAFormerOwnerKeepsWhatItHasLeftOut(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.leaveOut("*.log")
	p.must(p.keeper.NoteLeftOut(Source{Path: p.target, Except: p.request.Targets[0].Except}))
	p.sh(`echo 2 >a; mkdir -p "$T"; cd "$T"; echo 1 | tee a a.log; sleep 0.02; echo final >.regent-stamp-web`)
	p.request.Targets[0].OwnStamp = true
	p.leaveOut() // the next owner lacks the key
	p.restart()
	p.copyAndList("a:2", "a.log=1")
}

func TestACopyOfNothingIsBare(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.leaveOut("*.log")
	p.sh(`printf 'SQLite format 3' >a.log; truncate -s 512 a.log`)
	if !p.copyAndList("").Bare[0] {
		t.Error("an empty copy is not bare")
	}
	if db, err := FindDatabase(t.Context(), p.source, p.request.Targets[0].Except); db != (Database{}) || err != nil {
		t.Errorf("got %v and %v for a left-out database", db, err)
	}
	p.sh(`echo 1 >a`)
	if p.copyAndList("a:1").Bare[0] {
		t.Error("a copy with a file is bare")
	}
}

func TestALeftOutMountOrDeepPathStopsNothing(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.withCamera()
		p.leaveOut("cache/", "x")
		p.sh(`for d in "$S" "$T"; do mkdir -p "$d/d/cache" "$d/` + strings.Repeat("x/", depthMax+1) + `"; mount -t tmpfs none "$d/d/cache"; done
			echo 1 | tee a d/cache/a; echo 2 >"$T/d/cache/b"`)
		defer p.sh(`umount "$T/d/cache"`)
		p.copyAndList("a:1 d/cache/b:2")
		p.request.Wish = nil
		p.sh(`umount d/cache; rm -r d`)
		p.copyAndList("a:1 d/cache/b:2")
	})
}
