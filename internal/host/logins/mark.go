// Package logins keeps work with its app. At "su -", "runuser -l" or "sudo -i", logind moves the process into the cgroup of a new
// login. If that process has the Mark of an app, the whole login belongs to the app:
//
//   - The node moves its processes back, so that limits, freezes and pauses reach them: Follow.
//   - Each kill and each proof also covers the logins that have not been emptied yet: Kill and Processes.
//
// A scope of the user's own systemd counts as a login too. tmux asks for one for each pane.
package logins

import (
	"slices"
	"strconv"
	"strings"
)

// Mark tells the processes of an app from all others. "su -" and "runuser -l" give a process another cgroup, user, session,
// environment and limits, and it may lose its parent and its files. But every process inherits its timer slack, and no login
// resets that. So the mark is a timer slack, in nanoseconds. 0 is no mark.
type Mark int

// The kernel clears the slack under a real-time policy, and a program may set its own. So the mark is also in a variable.
// pam_systemd reads this one, logind notes it for the login, and the login's processes get it again.
const (
	labelVariable = "XDG_SESSION_DESKTOP="
	labelPrefix   = "regent-"
)

// Label returns the environment with the mark in it. An app that sets the variable itself keeps its value.
func (m Mark) Label(env []string) []string {
	isSet := slices.ContainsFunc(env, func(v string) bool { return strings.HasPrefix(v, labelVariable) })
	if m == 0 || isSet {
		return env
	}
	return append(slices.Clip(env), labelVariable+labelPrefix+strconv.Itoa(int(m)))
}
