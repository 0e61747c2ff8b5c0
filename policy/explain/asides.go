package explain

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// What do the views tell although it is no trouble?

// Asides returns what is worth knowing about the cluster, and is not among its troubles.
func Asides(d *status.Document) []string {
	unreleased := RemarkLines(d, func(_ status.Node, r status.Remark) bool { return r.Kind == trouble.Unreleased })
	return slices.Concat(singletonLease(d), unreleased, excludedStandbys(d))
}

// excludedStandbys has one line for each node that an operator keeps from running apps.
func excludedStandbys(d *status.Document) (lines []string) {
	apps := map[string][]policy.App{}
	for i := range d.Apps {
		for _, s := range UnableStandbys(&d.Apps[i]) {
			if s.Standing == status.StandingDenied || s.Standing == status.StandingHidden {
				apps[s.Text] = append(apps[s.Text], d.Apps[i].Name)
			}
		}
	}
	for _, text := range slices.Sorted(maps.Keys(apps)) {
		lines = append(lines, status.OneLine(status.ListOf(apps[text])+": "+text))
	}
	return lines
}

func singletonLease(d *status.Document) []string {
	var short time.Duration
	for _, n := range d.Nodes {
		if !n.ShortIsDefault {
			short = cmp.Or(short, time.Duration(n.ShortLeaseMS)*time.Millisecond)
		}
	}
	runs := func(a status.App) bool { return a.Singleton && !a.IsFunction() && a.State == status.AppRunning }
	if short <= 0 || !slices.ContainsFunc(slices.Concat(d.Singletons, d.Apps), runs) {
		return nil
	}
	return []string{fmt.Sprintf("the lease of %v does not apply to regent run, which has no witnesses: its own --lease holds, %v unless it sets another", short, leaseOf(d, ""))}
}

// AsidesOfApp returns what is worth knowing about the app, and is not among its troubles.
func AsidesOfApp(a *status.App) []string {
	if a.State == status.AppRunning {
		return append(ownWords(a), copyLines(a)...)
	}
	return slices.Concat(checkLines(a), ownWords(a), copyLines(a)) // a check may fail during a start or a stop
}

func checkLines(a *status.App) (lines []string) {
	if a.Check != "" {
		lines = append(lines, status.OneLine(a.Check))
	}
	if a.Ineligible != "" {
		lines = append(lines, ineligibleText(a))
	}
	return lines
}

func ineligibleText(a *status.App) string {
	return fmt.Sprintf("%s fails the check eligible, and keeps the app only until another node can take it: %s", a.Node, status.OneLine(a.Ineligible))
}

func ownWords(a *status.App) (lines []string) {
	if a.StatusText != "" {
		lines = append(lines, status.OneLine(a.StatusText))
	}
	for _, c := range a.Candidates {
		if c.Command != "" {
			lines = append(lines, fmt.Sprintf("%s has the command %s", c.Node, status.OneLine(c.Command)))
		}
	}
	return lines
}
