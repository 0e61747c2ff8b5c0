package agent

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/audit"
)

func event(n uint64, what audit.EventType) *audit.Event {
	return &audit.Event{Type: what, Node: "n1@h", Mono: 5, Process: "life", N: n}
}

// Events stay in the journal over several restarts, until the store has them.
func TestJournalSurvivesRestarts(t *testing.T) {
	dir := t.TempDir()
	for life := range 3 {
		j := journalIn(t, dir)
		left := j.old
		if len(left) != 2*life {
			t.Fatalf("life %d finds %d events", life, len(left))
		}
		if life > 0 {
			if e := left[len(left)-1]; e.Type != audit.Fenced || e.N != uint64(2*life) || e.Process != "life" || e.Node != "n1@h" || e.Mono != 5 {
				t.Errorf("the last is %+v", e)
			}
		}
		for i, what := range []audit.EventType{audit.Claimed, audit.Fenced} {
			if err := j.write(event(uint64(2*life+i+1), what)); err != nil {
				t.Fatal(err)
			}
		}
		j.Close()
	}
}

func TestJournalDropsEventsOnceStored(t *testing.T) {
	dir := t.TempDir()
	j, err := OpenJournal(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.write(event(1, audit.Claimed)); err != nil {
		t.Fatal(err)
	}
	if err := j.write(event(2, audit.Claimed), nil, event(3, audit.Fenced)); err != nil {
		t.Fatal(err)
	}
	j.Close()
	if left := journalIn(t, dir).old; len(left) != 1 || left[0].N != 3 {
		t.Errorf("left %+v", left)
	}
}

// The journal skips lines that are cut off or are not events.
func TestJournalSkipsDamagedLines(t *testing.T) {
	dir := t.TempDir()
	whole := `{"schema":1,"type":"fenced","life":"l","n":1}`
	text := "garbage\n{}\n" + strings.Replace(whole, "fenced", "fen ed", 1) + "\n" + whole + "\n" + strings.Repeat("x", 100) + "\n" + whole[:20]
	if err := os.WriteFile(filepath.Join(dir, journalNow), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if left := journalIn(t, dir).old; len(left) != 1 || left[0].Process != "l" {
		t.Errorf("left %+v", left)
	}
}

// The journal must not alter events that a newer version wrote.
func TestJournalKeepsEventsOfANewerVersion(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, journalNow), []byte(`{"schema":2,"type":"dreamt","life":"l","n":1,"about":"sheep"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := OpenJournal(dir); err != nil {
		t.Fatal(err)
	}
	kept, err := os.ReadFile(filepath.Join(dir, journalOld))
	if err != nil || !strings.Contains(string(kept), `"schema":2`) || !strings.Contains(string(kept), `"about":"sheep"`) {
		t.Errorf("%s, %v", kept, err)
	}
}

func journalIn(t *testing.T, dir string) *Journal {
	t.Helper()
	j, err := OpenJournal(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(j.Close)
	return j
}

func TestJournaledEventsAreStoredAfterRestart(t *testing.T) {
	inBubble(t, func(r *rig) {
		dir := r.t.TempDir()
		first := r.boot("n1@h", func(o *setup) {
			o.Journal = journalIn(r.t, dir)
			o.Append = func(context.Context, ...audit.Event) error { return errDown }
		})
		first.startApp(r.t)
		first.stop()
		r.ends(first, time.Minute)
		second := r.boot("n1@h", func(o *setup) { o.Journal = journalIn(r.t, dir) })
		second.stop()
		r.ends(second, time.Minute)
		if got, left := second.events.types(), journalIn(r.t, dir).old; !slices.Contains(got, "app_started") || len(left) > 0 {
			r.t.Errorf("the history has %v, the journal still has %v", got, left)
		}
	})
}
