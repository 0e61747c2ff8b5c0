package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
)

// Survey is what a node tells a command about its files. It reveals no command, user or environment.
type Survey struct {
	Specs        []policy.Spec `json:"specs,omitempty"`
	ClusterSpecs []policy.Spec `json:"cluster_specs,omitempty"`
	OtherLists   bool          `json:"other_lists,omitempty"` // the node has not reloaded Specs, which say whose units it takes
	Hashes       Settings      `json:"hashes"`                // of OwnSettings

	// ApplyPlan names the node's plan in a reload that is meant for all nodes, also for those that are down.
	ApplyPlan string `json:"apply_plan,omitempty"`

	Apps    []policy.App                `json:"apps,omitempty"` // the node could run these apps with the files
	After   map[policy.App][]policy.App `json:"after,omitempty"`
	Each    []policy.App                `json:"each,omitempty"`    // these have "nodes: each"
	Dropped []policy.App                `json:"dropped,omitempty"` // the node defines these apps, and the files don't
	Waiting []policy.App                `json:"waiting,omitempty"` // their cleanups need a longer lease, and so a restart of the node

	Running    []RunningUnit `json:"running,omitempty"`
	Unreleased []string      `json:"unreleased,omitempty"` // units that the node has taken from systemd, and that the files no longer name

	Storage map[policy.App]string     `json:"storage,omitempty"` // the data that an app's keys fail to name
	Heirs   map[policy.App]policy.App `json:"heirs,omitempty"`   // for a dropped app, the new app that names its data

	First map[policy.App]appdata.Content `json:"first,omitempty"` // what the node has for each app whose data has no stamp yet

	// Refusals says why "regent apply" must not go on. Each text has the cause, and after the first full stop the way out.
	// Further lines list the places of a question.
	Refusals map[policy.App][]string `json:"refusals,omitempty"`

	Unanswered map[policy.App]string `json:"unanswered,omitempty"` // the refusal for each new unit that does not say where its data is

	Copies map[policy.App][]string `json:"copies,omitempty"` // the warnings for each app with the key copy_every; a list may be empty, but not nil
}

// Refuse adds to the Refusals.
func (s *Survey) Refuse(app policy.App, texts ...string) {
	if len(texts) > 0 {
		s.Refusals = put(s.Refusals, app, append(s.Refusals[app], texts...))
	}
}

// Ask adds to Unanswered.
func (s *Survey) Ask(app policy.App, text string) { s.Unanswered = put(s.Unanswered, app, text) }

// RunningUnit is a unit of the files that runs without regent.
type RunningUnit struct {
	App   policy.App `json:"app"`
	Unit  string     `json:"unit"`
	Stops bool       `json:"stops"` // a reload stops it
}

// Survey describes the files for which r was planned, without the hashes and without what only the machine knows.
func (r Reload) Survey(used, files *Config, inGo func(policy.App) bool) Survey {
	s := Survey{Specs: files.Specs, OtherLists: !policy.SameSpecs(used.Specs, r.Config.Specs)}
	advised := map[string]bool{}
	for _, c := range r.Changes {
		if c.Effect == NotApplied {
			advised[c.Advice] = true
		}
	}
	for _, a := range files.Apps {
		if a.HasWork() || inGo(a.Name) {
			s.Apps = append(s.Apps, a.Name)
		}
		if a.OnEachNode {
			s.Each = append(s.Each, a.Name)
		}
		if len(a.After) > 0 {
			s.After = put(s.After, a.Name, a.After)
		}
		if advised[adviceOnLease(a.Name)] || !slices.Equal(files.Together(a.Name), r.Config.Together(a.Name)) {
			s.Waiting = append(s.Waiting, a.Name)
		}
	}
	heirs := findHeirs(used, files)
	for _, a := range used.Apps {
		if _, stays := slices.BinarySearch(s.Apps, a.Name); a.HasWork() && !stays {
			s.Dropped = append(s.Dropped, a.Name)
			if heir := heirs.of(a); heir != "" {
				s.Heirs = put(s.Heirs, a.Name, heir)
			}
		}
	}
	return s
}

// dataPlace is a directory, or a volume with the file of its project.
type dataPlace struct {
	storage Storage
	compose string
}

func (a App) dataPlaces() []dataPlace {
	return convert(a.Data, func(s Storage) dataPlace {
		if s.IsVolume() {
			return dataPlace{s, a.Compose}
		}
		return dataPlace{storage: s}
	})
}

// heirs has the first new app of the files that names each place.
type heirs map[dataPlace]policy.App

func findHeirs(used, files *Config) heirs {
	h := heirs{}
	for _, a := range files.Apps {
		if _, known := used.App(a.Name); !known {
			for _, place := range a.dataPlaces() {
				h[place] = cmp.Or(h[place], a.Name)
			}
		}
	}
	return h
}

// of returns a new app that has a directory or a volume of a dropped app, or "".
func (h heirs) of(dropped App) policy.App {
	return cmp.Or(union(convert(dropped.dataPlaces(), func(place dataPlace) policy.App { return h[place] }))...)
}

// TakesUnit reports whether a node with this configuration takes a unit from systemd.
func (c *Config) TakesUnit(self node.Name, unit string) bool {
	return unit != "" && slices.ContainsFunc(c.Apps, func(a App) bool { return a.Unit == unit && c.MayRunOn(a.Name, self) })
}

// MayRunOn reports whether an app has the node in its list, or has no list.
func (c *Config) MayRunOn(app policy.App, n node.Name) bool {
	spec, distributed := c.Spec(app)
	return !distributed || slices.Contains(spec.Nodes(), n)
}

// IsSpecKey reports whether a key of a local app would belong to the specification if the app were distributed.
func IsSpecKey(key string) bool {
	return findKey(new(App).specKeys(), key[strings.LastIndex(key, ".")+1:]) != nil
}

// UnreleasedText says what happens to units that are no longer apps.
func UnreleasedText(units ...string) string {
	words := strings.ReplaceAll(strings.Join(units, " "), `\`, `\\`) // for a shell
	return fmt.Sprintf("regent keeps %s stopped, so that a boot can't start an instance on each machine. To undo that, run there: regent release %s", strings.Join(units, " and "), words)
}
