package explain

import (
	"fmt"
	"slices"

	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// SettingsText returns a sentence about one of the app's differences.
func SettingsText(a *status.App, s status.SettingsDifference) string {
	names, verb := status.Join(s.Names, ", the "), "differs from that"
	if s.More > 0 {
		names += fmt.Sprintf(" and %d more", s.More)
	}
	if len(s.Names) > 1 {
		verb = "differ from those"
	}
	text := fmt.Sprintf("the %s on %s %s on %s", names, s.Node, verb, a.Node)
	if s.State == status.SettingsAccepted {
		text += ", which was accepted"
	} else if len(s.ChangedOn) > 0 {
		text += ", after a change on " + status.Join(s.ChangedOn, " and ")
	}
	return status.OneLine(text)
}

// UnlikeLines returns a sentence for all that a standby has differently from the owner, also if that is no trouble.
func UnlikeLines(a *status.App, n node.Name) (lines []string) {
	for _, d := range a.Differences {
		if d.Node == n {
			lines = append(lines, DifferenceText(a, d))
		}
	}
	for _, s := range a.Settings {
		if s.Node == n {
			lines = append(lines, SettingsText(a, s))
		}
	}
	return lines
}

// UnlikeLinesOfGroup is like UnlikeLines, for the app's whole group. Each sentence begins with its app.
func UnlikeLinesOfGroup(d *status.Document, a *status.App, n node.Name) (lines []string) {
	for _, name := range a.Group() {
		if member := d.FindApp(name); member != nil {
			for _, line := range UnlikeLines(member, n) {
				lines = append(lines, fmt.Sprintf("%s: %s", name, line))
			}
		}
	}
	return lines
}

func (f *finder) settings(a *status.App) {
	accept := "If the difference is deliberate, run: regent reset " + string(a.Name) + " --accept-settings"
	for _, s := range a.Settings {
		toCopy := "Copy the change to all machines. "
		if slices.ContainsFunc(s.Names, func(name string) bool { return standby.MayJoinData(a.What, name) }) {
			toCopy = "Copy the change to all machines, or add the directory to the key data. "
		}
		t := trouble.Trouble{Kind: trouble.StandbyDiffers, App: a.Name, Node: s.Node, Text: fmt.Sprintf("%s: %s", a.Name, SettingsText(a, s))}
		switch s.State {
		case status.SettingsAccepted:
			continue
		case status.SettingsOverdue:
			t.Kind, t.Advice = trouble.SettingsDiffer, toCopy+accept
		case status.SettingsChanged:
			t.Advice = fmt.Sprintf("The check fails %.0f minutes after the change, at %s. %s%s", standby.SettingsGrace.Minutes(), f.TimeText(s.Due), toCopy, accept)
		default:
			t.Advice = "That is normal for keys and host names. Otherwise copy the right version to all machines. " + accept
		}
		f.add(t)
	}
}
