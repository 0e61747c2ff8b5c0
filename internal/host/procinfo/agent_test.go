package procinfo

import "testing"

func TestJudge(t *testing.T) {
	const group = 10
	agent := Leftover{PID: 20, Parent: 1, Group: 20, Asleep: true, Listens: true}
	daemon := Leftover{PID: 30, Parent: 1, Group: 30, Asleep: true}
	childOf := func(p Leftover) Leftover {
		return Leftover{PID: p.PID + 1, Parent: p.PID, Group: p.Group, Asleep: true}
	}
	for name, c := range map[string]struct {
		left []Leftover
		want Verdict
	}{
		"gpg-agent":                      {[]Leftover{agent}, IdleAgents},
		"with scdaemon":                  {[]Leftover{agent, childOf(agent)}, IdleAgents},
		"a daemon without a socket":      {[]Leftover{agent, daemon}, Work},
		"ssh-agent without root":         {[]Leftover{{PID: 30, Group: 30, Asleep: true, Hidden: true}}, Sleepers},
		"a command in tmux":              {[]Leftover{agent, {PID: 21, Parent: 20, Group: 21, Asleep: true}}, Work},
		"a detached script that sleeps":  {[]Leftover{daemon, childOf(daemon)}, Work},
		"a command in the background":    {[]Leftover{agent, {PID: 11, Group: group, Asleep: true}}, Work},
		"an agent that waits for a disk": {[]Leftover{{PID: 20, Group: 20, Listens: true}}, Work},
		"no cgroup shows them":           {nil, Work},
	} {
		if got := Judge(c.left, c.left, group); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
	busy := agent
	if busy.Work = "more"; Judge([]Leftover{agent}, []Leftover{busy}, group) != Work {
		t.Error("an agent that works counts as idle")
	}
}
