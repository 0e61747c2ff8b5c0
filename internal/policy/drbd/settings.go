package drbd

import (
	"fmt"
	"slices"
	"strings"
)

// A Setting is an option of a resource, with its safe value.
type Setting struct{ Section, Option, Value string }

// Line returns what to add to the resource's file.
func (s Setting) Line() string { return fmt.Sprintf("%s { %s %s; }", s.Section, s.Option, s.Value) }

var fencing = Setting{"disk", "fencing", "resource-and-stonith"}

// safe lists the settings on which the rules rely. All but fencing are DRBD's defaults.
var safe = []Setting{
	fencing,
	{"disk", "on-io-error", "detach"},
	{"net", "protocol", "C"},
	{"net", "allow-two-primaries", "no"},
	{"net", "after-sb-0pri", "disconnect"},
	{"net", "after-sb-1pri", "disconnect"},
	{"net", "after-sb-2pri", "disconnect"},
	{"net", "always-asbp", "no"},
	{"net", "rr-conflict", "disconnect"},
	{"net", "on-congestion", "block"},
	{"options", "on-no-data-accessible", "io-error"},
}

// Missing reads the output of "drbdsetup show RESOURCE", and lists the safe settings that the resource lacks.
// That output has the options of the disk only while it is attached, and those of the net only unless it is StandAlone.
// It never has the handlers.
func Missing(show string) []Setting {
	values := map[string]string{fencing.Option: "dont-care"}
	for line := range strings.Lines(show) {
		statement, _, _ := strings.Cut(line, ";")
		if words := strings.Fields(statement); len(words) == 2 {
			values[words[0]] = words[1]
		}
	}
	return slices.DeleteFunc(slices.Clone(safe), func(s Setting) bool {
		value, set := values[s.Option]
		return !set || value == s.Value
	})
}
