package storage

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/manager/internal/storage/internal/dircopy"
)

func exceptOf(t *testing.T, texts ...string) appdata.Except {
	except, err := appdata.ParseExcept(texts)
	must(t, err)
	return except
}

func TestOnlyAStandbyThatKnowsThePatternsGetsLess(t *testing.T) {
	for _, knows := range []bool{false, true} {
		h := newHolder(t)
		h.data.Except = exceptOf(t, "page")
		conn, o, err := h.ask(t, "b@h", "web")
		must(t, err)
		if !slices.Equal(o.Except, []string{"page"}) {
			t.Errorf("the offer has %q", o.Except)
		}
		must(t, send(conn, choice{Dirs: []int{0}, Except: knows}))
		target := filepath.Join(t.TempDir(), "data")
		got, err := dircopy.NewKeeper("web", t.TempDir()).Fetch(t.Context(), conn, dircopy.Request{Targets: []dircopy.Target{{Path: target}}})
		must(t, err)
		must(t, got.Commit(FileName("web"), [][]byte{nil}))
		if _, err := os.Stat(target + "/page"); (err != nil) != knows {
			t.Errorf("a standby that knows the patterns: %v, its file: %v", knows, err)
		}
	}
}
