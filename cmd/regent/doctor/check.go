// Package doctor checks a machine and a cluster, and says what is wrong and what to do. It changes
// nothing, except the key that tests whether writes work.
package doctor

import (
	"fmt"
	"slices"
)

// Result is the result of a check.
type Result string

// Results of a check.
const (
	OK      Result = "ok"
	Warning Result = "warning" // it works, but should be fixed
	Failed  Result = "failed"  // a node would not work
	Skipped Result = "skipped" // there was nothing to check
)

// Check is one check with its result.
type Check struct {
	Name   string `json:"name"`
	Result Result `json:"result"`
	Detail string `json:"detail"`
	Hint   string `json:"hint,omitempty"`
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
