package procinfo

import "slices"

// Leftover is one look at a process that a run has left.
type Leftover struct {
	PID, Parent, Group int
	Asleep             bool
	Listens            bool   // it has a Unix socket on which it waits for clients
	Hidden             bool   // the node may not see its files, as those of ssh-agent without root
	Work               string // changes when it uses the processor, reads or writes
}

// Verdict says what a run has left.
type Verdict int

// The verdicts.
const (
	Work       Verdict = iota // something is not done yet
	Sleepers                  // daemons that do nothing, and whose sockets the node can't see
	IdleAgents                // daemons that only wait for clients, as those of gpg and ssh do
)

// Judge compares two looks. A process in the run's own group is no daemon. Any other one that sleeps may wait for a lock
// or a peer, so only a listening socket makes it an agent.
func Judge(before, now []Leftover, group int) Verdict {
	if len(now) == 0 || !slices.Equal(before, now) {
		return Work
	}
	verdict := IdleAgents
	for _, p := range now {
		servesAgent := slices.ContainsFunc(now, func(o Leftover) bool { return o.PID == p.Parent && o.Listens && o.Group == p.Group }) // as scdaemon does, unlike a command in tmux
		switch {
		case p.Group == group, !p.Asleep:
			return Work
		case p.Listens, servesAgent:
		case !p.Hidden, slices.ContainsFunc(now, func(o Leftover) bool { return o.Parent == p.PID }):
			return Work
		default:
			verdict = Sleepers
		}
	}
	return verdict
}
