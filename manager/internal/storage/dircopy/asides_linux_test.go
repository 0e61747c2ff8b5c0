package dircopy

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
)

// hidden calls Hide, and returns the only directory.
func (p *pair) hidden() appdata.Aside {
	p.Helper()
	asides := p.asides()
	_, err := asides.Hide()
	p.must(err)
	list := asides.List(p.Context(), true)
	if len(list) != 1 {
		p.Fatalf("got %+v, want one directory", list)
	}
	p.expectPrivate(list[0].Path)
	return list[0]
}

func (p *pair) expectPrivate(aside string) {
	p.Helper()
	if got := p.sh(`stat -c '%a %u' '` + filepath.Dir(aside) + `'`); got != "700 "+p.sh("id -u") {
		p.Errorf("the wrapper of %s has the mode and the owner %s", aside, got)
	}
}

func (p *pair) setOneFileAside() {
	p.sh(`echo 1 >f; mkdir -p "$T"; echo secret >"$T/invoice"; chmod 755 "$T" .`)
	p.request.Targets[0].Unique = true
	p.copy()
	p.request.Targets[0].Unique = false
}

func TestFilesAreFreshOnlyIfTheyHaveNotChangedSince(t *testing.T) {
	t.Parallel()
	for since, want := range map[time.Duration]bool{time.Hour: true, -time.Hour: false} {
		p := newPair(t)
		p.request.Targets[0].FreshUntil = time.Now().Add(since)
		p.setOneFileAside()
		if got := p.hidden(); got.IsFresh != want {
			t.Errorf("with a limit in %v, got %+v", since, got)
		}
	}
}

func TestSetAsideFilesArePrivateAndLeaveTheData(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	began := time.Now().Truncate(time.Millisecond)
	p.setOneFileAside()
	p.expectPrivate(p.asidePaths()[0])
	got := p.hidden()
	if got.App != "web" || got.From != p.target || got.Files != 1 || got.Bytes == 0 || got.Time.Before(began) || !strings.HasPrefix(got.Path, p.base+"/vault/") {
		t.Errorf("got %+v", got)
	}
	if beside := p.sh(`ls -A "$B/b"`); beside != filepath.Base(p.target) {
		t.Errorf("beside the data is: %s", beside)
	}

	p.sh(`rm -r "$B/state"`) // as after a recovery
	if again := p.hidden(); again.ID != got.ID || again.From != got.From {
		t.Errorf("without the node's directory, got %+v", again)
	}
	p.sh(`ln -s "$S" '` + got.Path + `/link'`)
	for _, name := range []string{"", "..", got.Path, p.target} {
		if err := p.asides().Remove(t.Context(), name); !errors.Is(err, ErrNoAside) {
			t.Errorf("the removal of %q gives %v", name, err)
		}
	}
	p.must(p.asides().Remove(t.Context(), got.ID))
	p.sh(`test ! -e "$B/vault"; test -e f; test -e "$T/f"`)
}

func TestTheWrapperInAMountPointStaysPrivate(t *testing.T) {
	withOwnMounts(t, func(p *pair) {
		p.sh(`mkdir -p "$T"; mount -t tmpfs -o size=20m none "$T"`)
		defer p.sh(`umount "$T"`)
		p.setOneFileAside()
		p.sh(`chmod -R a+rX "$T"; chown -R 33 "$T" || true`) // as the start of a container may do
		got := p.hidden()
		if got.From != p.target || got.RoomIsShort {
			p.Errorf("got %+v", got)
		}
		p.sh(`head -c 17M /dev/zero >"$T/filler"`)
		if !p.hidden().RoomIsShort {
			p.Error("3 of 20 MB are free, and the room is not short")
		}
		p.must(p.asides().Remove(p.Context(), got.ID))
		if left := p.sh(`find "$T" -name '*aside*'`); left != "" {
			p.Errorf("left behind: %s", left)
		}
	})
}

func TestWhatAnOlderVersionHasSetAsideIsHidden(t *testing.T) {
	t.Parallel()
	const date = ".set-aside-2027-01-02T204024.758Z"
	for _, name := range []string{date, "/" + stampName + date} {
		p := newPair(t)
		old := p.target + name
		p.sh(`mkdir -p "$T" "$B/state/web" '` + old + `'; echo secret >'` + old + `/invoice'`)
		p.must(save(p.keeper.file(asideFile), []string{old, p.source}))
		got := p.hidden()
		if text, _ := os.ReadFile(got.Path + "/invoice"); string(text) != "secret\n" || got.From != p.target || got.Time.Minute() != 40 {
			t.Errorf("got %+v with %q", got, text)
		}
		p.sh(`test ! -e '` + old + `'`)
	}
}

func TestADirectoryStaysInPlaceWhileACommitFillsIt(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p "$T"; echo 1 | tee "$T/a" "$T/b" "$T/c"`)
	p.request.Targets[0].Unique = true
	wasFilling := false
	p.keeper.interrupt = func() error {
		isFilling, err := p.asides().Hide()
		wasFilling = wasFilling || isFilling
		return err
	}
	p.copyExactly("a=1", "b=1", "c=1")
	if !wasFilling {
		t.Error("Hide has not asked for another call")
	}
}

func TestAnAppOfTheNodesUserCannotListWhatStaysNearTheData(t *testing.T) {
	if os.Geteuid() == 0 {
		t.Skip("no mode stops root")
	}
	t.Parallel()
	p := newPair(t)
	p.setOneFileAside()
	asides := NewAsides(p.base+"/state", p.base+"/missing/vault")
	for range 2 {
		_, err := asides.Hide()
		p.must(err)
	}
	got := asides.List(t.Context(), true)[0]
	if names, err := os.ReadDir(filepath.Dir(got.Path)); err == nil || got.Files != 1 {
		t.Errorf("got %+v, and the wrapper shows %v", got, names)
	}
	p.must(asides.Remove(t.Context(), got.ID))
	if beside := p.sh(`ls -A "$B/b"`); beside != filepath.Base(p.target) {
		t.Errorf("beside the data is: %s", beside)
	}
}
