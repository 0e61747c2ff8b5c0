package storage

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

func exceptOf(t *testing.T, texts ...string) appdata.Except {
	except, err := appdata.ParseExcept(texts)
	must(t, err)
	return except
}

func TestAStandbyGetsNoFileThatIsLeftOut(t *testing.T) {
	h := newHolder(t)
	h.data.Except = exceptOf(t, "page")
	conn, o, err := h.ask(t, "b@h", "web")
	must(t, err)
	if !slices.Equal(o.Except, []string{"page"}) {
		t.Errorf("the offer has %q", o.Except)
	}
	must(t, send(conn, choice{Dirs: []int{0}, Except: true}))
	target := filepath.Join(t.TempDir(), "data")
	got, err := dircopy.NewKeeper("web", t.TempDir()).Fetch(t.Context(), conn, dircopy.Request{Targets: []dircopy.Target{{Path: target}}, Covers: []dircopy.Cover{{}}})
	must(t, err)
	must(t, got.Commit(FileName("web"), [][]byte{nil}))
	if _, err := os.Stat(target + "/page"); err == nil {
		t.Error("the standby has got the file")
	}
}

func TestACopyWithOnlyLeftOutFilesHasNotLostThem(t *testing.T) {
	h := newHolder(t)
	h.data.Except = exceptOf(t, "*")
	conn, o, err := h.ask(t, "b@h", "web")
	must(t, err)
	wanted := choice{Dirs: []int{0}, Except: true}
	must(t, send(conn, wanted))
	standby, target := newHolder(t), filepath.Join(t.TempDir(), "data")
	fetched, err := standby.keeper.Fetch(t.Context(), conn, dircopy.Request{Targets: []dircopy.Target{{Path: target, Except: h.data.Except}}, Covers: []dircopy.Cover{{}}})
	must(t, err)
	must(t, (&attempt{Copier: standby.Copier}).commit(t.Context(), fetching{Fetched: fetched, wanted: wanted, end: o}))
	dir := Dir{Locate: func(context.Context) (string, error) { return target, nil }}.open(t.Context(), "web")
	defer dir.close()
	if !dir.Empty || !dir.Stamp.Bare {
		t.Errorf("got %+v, want an empty directory with a bare stamp", dir.Found)
	}
}
