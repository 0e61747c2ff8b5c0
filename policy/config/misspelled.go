package config

// This file finds the names of nodes, apps and keys that are probably typos.

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// IsUnlisted reports whether a node is in no app's list and is no voter, although some app is distributed.
func (c *Config) IsUnlisted(self node.Name) bool {
	return len(c.Specs) > 0 && !slices.Contains(c.DistributedNodes(), self) && !slices.Contains(c.Servers, self) && c.Arbiter != self
}

// SuggestNode returns a sentence with the listed node that was probably meant, or else with the listed nodes.
func SuggestNode(name node.Name, listed []node.Name) string {
	near := slices.DeleteFunc(slices.Clone(listed), func(n node.Name) bool { return n.Base() != name.Base() })
	if len(near) == 0 {
		near = slices.DeleteFunc(slices.Clone(listed), func(n node.Name) bool { return n.Host() != name.Host() })
	}
	if len(near) == 1 {
		return fmt.Sprintf("Did you mean %s?", near[0])
	}
	if similar := MostSimilar(string(name), convert(listed, plain)); similar != "" {
		return fmt.Sprintf("Did you mean %s?", similar)
	}
	const shownMax = 10
	return "The listed nodes include " + join(listed[:min(len(listed), shownMax)], plain) + "."
}

// misspelledApp is about an app with a command and no list, whose name resembles that of an app with a list and no command.
func misspelledApp(name policy.App, similar string, at Position) Diagnostic {
	return Diagnostic{
		Position: at,
		Message:  fmt.Sprintf("%s is in distributed but has no command, and %s has a command but is not in distributed. Did you mean %[2]s?", similar, name),
		Hint:     "use the same name in distributed and in apps. If they are two apps, give " + string(name) + " the key nodes",
	}
}

// isOtherWord reports whether a short name is no typo of a similar key. Two edits turn almost any three letters into any others.
func isOtherWord(name, key string) bool {
	return len(name) <= 3 && len(key) <= 3 && strings.Trim(strings.ToLower(name), key) != "" && editDistance(name, key) > 1
}
