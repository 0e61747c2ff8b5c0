package storage

import (
	"bytes"
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/time/rate"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/bubble"
)

var finalStamp = appdata.Entry{Stamp: appdata.Stamp{ID: "id", Node: "a@h", Since: 1, Start: 1, Age: policy.Duration(time.Second), Time: 1, Final: 1}}

// endedOnA is a store in which the app has ended on a@h.
type endedOnA struct{ Store }

func (endedOnA) WatchedStamps(app policy.App) (appdata.Stored, error) {
	return appdata.Stored{Record: appdata.Record{App: app, Dirs: map[string]appdata.Entry{"/data": finalStamp}}, Rev: 1}, nil
}

// holder is the node a@h, with the data of web. Only b@h stands by.
type holder struct {
	*Copier
	dir string
}

func newHolder(t *testing.T) holder {
	if err := dircopy.Check(); err != nil {
		t.Skip(err)
	}
	dir := t.TempDir()
	text, err := TextForCopy(finalStamp)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(dir, FileName("web")), text, 0o644))
	must(t, os.WriteFile(filepath.Join(dir, "page"), nil, 0o644))
	c := NewCopies(CopiesSettings{
		Self: "a@h", Dir: t.TempDir(), Log: slog.New(slog.DiscardHandler),
		Stamps: NewStamper(StamperSettings{Self: "a@h", Open: func() (Store, error) { return endedOnA{}, nil }}),
	})
	t.Cleanup(c.Close)
	c.Steer("web", appdata.Steering{Nodes: []node.Name{"a@h", "b@h"}})
	locate := func(context.Context) (string, error) { return dir, nil }
	c.Of("web").configure(Data{
		Group: []policy.App{"web"},
		Dirs:  []Dir{{Name: "/data", Locate: locate, MaxLag: time.Hour, Kept: true}},
		Every: time.Minute, Check: func(string) error { return nil },
		KeepsNumbers: func(context.Context) (bool, error) { return false, nil },
	})
	return holder{c.Of("web"), dir}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (h holder) ask(t *testing.T, peer node.Name, app policy.App) (net.Conn, offer, error) {
	ours, theirs := net.Pipe()
	t.Cleanup(func() { _ = ours.Close() })
	go func() {
		h.node.serve(t.Context(), peer, theirs)
		_ = theirs.Close()
	}()
	must(t, send(ours, request{App: app}))
	o, err := receiveOffer(ours, "a@h")
	return ours, o, err
}

func TestTheHolderRefuses(t *testing.T) {
	for _, tt := range []struct {
		name   string
		peer   node.Name
		app    policy.App
		change func(holder)
		want   string
	}{
		{"a node outside the list", "c@h", "web", nil, "c@h is not in the list"},
		{"an unknown app", "b@h", "../etc", nil, "b@h is not in the list"},
		{"without the key", "b@h", "web", func(h holder) { h.configure(Data{}) }, "lacks the key copy_every"},
		{"a forbidden directory", "b@h", "web", func(h holder) { h.data.Check = func(string) error { return errors.New("it is /etc") } }, "it is /etc"},
		{"an unknown rule for owners", "b@h", "web", func(h holder) {
			h.data.KeepsNumbers = func(context.Context) (bool, error) { return false, errors.New("systemd hangs") }
		}, "systemd hangs"},
		{"a disk that is gone", "b@h", "web", func(h holder) { _ = os.RemoveAll(h.dir) }, "not as the app has left it"},
		{"files that are gone", "b@h", "web", func(h holder) { _ = os.Remove(filepath.Join(h.dir, "page")) }, "stop the app, and run: regent accept web --on a@h"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			h := newHolder(t)
			if tt.change != nil {
				tt.change(h)
			}
			if _, o, err := h.ask(t, tt.peer, tt.app); err == nil || !strings.Contains(err.Error(), tt.want) || len(o.Stamps) > 0 {
				t.Errorf("got %+v and %v, want %q", o, err, tt.want)
			}
		})
	}
}

func TestAStandbyGetsOnlyOfferedDirectories(t *testing.T) {
	for _, i := range []int{-1, 1} {
		conn, _, err := newHolder(t).ask(t, "b@h", "web")
		must(t, err)
		must(t, send(conn, choice{Dirs: []int{i}, Except: true}))
		if got, _ := io.ReadAll(conn); len(got) > 0 {
			t.Errorf("directory %d: got %q", i, got)
		}
	}
}

func TestAStandbyBefore060GetsNoFiles(t *testing.T) {
	conn, _, err := newHolder(t).ask(t, "b@h", "web")
	must(t, err)
	must(t, send(conn, choice{Dirs: []int{0}}))
	if got, _ := io.ReadAll(conn); len(got) > 0 {
		t.Errorf("got %q", got)
	}
}

func TestNoCopyIsFinalWhileAnotherMemberRuns(t *testing.T) {
	h := newHolder(t)
	wantFinal := func(want policy.Epoch) {
		t.Helper()
		_, o, err := h.ask(t, "b@h", "web")
		must(t, err)
		if got := o.Stamps[0].Final; got != want {
			t.Errorf("the offer has final %d, want %d", got, want)
		}
	}
	release, err := h.Hold(t.Context(), "php", nil)
	must(t, err)
	wantFinal(0)
	release()
	wantFinal(1)
}

