// Package trap says what would go wrong when an app moves, although its start succeeds: a standby would not find its data,
// or the service keeps its latest writes in memory. Begin with Judge. The known services are in services.go.
//
// No finding affects where an app runs.
package trap

import (
	"fmt"
	"slices"
	"strings"
)

// App is what one machine knows about an app that may move.
type App struct {
	Service  Service // the zero value for most apps
	Settings Settings
	Host     string

	Commands, Before [][]string // of a unit: ExecStart and ExecStartPre

	Dirs  []string // the directories near the top of the app's data for which MayNameHost is true
	State []string // the directories outside the data in which the unit has state on this machine

	Moves  func(file string) bool // the keys data, mount or disposable cover the file
	Copies func(file string) bool // regent copies the file to the standbys
}

// Findings are the results for one app. Each sentence has the cause, and after the first full stop the cure.
type Findings struct {
	Empty []string // why the app would start on a standby without its data
	Notes []string // what only "regent apply" says
}

// All returns a line for each finding.
func (f Findings) All() []string { return slices.Concat(f.Empty, f.Notes) }

// remarkMax is how many bytes of a remark reach the other nodes.
const remarkMax = 512

// Remark returns the first reason why the app would start empty, or "".
func (f Findings) Remark() string {
	switch {
	case len(f.Empty) == 0:
		return ""
	case len(f.Empty[0]) > remarkMax:
		return "it would start on another machine without its data. To see why, run: regent apply --dry-run"
	}
	return f.Empty[0]
}

// Judge returns the traps that are not cured.
func Judge(a App) (f Findings) {
	if len(a.State) > 0 {
		f.Empty = append(f.Empty, fmt.Sprintf("its state in %s would stay behind in a move, because the key data does not name it. "+
			"Add it to data, and give the app copy_every. If it may be lost, list it in disposable", strings.Join(a.State, " and ")))
	}
	var traps []trap
	for _, t := range slices.Concat(a.Service.traps, trapsOfAnyUnit) {
		if t.isOpen(a) {
			traps = append(traps, t)
		}
	}
	// The service's own line about host names has the better cure, and makes all machines say the same.
	own := slices.IndexFunc(traps, func(t trap) bool { return t.isHostName })
	switch dir, isSure := a.dirOfHost(); {
	case isSure && own >= 0:
		f.Empty = append(f.Empty, traps[own].text)
		traps = slices.Delete(traps, own, own+1)
	case isSure:
		f.Empty = append(f.Empty, fmt.Sprintf("its data %q has the name of its host, so it would start empty on another one. "+
			"Fix its present name in its command or its variables, or with hostname in a Compose file. If the app no longer uses that directory, remove it", dir))
	case dir != "" && own < 0:
		f.Notes = append(f.Notes, fmt.Sprintf("its data %q has the name of this machine. "+
			"If the app takes that name from the machine, it starts empty on another one, so set a fixed name in its settings", dir))
	}
	for _, t := range traps {
		f.Notes = append(f.Notes, t.text)
	}
	return f
}
