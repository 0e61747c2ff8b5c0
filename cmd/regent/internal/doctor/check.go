// Package doctor (not for users) checks a machine and a cluster, and says what is wrong and what to do. It changes
// nothing, except a key and a temporary file that test whether writes work.
package doctor

import (
	"fmt"
	"slices"
	"strings"

	"github.com/regent/regent/policy/trouble"
)

// Result is the result of a check.
type Result string

// Results of a check.
const (
	OK      Result = "ok"
	Warning Result = "warning" // it works, but should be fixed
	Failed  Result = "failed"  // a node or an app does not work
	Skipped Result = "skipped" // there was nothing to check
)

// Check is one check with its result.
type Check struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	Detail string `json:"detail"`
	Hint   string `json:"hint,omitempty"`

	Kind trouble.Kind `json:"kind,omitempty"` // set if the check shows a trouble of the status
}

// Report is the output of "doctor --json".
type Report struct {
	Schema int     `json:"schema"` // version of the format, always 1
	OK     bool    `json:"ok"`     // no check failed
	Checks []Check `json:"checks"`
}

// NewReport returns a report of these checks.
func NewReport(checks []Check) Report {
	anyFailed := slices.ContainsFunc(checks, func(c Check) bool { return c.Result == Failed })
	return Report{Schema: 1, OK: !anyFailed, Checks: checks}
}

func ok(name, format string, args ...any) Check {
	return Check{Name: name, Result: OK, Detail: fmt.Sprintf(format, args...)}
}

func warning(name, hint, format string, args ...any) Check {
	return Check{Name: name, Result: Warning, Detail: fmt.Sprintf(format, args...), Hint: hint}
}

func failed(name, hint, format string, args ...any) Check {
	return Check{Name: name, Result: Failed, Detail: fmt.Sprintf(format, args...), Hint: hint}
}

func skipped(name, format string, args ...any) Check {
	return Check{Name: name, Result: Skipped, Detail: fmt.Sprintf(format, args...)}
}

// Text returns the report for a terminal.
func (r Report) Text(oneLine func(string) string) string {
	var text strings.Builder
	for _, c := range r.Checks {
		fmt.Fprintf(&text, "%-8s %s: %s\n", c.Result, c.Name, oneLine(c.Detail))
		if c.Hint != "" {
			fmt.Fprintf(&text, "%-8s hint: %s\n", "", oneLine(c.Hint))
		}
	}
	return text.String()
}
