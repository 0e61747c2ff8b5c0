package status

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
)

// The check lists everything, for a log or a ticket. The banner of the page has little room, so it names each trouble once.

// lastLines matches the output of an app in the reason for its end, up to the advice.
var lastLines = regexp.MustCompile(`; last lines: .*?(\. (?:See|Fix the cause, then run): regent .*)?$`)

// condense leaves out of the reasons of Check what other reasons say too, and the output of apps.
func (d *Document) condense(reasons []string) (lines []string) {
	var repeated []string
	if cmp.Or(d.Quorum.Problem(), d.Quorum.warning()) != "" {
		for _, n := range d.Quorum.Down() {
			if strings.Contains(d.Quorum.Problem()+d.Quorum.warning(), string(n)) {
				repeated = append(repeated, d.nodeTrouble(n))
			}
		}
	}
	for i := range d.Apps {
		for _, s := range d.Apps[i].UnableStandbys() {
			if s.Standing == StandingDisk && d.FindNode(s.Node).BadDisk {
				repeated = append(repeated, standbyLine(&d.Apps[i], s))
			}
		}
	}
	// Apps that have the same trouble share the line of the first one.
	index, apps := map[string]int{}, map[int][]policy.App{}
	for _, reason := range reasons {
		name, text, _ := strings.Cut(reason, ": ")
		same, isAboutApp := strings.CutSuffix(text, ". See: regent why "+name)
		if !isAboutApp {
			same = reason
		}
		if slices.Contains(repeated, reason) {
			continue
		} else if _, seen := index[same]; !seen {
			index[same], lines = len(lines), append(lines, lastLines.ReplaceAllString(reason, "$1"))
		}
		if isAboutApp {
			apps[index[same]] = append(apps[index[same]], policy.App(name))
		}
	}
	for i := range lines {
		if len(apps[i]) > 1 {
			lines[i] = listOf(apps[i]) + strings.TrimPrefix(lines[i], string(apps[i][0]))
		}
	}
	return lines
}
