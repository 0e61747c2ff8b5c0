package remote

import (
	"strings"
	"testing"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/status"
)

func TestAcceptWarnsOnlyOfABlurredDatabase(t *testing.T) {
	for _, isInstant := range []bool{false, true} {
		copied := appdata.CopyReport{Instant: isInstant, Database: appdata.Database{Kind: "SQLite"}}
		doc := &status.Document{Apps: []status.App{{Name: "db", Candidates: []status.Candidate{{Node: "b@h", Incomplete: true, Copy: copied}}}}}
		if text := lossText(doc, &doc.Apps[0], "b@h"); strings.Contains(text, "may not open") == isInstant {
			t.Errorf("instant %v: %s", isInstant, text)
		}
	}
}
