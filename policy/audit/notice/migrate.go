package notice

import (
	"slices"

	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/candidate"
)

// lacksEnd reports whether version 0.2.0 has written the end of a singleton.
func lacksEnd(e audit.Event) bool { return e.Type == audit.AppExited && e.Singleton && e.End == "" }

// wasHarmless judges such an event. s is its RecordOf.
func wasHarmless(e audit.Event, s candidate.Stored) bool {
	if s.Record != nil {
		return s.Record.Last.Outcome == candidate.Succeeded || s.Record.Last.WasRequested()
	}
	return slices.Contains(harmlessEnds, e.Detail)
}

// harmlessEnds are details of version 0.2.0, whose events don't say whether the end was expected.
var harmlessEnds = []string{
	"the command has ended with exit code 0", "the command has returned",
	"the command was ended by SIGTERM", "the command has ended with exit code 143", "the command was ended by SIGINT",
}
