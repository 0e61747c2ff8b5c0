package status

import (
	"github.com/regent/regent/policy/trouble"
)

// Parts of the list of troubles, as sentences. A view lists all of Document.Troubles instead.

// Notices returns what is wrong with the quorum and the machines, and what the reporting node waits for.
func (d *Document) Notices() []string {
	f := finder{Document: d, found: d.clusterTroubles().Of(trouble.NoQuorum, trouble.VotersDown, trouble.GivenUp)}
	f.machines()
	f.remarks(func(Remark) bool { return true })
	f.waits()
	return f.found.Sentences()
}

// OrderLines has one line for each pause and each drained node.
func (d *Document) OrderLines() []string {
	return d.clusterTroubles().Of(trouble.Paused, trouble.Drained).Sentences()
}

// EndedLines has one line for each app that has ended by itself.
func (d *Document) EndedLines() []string {
	return d.Troubles().Of(trouble.Ended, trouble.SingletonEnded).Sentences()
}

// JobProblems says what is wrong with the runs of an app, and what to do.
func (d *Document) JobProblems(a *App) []string {
	return a.linesOf(d.appTroubles(a).Of(trouble.JobOverdue, trouble.JobFailed))
}

// RehearsalLines has a sentence for each standby that has failed its last rehearsal. A group has them in its first app.
func (d *Document) RehearsalLines(a *App) []string {
	return a.linesOf(d.appTroubles(a).Of(trouble.RehearsalFailed))
}

// DifferenceLines returns a sentence for each difference, and one for all that a standby lacks.
func (a *App) DifferenceLines() []string {
	return a.linesOf(new(Document).appTroubles(a).Of(trouble.StandbyLacks, trouble.SettingsDiffer, trouble.StandbyDiffers))
}

// ConditionLines returns what the app's checks have found, and what the app says about itself.
func (a *App) ConditionLines() []string {
	lines := append(a.checkLines(), a.linesOf(new(Document).appTroubles(a).Of(trouble.Unreachable, trouble.Unannounced, trouble.AnnounceFails))...)
	return append(lines, a.ownWords()...)
}

// LeaseLines says where a short lease is set but does not hold, which time holds instead, and why.
func (d *Document) LeaseLines() (lines []string) {
	for _, t := range d.clusterTroubles().Of(trouble.LongLease).Distinct() {
		lines = append(lines, t.Text)
	}
	return append(lines, d.singletonLease()...)
}
