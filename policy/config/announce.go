package config

import (
	"time"

	"github.com/regent/regent/policy/config/tree"
)

// Announce is the command with which an app's owner points the clients at itself.
type Announce struct {
	Command []string      // empty: there is none
	Every   time.Duration // 0 without a Command
}

const (
	announceEvery    = time.Minute
	announceEveryMin = time.Second
)

func (a *Announce) keys() []key {
	return []key{
		{"command", command(&a.Command), "The owner runs it [to point the clients at itself](sites.md). Short form: `announce: [...]`."},
		{"every", duration(&a.Every, announceEveryMin).withDefault("1m"), "How often the command runs again."},
	}
}

func announce(a *Announce) field {
	f := inline(a.keys())
	readMapping := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		errorsBefore := len(d.errors)
		if v.IsMapping() {
			readMapping(d, v, what)
		} else {
			command(&a.Command).read(d, v, what)
		}
		if len(a.Command) == 0 && len(d.errors) == errorsBefore {
			d.errorf(v.At, "announce has no command").Hint = "write {command: [PROGRAM, ARGUMENT], every: 1m}"
		}
		if a.Every == 0 {
			a.Every = announceEvery
		}
	}
	return f.printIfUnset(func() bool { return len(a.Command) == 0 }, "")
}

// checkAnnounce refuses the key where no single copy keeps running. isIncluded says that the app is a part of another one.
func (d *decoder) checkAnnounce(a *App, isIncluded bool) {
	if len(a.Announce.Command) == 0 {
		return
	}
	at := d.keyAt(a.Name, "announce")
	switch {
	case a.Schedule.IsSet():
		d.errorf(at, "%s has a schedule, so it can't have announce", a.Name).Hint = "give announce to an app that keeps running"
	case isIncluded:
		d.errorf(at, "%s is a part of another app, so it can't have announce", a.Name).Hint = "give announce to the app that includes it"
	case a.Local:
		d.errorf(at, "%s has announce, but no key nodes. Each instance would take the clients from the others", a.Name).Hint = "add nodes: all"
	}
}
