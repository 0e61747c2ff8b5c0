package config

// This file prints a configuration for "regent config show". The fields themselves print less: nodes compare hashes of
// those texts, also with nodes of older versions.

import (
	"strings"

	"github.com/regent/regent/policy"
)

// YAML returns c as one YAML file with all defaults. Two configurations give the same text if and
// only if they mean the same. If a default depends on how a node is started, a comment says how.
func (c *Config) YAML() string {
	keys := c.keys()
	explainAuto(findKey(keys, "lease"))
	explainAuto(findKey(keys, "kv_outage"))
	shared := c.sharedWhen()
	if shared != "" {
		findKey(keys, "defaults").show("{restart: " + string(shared) + "}")
	}
	findKey(keys, "apps").show(lines(c.Apps, func(a App) string {
		return line(string(a.Name), printKeys(c.shownKeys(&a, shared != "")))
	}))
	return document(printKeys(keys))
}

func (k *key) show(text string) { k.print = func() string { return text } }

// explainAuto turns a default that the field prints as a comment into the word, with that comment.
func explainAuto(k *key) {
	if text := k.print(); strings.HasPrefix(text, "# ") {
		k.show(auto + " " + text)
	}
}

// sharedWhen returns the word that "restart" needs under defaults, or "".
func (c *Config) sharedWhen() (word restartWhen) {
	for _, a := range c.Apps {
		if !c.needsSharedWhen(a) {
			continue
		}
		if a.Type == policy.Permanent && !a.Restart.Always {
			return restartOnFailure
		}
		word = restartAlways
	}
	return word
}

// needsSharedWhen reports whether only a word such as "always" under defaults can give an app its values.
// Inside an app, such a word does not go with another type or on_crash_loop.
func (c *Config) needsSharedWhen(a App) bool {
	if a.Restart.Always {
		return a.printedWhen() == ""
	}
	return c.Rules == policy.ErlangRules && a.MovesIfUnhealthy() // without the word, restart.max would be 0
}

func (c *Config) shownKeys(a *App, sharesWhen bool) []key {
	keys := a.keys()
	showAuto := func(k *key, applies bool) {
		if applies && k.print() == "" {
			k.show(auto)
		}
	}
	if a.OnEachNode {
		findKey(keys, "nodes").show(each)
	}
	showAuto(findKey(keys, "freeze"), !a.Local && a.Defined() && c.Freeze(*a).Bar == "")
	showAuto(findKey(keys, "start_timeout"), true)
	showAuto(findKey(keys, "max_lag"), len(a.Data) > 0)
	showAuto(findKey(keys, "database_copies"), a.CopyEvery > 0)
	showAuto(findKey(findKey(keys, "stop").keys, "timeout"), true)
	explainAuto(findKey(keys, "on_crash_loop"))
	if a.CopyEvery > 0 {
		findKey(keys, "copy_pause").show(a.CopyPause().String())
	}
	if a.Schedule.Zone == "" { // a job without the key gets a warning on a machine in another zone
		findKey(findKey(keys, "schedule").keys, "zone").show("UTC")
	}
	if a.Restart.Always { // the word stands for these keys, which would end the node if somebody copied one alone
		findKey(keys, "type").show("")
	}
	if a.printedWhen() != "" {
		findKey(keys, "on_crash_loop").show("")
	}
	restart := findKey(keys, "restart")
	showAuto(findKey(restart.keys, "when"), sharesWhen && !c.needsSharedWhen(*a))
	if a.restartIsAuto() {
		findKey(restart.keys, "max").show(auto)
		if a.Restart.Within == defaultRestart().Within {
			findKey(restart.keys, "within").show(auto)
		}
		if a.Restart.Backoff == defaultRestart().Backoff {
			findKey(restart.keys, "backoff").show(auto)
		}
	}
	restart.show(inline(restart.keys).print())
	return keys
}
