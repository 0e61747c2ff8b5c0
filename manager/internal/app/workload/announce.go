package workload

import (
	"sync"

	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/run"
)

const announceKey = "announce"

// announcement is the key "announce". As a resource, it works for each kind of body.
type announcement struct {
	Definition

	once      sync.Once
	announcer *osproc.Announcer // it outlasts a restart of the app
}

func announcementOf(d Definition) []Resource {
	if len(d.Announce.Command) == 0 {
		return nil
	}
	return []Resource{&announcement{Definition: d}}
}

func (a *announcement) Refusal() error { return a.user().Check() }

func (a *announcement) Problems() Problems {
	return checks{a.Definition}.afterStart(a.programProblems(announceKey, a.Announce.Command))
}

func (a *announcement) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	a.once.Do(func() {
		runner := &osproc.Runner{Command: a.program(a.Announce.Command), Groups: h.Guard.Recorder(), Pool: h.Pool, Excerpts: h.excerptsOf(a.Definition)}
		a.announcer = &osproc.Announcer{Runner: runner, Every: a.Announce.Every}
	})
	end := a.announcer.Follow(i, s, func(failure string) { h.Log.Warn("the command announce has failed", "cause", failure) })
	return func() error {
		end()
		return nil
	}, nil
}
