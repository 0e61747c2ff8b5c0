package warden

import (
	"log/slog"
	"time"

	"github.com/regent/regent/manager/run/samehost"
)

// Options configure a Client. All fields but Cgroup and Required are required.
type Options struct {
	Run    AgentRun
	Groups *samehost.Groups // the list that other processes of this host read
	Renew  time.Duration    // how long a warden may be silent, and how long app starts wait for a new one
	Late   time.Duration    // how late a timer may fire
	Log    *slog.Logger

	// Required: start no apps while there is no warden. Otherwise they start after Renew, protected
	// only by the lease and the kernel timer.
	Required bool
	// Cgroup is the name of a directory below the agent's own cgroup. Each app gets a cgroup in it,
	// if the system allows that. Empty: no cgroups.
	Cgroup string
}
