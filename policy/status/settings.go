package status

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/standby"
)

// Which settings differ between an app's owner and its standbys?

// SettingsDifference has the settings of one standby that differ from the owner's in the same way.
type SettingsDifference struct {
	Node      node.Name     `json:"node"`
	State     SettingsState `json:"state"`
	Names     []string      `json:"names"`          // such as "file /etc/redis/redis.conf"
	More      int           `json:"more,omitempty"` // how many Names leaves out
	ChangedOn []node.Name   `json:"changed_on,omitempty"`
	Due       policy.Time   `json:"due,omitempty"` // when the first of the changes fails the check
}

// SettingsState says how much a difference counts.
type SettingsState string

// The states.
const (
	SettingsOverdue  SettingsState = "overdue"  // a change has not reached all machines in time
	SettingsChanged  SettingsState = "changed"  // it still may
	SettingsBaseline SettingsState = "baseline" // each machine has had its own version from the beginning
	SettingsAccepted SettingsState = "accepted" // by "regent reset --accept-settings"
)

const settingsNamesMax = 8

// AddSettings completes the apps from the records of their settings.
func (d *Document) AddSettings(recordOf func(policy.App) *standby.Settings, now policy.Time) {
	versionOf := func(n node.Name) string { return d.FindNode(n).Version }
	for i := range d.Apps {
		a := &d.Apps[i]
		hasNone := a.What != nil && !a.What.Kind.HasSettings() // the record outlasts a change of the kind
		if hasNone || a.Node == "" || len(a.Candidates) < 2 {
			continue
		}
		record := recordOf(a.Name)
		for _, c := range a.Candidates {
			for _, u := range record.CompareCurrent(c.Node, a.Node, versionOf) {
				a.addUnlikeness(c.Node, u, now)
			}
		}
	}
}

func stateOfSetting(u standby.Unlikeness, now policy.Time) SettingsState {
	switch {
	case u.Accepted:
		return SettingsAccepted
	case len(u.ChangedOn) == 0:
		return SettingsBaseline
	case now < u.Due:
		return SettingsChanged
	}
	return SettingsOverdue
}

func (a *App) addUnlikeness(n node.Name, u standby.Unlikeness, now policy.Time) {
	state := stateOfSetting(u, now)
	// The heartbeats tell a project's differences too. Each must appear once.
	if i := slices.IndexFunc(a.Differences, func(d Difference) bool { return d.Node == n && d.Name == u.Name }); i >= 0 {
		if a.Differences[i].Lacks || state == SettingsBaseline {
			return
		}
		a.Differences = slices.Concat(a.Differences[:i], a.Differences[i+1:])
	}
	i := slices.IndexFunc(a.Settings, func(s SettingsDifference) bool {
		return s.Node == n && s.State == state && slices.Equal(s.ChangedOn, u.ChangedOn)
	})
	if i < 0 {
		i = len(a.Settings)
		a.Settings = append(a.Settings, SettingsDifference{Node: n, State: state, ChangedOn: u.ChangedOn, Due: u.Due})
	}
	s := &a.Settings[i]
	s.Due = min(s.Due, u.Due)
	if len(s.Names) < settingsNamesMax {
		s.Names = append(s.Names, u.Name)
	} else {
		s.More++
	}
}
