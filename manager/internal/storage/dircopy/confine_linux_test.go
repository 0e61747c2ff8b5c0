package dircopy

import (
	"bytes"
	"context"
	"errors"
	"net"
	"os"
	"slices"
	"sync"
	"testing"

	"golang.org/x/sys/unix"
)

// ask runs a client with other arguments against Serve, in the target.
func (p *pair) ask(args ...string) error {
	ctx, cancel := context.WithCancel(p.Context())
	defer cancel()
	near, far := net.Pipe()
	defer release(near)
	go func() { _ = Serve(ctx, far, p.sources, p.blindCamera) }()
	into, err := resolve(p.target, true)
	p.must(err)
	defer into.close()
	cmd := clientCommand(into)
	cmd.Args = append(cmd.Args[:len(cmd.Args)-2], args...)
	f := fetch{site: &site{work: into}, talk: &talk{ctx: ctx, conn: near}, meter: &meter{targets: 1}, question: question{Sources: 1}}
	return f.runClient(cmd, route{})
}

func TestAPeerOnlyReadsAndOnlyTheData(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`echo secret | tee ../outside .regent-stamp-x; echo 1 >f; ln -s .. up; ln -s ../outside link; mkdir -p "$T"; echo >"$T/new"`)
	old := p.describe(p.base + "/a")
	p.must(p.ask("owner::data/f", "."))
	var all sync.WaitGroup
	for _, args := range [][]string{
		{"new", "owner::data/"},
		{"--remove-source-files", "owner::data/f", "."},
		{"-M--log-file=log", "owner::data/f", "."},
		{"--copy-links", "owner::data/link", "."},
	} {
		all.Go(func() {
			if p.ask(args...) == nil {
				t.Errorf("%q is allowed", args)
			}
		})
	}
	for _, path := range []string{"../outside", ".regent-stamp-x", "up/outside"} {
		all.Go(func() { _ = p.ask("owner::data/"+path, ".") }) // they count as vanished, which is no error
	}
	all.Wait()
	p.expect(p.base+"/a", old)
	p.sh(`test "$(ls -A "$T" | xargs)" = "f new"; ! grep -r secret "$T"`)
}

func TestLinksInTheDataLeadNowhere(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir "$B/outside"; echo secret >"$B/outside/f"; ln -s "$B/outside" d`)
	outside := p.describe(p.base + "/outside")
	p.copy()
	p.sh(`rm d; mkdir d; echo public >d/f; touch -r "$B/outside/f" d/f
		ln -s "$B/outside" "$B/b/.regent-stamp-web.copy-` + digest(p.target) + `"
		ln -sf "$B/outside/f" "$T/.regent-stamp-web"; ln -s "$B/outside/f" "$T/.regent-stamp-web.next"`)
	p.copyExactly()

	p.sh(`echo 2 >d/f`)
	f, err := p.fetch()
	p.must(err)
	p.sh(`rm -r "$T/d"; ln -s "$B/outside" "$T/d"`)
	if p.commit(f, "stamp") == nil {
		t.Error("a copy that has lost a directory counts as whole")
	}
	p.copyExactly("d=")
	p.expect(p.base+"/outside", outside)
}

func TestLinksOnTheWayToTheData(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`echo >f; mv "$S" "$B/a/real"; ln -s real "$S"; mkdir "$B/b"; ln -s "$B/disk/new" "$T"`)
	p.copyExactly()
	p.sh(`test -L "$T"`)
	p.sources[0].Seen, _ = os.Stat(p.base)
	p.expectFailure("taken its place")
	p.sources[0].Seen, _ = os.Stat(p.source)
	p.copy()
	if os.Geteuid() == 0 {
		p.sh(`chown -h 1 "$S"`)
		p.expectFailure("belongs to user 1")
		p.sh(`chown -h 2 "$T"`)
		p.expectFailure("belongs to user 2")
	}
}

func TestDirectoriesThatAreSwappedWhileRsyncStarts(t *testing.T) {
	p := newPair(t)
	p.copy()
	p.sh(`mkdir -p "$B/outside/stage"; echo secret >"$B/outside/f"; echo public >f`)
	outside := p.describe(p.base + "/outside")
	p.wrapRsync("--server", `for d in $B/a/my* $B/b/.regent*; do mv "$d" "$d.moved"; ln -s $B/outside "$d"; chown -fh 1 "$d"; done`)
	_, err := p.fetch()
	t.Log(err)
	p.sh(`test -L "$S"; ! grep -r secret "$B/b"`)
	p.expect(p.base+"/outside", outside)
}

func TestABadListIsRefused(t *testing.T) {
	check := func(cut int, paths ...string) error {
		var list bytes.Buffer
		_ = encode(&list, func(add func(entry) error) error {
			for _, path := range paths {
				_ = add(entry{path: path, theirs: version{mode: unix.S_IFDIR}})
			}
			return nil
		})
		list.Truncate(list.Len() - cut)
		return checked(decode(&list))(func(entry) error { return nil })
	}
	if err := check(0, top, "-", "a", "a/b", "a.b"); err != nil {
		t.Error(err)
	}
	if check(0) == nil || check(1, top, "a") == nil {
		t.Error("an incomplete list passes")
	}
	for _, paths := range [][]string{{".."}, {"/etc"}, {"a", "a/.."}, {"a/b"}, {"./a"}, {"b", "a"}, {"a", "a"}, {stampName}, {"a\x00b"}} {
		if err := check(0, slices.Insert(paths, 0, top)...); !errors.Is(err, errBadList) {
			t.Errorf("%q: %v", paths, err)
		}
	}
}
