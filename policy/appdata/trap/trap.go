// Package trap (not for users) says what would go wrong when an app moves, although its start succeeds: a standby would not find its data,
// or the service keeps its latest writes in memory. Begin with Judge. Sight collects the files of any app, and services.go
// has what no look can show.
package trap

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy/trouble"
)

// App is what one machine knows about an app that may move.
type App struct {
	Service  Service // the zero value for most apps
	Settings Settings
	Host     string

	Commands, Before [][]string // of a unit: ExecStart and ExecStartPre
	Health           []string   // the command of its health check

	Dirs     []string          // the directories near the top of the app's data for which MayNameHost is true
	Mnesia   map[string][]byte // the beginning of each file Schema there, by its directory
	Question                   // about the files outside the data, on this machine

	Moves  func(file string) bool // the keys data, mount or disposable cover the file
	Copies func(file string) bool // regent copies the file to the standbys
}

// Findings are the results for one app. Each sentence has the cause, and after the first full stop the cure.
type Findings struct {
	Question Question // without Places if nothing would stay behind
	Empty    []string // why else the app would start on a standby without its data
	Stranded []string // the directories with proven state
	Alarms   []string // what would do harm in a recovery or after a failover; they fail the check
	Notes    []string // what only "regent apply" says

	hostBound trouble.Trouble // the entry of Empty that Judge has made
}

// remarkMax is how many bytes of a remark reach the other nodes.
const remarkMax = 512

// Remark returns the first reason why the app would start without some files. It has no Text if there is none.
func (f Findings) Remark() (t trouble.Trouble) {
	q := f.Question
	switch {
	case q.IsProven(), len(q.Places) > 0 && len(f.Empty) == 0:
		t = trouble.Trouble{Text: q.Cause(), Advice: q.Cure()}
	case len(f.Empty) > 0:
		t = f.hostBound
	}
	if len(t.Sentence()) > remarkMax {
		t.Advice = q.rivalsHint() + "To see what to do, run: regent apply --dry-run"
	}
	if len(t.Sentence()) > remarkMax {
		t.Text = "it would start on another machine without some of its files"
	}
	return t
}

// ForApply makes the question a refusal or a note. A stray file must not hold up the change of another app, so
// a mere question refuses only an app that is new or has changed.
func (f Findings) ForApply(isChanged bool) Findings {
	switch q := f.Question; {
	case len(q.Places) == 0:
	case q.IsProven(), isChanged:
		f.Empty = append(slices.Clip(f.Empty), q.Text())
	default:
		f.Notes = append(slices.Clip(f.Notes), q.Note())
	}
	return f
}

// Alarm returns the first alarm, or "".
func (f Findings) Alarm() string {
	if len(f.Alarms) == 0 {
		return ""
	}
	return f.Alarms[0]
}

// Judge returns the traps that are not cured.
func Judge(a App) (f Findings) {
	f.Question = a.Question
	for _, p := range a.Places {
		if p.IsProven {
			f.Stranded = append(f.Stranded, p.Path)
		}
	}
	var traps []trap
	for _, t := range slices.Concat(a.Service.traps, trapsOfAnyApp, postgresTraps) {
		if t.isOpen(a) {
			traps = append(traps, t)
		}
	}
	// The service's own line about host names has the better cure, and makes all machines say the same.
	own := slices.IndexFunc(traps, func(t trap) bool { return t.isHostName })
	dir, name := a.dirOfHost()
	isSure := name != ""
	if isSure {
		f.Stranded = append(f.Stranded, dir)
	}
	switch {
	case isSure && own >= 0:
		f.hostBound = trouble.Trouble{Text: traps[own].text}
		traps = slices.Delete(traps, own, own+1)
	case isSure:
		f.hostBound = trouble.Trouble{
			Text: fmt.Sprintf("its data %q belongs to the Erlang node %s, so it would not load on a host with another name", dir, name),
			Advice: fmt.Sprintf("Write that whole name into the app's command, variables or vm.args, as in -sname %s, or set hostname in a Compose file. "+
				"If the app no longer uses that directory, move it out of the data. See docs/erlang.md", name),
		}
	case dir != "" && own < 0:
		f.Notes = append(f.Notes, fmt.Sprintf("its data %q has the name of this machine. "+
			"If the app takes that name from the machine, it starts empty on another one, so set a fixed name in its settings", dir))
	}
	if isSure {
		f.Empty = []string{f.hostBound.Sentence()}
	}
	for _, t := range traps {
		if t.isAlarm {
			f.Alarms = append(f.Alarms, t.text)
		} else {
			f.Notes = append(f.Notes, t.text)
		}
	}
	return f
}
