package config

// This file finds keys of kernel in other places. Such a key has no effect, and without
// "distributed" an app runs on every node.

import (
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// stray is a key that looks like one of kernel, but may be an app's own setting.
type stray struct {
	key, section string
	value        tree.Value
}

// isKernelKey reports whether a name is a key of kernel, and too special for an application.
func isKernelKey(name string) bool {
	return slices.Contains([]string{"distributed", "net_ticktime", syncPrefix + "mandatory", syncPrefix + "optional", syncPrefix + "timeout"}, name)
}

func resembles(name, known string) bool {
	return MostSimilar(strings.ToLower(name), []string{known}) != ""
}

func (d *decoder) misplaced(report func(Position, string, ...any) *Diagnostic, s stray) {
	e := report(s.value.At, "%s has no effect in %s", tree.Clip(s.key), tree.Clip(s.section))
	switch e.Hint = "in Erlang it belongs directly in the section kernel, in YAML at the top of the file"; {
	case s.section != "kernel" && resembles(s.section, "kernel") && s.value.Erlang:
		e.Hint = "did you mean kernel?"
	case s.key != "distributed" && resembles(s.key, "distributed"):
		e.Hint = "did you mean distributed, in the section kernel?"
	case s.key == "distributed" && s.value.Erlang:
		e.Hint = "it belongs directly in the section kernel: [{kernel, [{distributed, [...]}]}]"
	}
}

// findStrays looks at a setting that regent only passes on to an app.
func (d *decoder) findStrays(section string, p tree.Pair) {
	if slices.Contains(inKernel, p.Key.Text) && resembles(section, "kernel") {
		report := d.warnf // the app "kennel" may have a setting "sync"
		if isKernelKey(p.Key.Text) || p.Key.Text == "permissions" {
			report = d.errorf
		}
		d.misplaced(report, stray{p.Key.Text, section, p.Value})
		return
	}
	tree.Value{Pairs: []tree.Pair{p}}.Walk(func(key string, v tree.Value) { d.noteStray(stray{key, section, v}) })
}

func (d *decoder) noteStray(s stray) {
	suspect := isKernelKey(s.key) || s.key == "permissions" || len(s.key) > 8 && resembles(s.key, "distributed")
	if suspect && len(d.strays) < maxReports {
		d.strays = append(d.strays, s)
	}
}

const outerList = "the outer list"

// checkStrays judges by the values, because apps may have settings with these names. It only warns where that may be so.
func (d *decoder) checkStrays(c *Config) {
	for _, s := range d.strays {
		var listsNodes, namesApp, namesLocalApp bool
		for _, entry := range s.value.Items {
			entry.Walk(func(_ string, v tree.Value) {
				listsNodes = listsNodes || entry.Kind >= tree.List && strings.Contains(v.Text, "@")
			})
		}
		s.value.Walk(func(key string, v tree.Value) {
			_, permitted := c.App(policy.App(key))
			a, named := c.App(policy.App(v.Text))
			namesApp = namesApp || permitted && (v.Text == "true" || v.Text == "false")
			namesLocalApp = namesLocalApp || named && a.Local
		})
		ofNoApp := s.section == outerList || resembles(s.section, "kernel")
		hidesList := listsNodes && resembles(s.key, "distributed")
		hidesOther := s.key == "permissions" && namesApp || isKernelKey(s.key) && s.key != "distributed"
		switch {
		case hidesList && (namesLocalApp || ofNoApp && len(c.Specs) == 0), hidesOther && ofNoApp:
			d.misplaced(d.errorf, s)
		case hidesList, hidesOther:
			d.misplaced(d.warnf, s)
		}
	}
}