func TestAStampCoversOnlyTheMembersThatHaveRunWithIt(t *testing.T) {
	h := newHolder(t)
	file := filepath.Join(h.dir, FileName("web"))
	coversAfter := func(run func()) bool {
		release, err := h.Hold(t.Context(), "php", nil)
		must(t, err)
		run()
		old := time.Unix(1e9, 0)
		must(t, os.Chtimes(file, old, old))
		release()
		info, err := os.Stat(file)
		must(t, err)
		return info.ModTime().After(old)
	}
	if coversAfter(func() {}) {
		t.Error("a failed start of php has covered the files that a user added while web was stopped")
	}
	webEnds := func() {
		text, err := TextForCopy(appdata.Entry{Stamp: finalStamp.Later(policy.TimeOf(time.Now()))})
		must(t, err)
		must(t, os.WriteFile(file, text, 0o644))
	}
	if !coversAfter(webEnds) {
		t.Error("the stamp does not cover what php has written after the end of web")
	}
}

func TestTheStandbysShareTheBandwidth(t *testing.T) {
	bubble.Test(t, func(t *testing.T) {
		const megabyte = 1_000_000
		limiter := rate.NewLimiter(rate.Inf, 0)
		setBandwidth(limiter, megabyte)
		began := time.Now()
		var standbys sync.WaitGroup
		for range 2 {
			standbys.Go(func() {
				var got bytes.Buffer
				_, err := limited{&got, t.Context(), limiter}.Write(make([]byte, 5*megabyte))
				if err != nil || got.Len() != 5*megabyte {
					t.Errorf("wrote %d bytes: %v", got.Len(), err)
				}
			})
		}
		standbys.Wait()
		if took := time.Since(began).Round(time.Second); took != 10*time.Second {
			t.Errorf("10 MB at 1 MB/s took %v", took)
		}
	})
}

// A snapshot from before a copy must be behind the record, or the holder would start on it as if nothing had happened.
func TestTheHolderStampsBeforeAStandbyCommitsChanges(t *testing.T) {
	s := &site{t: t, stored: appdata.Stored{Record: appdata.Record{App: "db"}}, epoch: 1}
	a, h := s.host("a@h"), newHolder(t)
	a.dirs[0].Kept = true
	h.data.Dirs, h.data.Group = a.dirs, []policy.App{"db"}
	h.node.Stamps = a.Stamper
	h.node.Steer("db", appdata.Steering{Nodes: []node.Name{"a@h", "b@h"}})
	h.node.Of("db").configure(h.data)
	stop, err := a.restart()
	must(t, err)
	keeper, target := dircopy.NewKeeper("db", t.TempDir()), filepath.Join(t.TempDir(), "data")

	// copyOnce reports whether a snapshot from before the copy is behind afterwards.
	copyOnce := func(saysSame bool) bool {
		before, err := a.See(t.Context(), "db", a.dirs)
		must(t, err)
		conn, _, err := h.ask(t, "b@h", "db")
		must(t, err)
		must(t, send(conn, choice{Dirs: []int{0}, Except: true}))
		got, err := keeper.Fetch(t.Context(), conn, dircopy.Request{Targets: []dircopy.Target{{Path: target}}, Covers: []dircopy.Cover{{}}})
		must(t, err)
		if !got.Changes {
			t.Error("a copy into an empty directory brings no changes")
		}
		must(t, send(conn, request{App: "db", Same: saysSame}))
		end, err := receiveOffer(conn, "a@h")
		must(t, err)
		if isLater := end.Stamps[0].Held > before.Found[0].Stamp.Age; isLater == saysSame {
			t.Errorf("the holder had %+v, and the copy gets %+v", before.Found[0].Stamp, end.Stamps[0])
		}
		must(t, keeper.Tidy(t.Context()))
		after, err := a.See(t.Context(), "db", a.dirs)
		must(t, err)
		if appdata.Judge(after.Record, "a@h", after.Found).Behind {
			t.Error("the holder's present data is behind")
		}
		return appdata.Judge(after.Record, "a@h", before.Found).Behind
	}
	if copyOnce(true) {
		t.Error("a copy without changes has cost a stamp")
	}
	if !copyOnce(false) {
		t.Error("the snapshot passes for the present data")
	}
	stop()
	if _, err := os.Stat(a.file() + ".interim"); err == nil {
		t.Error("the interim stamp has outlasted the app")
	}
}

func TestFinalCopiesOfAGroupNameItsEnd(t *testing.T) {
	h, mate := newHolder(t), newHolder(t)
	later := finalStamp
	later.Time += 500
	text, err := TextForCopy(later)
	must(t, err)
	must(t, os.WriteFile(filepath.Join(mate.dir, FileName("db")), text, 0o644))
	h.data.Group = []policy.App{"db", "web"}
	h.node.Of("db").configure(mate.data)
	_, o, err := h.ask(t, "b@h", "web")
	must(t, err)
	if got := o.Stamps[0]; got.Time != finalStamp.Time || got.GroupEnd != later.Time {
		t.Errorf("got %+v", got)
	}
}
