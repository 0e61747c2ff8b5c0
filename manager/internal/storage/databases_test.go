package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

func TestAPatternThatMatchesADatabaseIsRefusedAndOverruled(t *testing.T) {
	h := newHolder(t)
	h.data.Except = exceptOf(t, "*.log")
	create := func(name string) { must(t, os.WriteFile(filepath.Join(h.dir, name), nil, 0o644)) }
	create("ibdata1")
	create("error.log")
	if got := RefusePatterns(t.Context(), h.data); len(got) > 0 {
		t.Errorf("an ordinary log gives %q", got)
	}
	create("ddl_recovery.log")
	if got := RefusePatterns(t.Context(), h.data); len(got) != 1 || !strings.Contains(got[0], `"*.log" of copy_except matches `+h.dir+"/ddl_recovery.log") {
		t.Errorf("got %q", got)
	}
	_, o, err := h.ask(t, "b@h", "web")
	must(t, err)
	offered := exceptOf(t, o.Except...)
	if offered.LeavesOut("ddl_recovery.log", false) || !offered.LeavesOut("error.log", false) {
		t.Errorf("the offer has %q", o.Except)
	}
	if !h.sparing(h.data.Except).Equal(offered) {
		t.Error("the instants would have other patterns than the offer")
	}
}

func TestAStandbyTreatsARewrittenFileAsADatabase(t *testing.T) {
	for _, hasInstant := range []bool{false, true} {
		a := &attempt{Copier: newHolder(t).Copier}
		a.noteDatabase(dircopy.Database{})
		got := fetching{Fetched: &dircopy.Fetched{}, end: offer{Rewritten: "/srv/store"}, had: appdata.CopyReport{Instant: hasInstant}}
		a.presumeDatabase(&got)
		if keeps := got.Fetched == nil; keeps != hasInstant {
			t.Fatalf("with an instant: %v, it drops the blurred copy: %v", hasInstant, keeps)
		}
		if !hasInstant {
			a.noteDatabase(got.Database) // as the commit does
		}
		r := a.caution().Fill(appdata.CopyReport{Instant: hasInstant, Blur: "it keeps changing"})
		if r.KeepsOldInstant() != hasInstant || r.Waits == hasInstant {
			t.Errorf("with an instant: %v, it reports %+v", hasInstant, r)
		}
	}
}
