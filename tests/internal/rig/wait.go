package rig

import (
	"regexp"
	"testing"

	"github.com/regent/regent/tests/kit/scope"
)

// Slow skips a test that is slow and covers a rare case. SLOW=1 runs it, and so does the night.
func Slow(t testing.TB) {
	t.Helper()
	scope.Slow(t)
}

// slowNotice matches the lines that regent prints only if something takes more than two seconds. A store that
// does not answer counts as slow only if its answer comes in the end.
var slowNotice = regexp.MustCompile(`(?m)^(regent: waiting for |hint: press Ctrl-C |(Note:\n)?  \S+: the search for its files has ended early|regent: .*(waiting for JetStream|runs here now)|` +
	`regent: .*can't use the records: (no answer from JetStream|the voters are not ready yet).*\nregent: .*NATS answers again).*\n?`)

// WithoutSlowNotices removes the lines that a command adds to its output on a slow machine.
func WithoutSlowNotices(output string) string { return slowNotice.ReplaceAllString(output, "") }

// unavailable matches the refusals of a cluster that boots, elects a leader, or is too busy to answer.
var unavailable = regexp.MustCompile(`no cluster|bucket does not exist|no quorum|no answer|does not answer|no such node is running|no responders|temporarily unavailable|deadline exceeded`)

// IsUnavailable reports whether a command has failed only because the cluster does not answer yet. A test may then repeat it.
func IsUnavailable(output string) bool { return unavailable.MatchString(output) }

// Check fails the test if there is an error.
func Check(t testing.TB, errs ...error) {
	t.Helper()
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}
