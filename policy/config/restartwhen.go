package config

// This file reads "restart: always" and its neighbours. They stand for values of type, on_crash_loop and restart.max,
// and for policy.Restart.Always.

import (
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// restartWhen says after which ends an app starts again. It is empty if no file says so.
type restartWhen string

const (
	restartAlways        restartWhen = "always"
	restartUnlessStopped restartWhen = "unless-stopped" // the same, because a stop always lasts until the next start
	restartOnFailure     restartWhen = "on-failure"
	restartNever         restartWhen = "no"
)

// meaning returns the values that the word stands for.
func (w restartWhen) meaning() (policy.RestartType, policy.CrashLoop) {
	switch w {
	case restartOnFailure:
		return policy.Temporary, policy.CrashNextNode
	case restartNever:
		return policy.Temporary, policy.CrashStop
	}
	return policy.Permanent, policy.CrashNextNode
}

// restartWhenField prints only "always". The keys that the other words stand for are printed.
func restartWhenField(a *App) field {
	f := oneOf(&a.when, restartAlways, restartUnlessStopped, restartOnFailure, restartNever)
	readChoice := f.read
	f.read = func(d *decoder, v tree.Value, what string) {
		readChoice(d, v, what)
		if a.when == "" && len(d.errors) <= maxReports {
			d.errors[len(d.errors)-1].Hint = restartHint(v)
		}
	}
	f.print = a.printedWhen
	return f.orAuto(zero(&a.when))
}

// printedWhen is empty for an app that overrides the on_crash_loop of a default, because one entry can't have both keys.
func (a *App) printedWhen() string {
	if a.Restart.Always && a.OnCrashLoop == policy.CrashNextNode {
		return string(restartAlways)
	}
	return ""
}

func restartHint(v tree.Value) string {
	word := strings.ToLower(strings.ReplaceAll(v.Text, "_", "-"))
	switch {
	case v.Kind == tree.Int, strings.HasPrefix(word, "on-failure:"):
		return "to limit the restarts, write restart: {max: 5, within: 1m}, and on_crash_loop: stop if the app should then stay stopped"
	case word == "true", word == "yes", word == "on-success", word == "any":
		return "to restart the app after every end, write restart: always"
	case word == "false", word == "never", word == "off", word == "none":
		return "write restart: no"
	case word == "on-abnormal", word == "on-abort", word == "on-watchdog":
		return "regent treats all crashes alike. Write restart: on-failure"
	}
	if similar := MostSimilar(word, []string{string(restartAlways), string(restartUnlessStopped), string(restartOnFailure)}); similar != "" {
		return "did you mean " + similar + "?"
	}
	return templateHint(v.Text)
}

// checkRestartWhen refuses a word that does not fit the app's kind or its other keys. The app has no defaults yet.
func (d *decoder) checkRestartWhen(a App) {
	if a.when == "" {
		return
	}
	refuse := func(what, hint string) {
		d.errorf(d.entryAt[entryID{"restart.when", string(a.Name)}], "restart: %s does not go with %s", a.when, what).Hint = hint
	}
	restartType, crashLoop := a.when.meaning()
	switch {
	case a.Schedule.IsSet() && a.when != restartNever:
		refuse("schedule, because a job runs at its times", "to try a failed run again, write restart: {max: 3, backoff: 1m}. To run the program all the time, remove schedule")
	case a.when == restartOnFailure && (a.Unit != "" || a.Compose != ""):
		refuse("a unit or a Compose project, because regent counts every end of it as a crash", "write restart: always, or remove restart")
	case d.hasKey(a, "type") && a.Type != restartType:
		refuse("type: "+string(a.Type), "remove type")
	case a.CrashLoopGiven && a.OnCrashLoop != crashLoop && (a.when != restartOnFailure || a.OnCrashLoop == policy.CrashEndNode):
		refuse("on_crash_loop: "+string(a.OnCrashLoop), "remove one of them")
	case a.when == restartNever && d.hasKey(a, "restart.max") && a.Restart.Max > 0:
		refuse("restart.max", "remove one of them")
	}
}

func (d *decoder) hasKey(a App, key string) bool {
	_, given := d.entryAt[entryID{key, string(a.Name)}]
	return given
}

// expandRestartWhen gives the app the values that its word stands for. If the word is a default, the app's own keys win.
func (d *decoder) expandRestartWhen(a App) App {
	when := a.when
	a.when = ""
	if when == "" || a.Schedule.IsSet() {
		return a
	}
	restartType, crashLoop := when.meaning()
	if !d.hasKey(a, "type") {
		a.Type = restartType
	}
	if !a.CrashLoopGiven {
		a.CrashLoopGiven = a.Type != policy.Temporary || a.OnCrashLoop != crashLoop
		a.OnCrashLoop = crashLoop
	}
	a.Restart.Always = restartType == policy.Permanent && a.Type == policy.Permanent
	if when == restartNever {
		a.Restart.Max = 0
	} else if !d.hasKey(a, "restart.max") {
		a.Restart.Max = defaultRestart().Max
	}
	return a
}
