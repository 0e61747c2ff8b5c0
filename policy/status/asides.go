package status

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// What do the views tell although it is no trouble?

// Asides returns what is worth knowing about the cluster, and is not among its troubles.
func (d *Document) Asides() []string {
	unreleased := d.RemarkLines(func(_ Node, r Remark) bool { return r.Kind == RemarkUnreleased })
	return slices.Concat(d.singletonLease(), unreleased, d.excludedStandbys())
}

// excludedStandbys has one line for each node that an operator keeps from running apps.
func (d *Document) excludedStandbys() (lines []string) {
	apps := map[string][]policy.App{}
	for i := range d.Apps {
		for _, s := range d.Apps[i].UnableStandbys() {
			if s.Standing == StandingDenied || s.Standing == StandingHidden {
				apps[s.Text] = append(apps[s.Text], d.Apps[i].Name)
			}
		}
	}
	for _, text := range slices.Sorted(maps.Keys(apps)) {
		lines = append(lines, OneLine(listOf(apps[text])+": "+text))
	}
	return lines
}

func (d *Document) singletonLease() []string {
	var short time.Duration
	for _, n := range d.Nodes {
		short = cmp.Or(short, time.Duration(n.ShortLeaseMS)*time.Millisecond)
	}
	runs := func(a App) bool { return a.Singleton && a.State == AppRunning }
	if short <= 0 || !slices.ContainsFunc(slices.Concat(d.Singletons, d.Apps), runs) {
		return nil
	}
	return []string{fmt.Sprintf("the lease of %v does not apply to regent run, which has no witnesses: its own --lease holds, %v unless it sets another", short, d.lease(""))}
}

// Asides returns what is worth knowing about the app, and is not among its troubles.
func (a *App) Asides() []string {
	if a.State == AppRunning {
		return append(a.ownWords(), a.copyLines()...)
	}
	return slices.Concat(a.checkLines(), a.ownWords(), a.copyLines()) // a check may fail during a start or a stop
}

func (a *App) checkLines() (lines []string) {
	if a.Check != "" {
		lines = append(lines, OneLine(a.Check))
	}
	if a.Ineligible != "" {
		lines = append(lines, a.ineligibleText())
	}
	return lines
}

func (a *App) ineligibleText() string {
	return fmt.Sprintf("%s fails the check eligible, and keeps the app only until another node can take it: %s", a.Node, OneLine(a.Ineligible))
}

func (a *App) ownWords() (lines []string) {
	if a.StatusText != "" {
		lines = append(lines, OneLine(a.StatusText))
	}
	for _, c := range a.Candidates {
		if c.Command != "" {
			lines = append(lines, fmt.Sprintf("%s has the command %s", c.Node, OneLine(c.Command)))
		}
	}
	return lines
}
