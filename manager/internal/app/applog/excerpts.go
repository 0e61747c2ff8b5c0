package applog

import (
	"maps"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// Excerpts are the little output that explains a failure. The log keeps the latest one of each kind in memory, so
// a reader gets it although the disk is full, or the next instance has printed much since.

// KeepExcerpt replaces an excerpt by one short line. An empty text removes it. It never waits for a disk.
func (l *Log) KeepExcerpt(kind policy.ExcerptKind, text string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if kind.IsOfProbe() && text != "" && text != l.excerpts[kind].Text { // nothing else brings this output into the files
		l.updatePrefix()
		l.toFiles.add(l.prefix, string(kind)+" ", text)
	}
	l.setExcerpt(kind, text)
	if kind == policy.ExcerptExit { // the checks of the next instance replace theirs
		l.setExcerpt(policy.ExcerptExitCheck, l.excerpts[policy.ExcerptCheck].Text)
	}
}

func (l *Log) setExcerpt(kind policy.ExcerptKind, text string) {
	if text == "" {
		delete(l.excerpts, kind)
		return
	}
	l.excerpts[kind] = policy.Line{Time: time.Now().UTC(), Epoch: l.epoch, Stream: string(kind), Text: text}
}

func (all *Logs) excerptsOf(app policy.App, l *Log) policy.LogPage {
	l.mu.Lock()
	defer l.mu.Unlock()
	page := policy.LogPage{Lines: []policy.Line{}}
	for _, kind := range slices.Sorted(maps.Keys(l.excerpts)) {
		line := l.excerpts[kind]
		line.App, line.Node = app, all.Node
		page.Lines = append(page.Lines, line)
	}
	return page
}
