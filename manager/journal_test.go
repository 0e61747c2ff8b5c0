package manager

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/policy/audit"
)

func event(n uint64, what audit.EventType) audit.Event {
	return audit.Event{Type: what, Node: "n1@h", Mono: 5, Life: "life", N: n}
}

// What a life said and no ledger took is there for the next, and for the one
// after that, until it is written.
func TestJournalOutlivesItsLife(t *testing.T) {
	dir := t.TempDir()
	for life := range 3 {
		j, left, err := openJournal(dir)
		if err != nil {
			t.Fatal(err)
		}
		if len(left) != 2*life {
			t.Fatalf("life %d finds %d events", life, len(left))
		}
		if life > 0 {
			if e := left[len(left)-1]; e.Type != audit.Fenced || e.N != uint64(2*life) || e.Life != "life" || e.Node != "n1@h" || e.Mono != 5 {
				t.Errorf("the last is %+v", e)
			}
		}
		for i, what := range []audit.EventType{audit.Claimed, audit.Fenced} {
			if err := j.Add(event(uint64(2*life+i+1), what)); err != nil {
				t.Fatal(err)
			}
		}
		j.Close()
	}
}

func TestJournalForgetsWhatTheLedgerHas(t *testing.T) {
	dir := t.TempDir()
	j, _, err := openJournal(dir)
	if err != nil {
		t.Fatal(err)
	}
	if err := j.Add(event(1, audit.Claimed)); err != nil {
		t.Fatal(err)
	}
	if err := j.Clear(); err != nil {
		t.Fatal(err)
	}
	if err := j.Add(event(2, audit.Fenced)); err != nil {
		t.Fatal(err)
	}
	j.Close()
	if _, left, err := openJournal(dir); err != nil || len(left) != 1 || left[0].N != 2 {
		t.Errorf("left %+v, %v", left, err)
	}
}

// A file that was cut, or holds anything else, gives what can be read.
func TestJournalReadsWhatItCan(t *testing.T) {
	dir := t.TempDir()
	whole := `{"schema":1,"type":"fenced","life":"l","n":1}`
	text := "garbage\n{}\n" + whole + "\n" + strings.Repeat("x", 100) + "\n" + whole[:20]
	if err := os.WriteFile(filepath.Join(dir, journalNow), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, left, err := openJournal(dir); err != nil || len(left) != 1 || left[0].Life != "l" {
		t.Errorf("left %+v, %v", left, err)
	}
}

// The node was a newer version before: what that has said is written as it was.
func TestJournalOfANewerVersion(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, journalNow), []byte(`{"schema":2,"type":"dreamt","life":"l","n":1,"about":"sheep"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, _, err := openJournal(dir); err != nil {
		t.Fatal(err)
	}
	kept, err := os.ReadFile(filepath.Join(dir, journalOld))
	if err != nil || !strings.Contains(string(kept), `"schema":2`) || !strings.Contains(string(kept), `"about":"sheep"`) {
		t.Errorf("%s, %v", kept, err)
	}
}
