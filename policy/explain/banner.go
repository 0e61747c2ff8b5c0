package explain

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// The check lists everything, for a log or a ticket. The banner of the page has little room, so it names each trouble once.

// condense lets apps that have the same trouble share the line of the first one, unless each has its own way out.
func condense(troubles trouble.List) (lines []string) {
	var shown trouble.List
	index, apps := map[string]int{}, map[int][]policy.App{}
	for _, t := range troubles.Essential() {
		same := t.Sentence()
		if t.Advice == toLearnMore(t.App) {
			same = t.Brief()
		}
		if _, seen := index[same]; !seen {
			index[same] = len(shown)
			shown = append(shown, t)
		}
		apps[index[same]] = append(apps[index[same]], t.App)
	}
	for i, t := range shown {
		if len(apps[i]) > 1 {
			t.Text = status.ListOf(apps[i]) + ": " + t.Brief()
		}
		lines = append(lines, t.Sentence())
	}
	return lines
}
