//go:build linux

package integration

import (
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// Each source prints a word that the file does not have.
const appsThatPrint = `
apps:
  crasher: {command: [sh, say, crash], restart: {max: 1, backoff: 1h}, nodes: [node1@lxw]}
  unready: {command: [sleep, "1000"], ready: {exec: [sh, say, ready], timeout: 1m}, start_timeout: 1h, nodes: [node1@lxw]}
  unhealthy: {command: [sleep, "1000"], health: {exec: [sh, say, health], interval: 200ms, timeout: 1m, retries: 1000}, nodes: [node1@lxw]}
  unfit: {command: [sleep, "1000"], eligible: {exec: [sh, say, fit], interval: 1s, timeout: 1m}, nodes: [node1@lxw]}
  unheard: {command: [sleep, "1000"], announce: {command: [sh, say, dns]}, nodes: [node1@lxw]}
  untidy: {command: ["false"], cleanup: {command: [sh, say, tidy], timeout: 10s, on_failure: block}, nodes: [node1@lxw]}
  report: {command: [sh, say, job], schedule: {cron: "0 0 29 2 *"}, nodes: [node1@lxw]}
`

func TestOutputReachesOnlyThoseWhoMayReadLogs(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Write("say", `echo "SECRET-$1" >&2; exit 3`)
	client := m.Configure("one.yaml", "lease: 70s\nservers: [node1@lxw]"+appsThatPrint, "node1@lxw")["node1@lxw"]
	words := map[string]string{"crasher": "crash", "unready": "ready", "unhealthy": "health", "unfit": "fit", "unheard": "dns", "untidy": "tidy", "report": "job"}
	var starts []string
	for app := range words {
		starts = append(starts, "--start", app)
	}
	node := m.beginNode1(starts...)
	m.awaitEvent(client, "app_started", "")
	m.prints("cookie", "creds", "--role", "viewer", "--name", "vera", "--dir", "vera")
	m.prints("cookie", "creds", "--role", "operator", "--name", "otto", "--dir", "otto")
	wait.For(t, "the job fails", func() bool { return m.Run("trigger", "report", "--wait").Code == 3 })

	sees := func(app string, command ...string) {
		t.Helper()
		line := regexp.MustCompile(`(?m)^ *` + app + ` on node1@lxw, last lines.* SECRET-` + words[app] + `$`)
		wait.Seeing(t, strings.Join(command, " ")+" has the last lines of "+app, func() (string, bool) {
			r := m.Run(command...)
			return r.Out + r.ErrOut, line.MatchString(r.Out + r.ErrOut)
		})
	}
	for app := range words {
		sees(app, "why", app, "--creds", "otto")
		sees(app, "status", "--check", "--creds", "otto")
	}
	sees("unready", "start", "unready", "--timeout", "2s")
	sees("untidy", "reset", "untidy")

	forAll := [][]string{{"status"}, {"status", "--json"}, {"status", "--check", "--json"}, {"events"}, {"events", "--json"}}
	forViewers := append([][]string{{"status", "--check"}, {"doctor"}}, forAll...)
	for app := range words {
		forViewers = append(forViewers, []string{"why", app}, []string{"why", app, "--json"})
	}
	for _, command := range forViewers {
		r := m.Run(append(command, "--creds", "vera")...)
		if r.Out == "" || strings.Contains(r.Out+r.ErrOut, "SECRET") || strings.Contains(r.ErrOut, "role") {
			t.Errorf("%v as a viewer: %+v", command, r)
		}
	}
	for _, command := range forAll {
		if r := m.Run(command...); r.Out == "" || strings.Contains(r.Out, "SECRET") {
			t.Errorf("%v with the cookie: %+v", command, r)
		}
	}
	if log := node.Stderr(); strings.Contains(log, "Permissions Violation") || strings.Contains(log, "Publish Violation") {
		t.Errorf("a viewer has asked for the log:\n%s", log)
	}

	t.Log("the lines of a job and of a cleanup outlast the node")
	node.Terminate()
	m.beginNode1(starts...)
	sees("report", "why", "report")
	sees("untidy", "why", "untidy")
}
