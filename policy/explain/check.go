package explain

import (
	"cmp"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Level says how well a cluster is. Its value is the exit code of "regent status --check".
type Level int

// The levels.
const (
	AllWell  Level = iota
	Degraded       // every app that should run does, but the cluster needs attention
	AppDown        // an app that should run does not
)

// Verdict is the answer of "regent status --check".
type Verdict struct {
	Level   Level    `json:"level"`
	Reasons []string `json:"reasons"` // the sentences of the troubles, without the notices

	Troubles trouble.List `json:"troubles"`
}

// Check says whether the cluster needs an operator, and why.
func Check(d *status.Document) Verdict { return verdictOn(Troubles(d)) }

// CheckNames is like Check. The named apps and singletons must also run, even if somebody has stopped them. Their troubles come first.
func CheckNames(d *status.Document, names []policy.App) Verdict {
	f := finder{Document: d}
	for _, name := range slices.Compact(status.Sorted(names)) {
		f.required(name)
	}
	all := append(f.found, Troubles(d)...)
	isNamed := func(t trouble.Trouble) bool { return slices.Contains(names, t.App) }
	return verdictOn(all.First(concerning(d, names)).First(isNamed))
}

// CheckOnly is like CheckNames, but ignores the troubles of other apps, and of nodes that the named apps don't use.
func CheckOnly(d *status.Document, names []policy.App) Verdict {
	return verdictOn(CheckNames(d, names).Troubles.Where(concerning(d, names)))
}

func concerning(d *status.Document, names []policy.App) func(trouble.Trouble) bool {
	var apps []*status.App
	for _, name := range names {
		apps = append(apps, cmp.Or(d.FindApp(name), &status.App{Name: name}))
	}
	return func(t trouble.Trouble) bool {
		return slices.ContainsFunc(apps, func(a *status.App) bool { return isConcernedBy(a, t) })
	}
}

func verdictOn(troubles trouble.List) Verdict {
	v := Verdict{Reasons: []string{}, Troubles: troubles}
	v.Reasons = append(v.Reasons, troubles.At(trouble.Down, trouble.Degraded).Sentences()...)
	switch troubles.Worst() {
	case trouble.Down:
		v.Level = AppDown
	case trouble.Degraded:
		v.Level = Degraded
	}
	return v
}

func doomedWords(a *status.App) string {
	if isFreezable(a) {
		return "it is frozen when its lease ends, because there is no quorum"
	}
	return "it is killed when its lease ends, because there is no quorum"
}

// isDoomed reports whether an app runs only until its lease ends.
func isDoomed(d *status.Document, a *status.App) bool {
	return d.Quorum.IsLost() && a.State == status.AppRunning && !a.Local()
}
