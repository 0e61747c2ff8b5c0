package leftover

import "testing"

func TestJudge(t *testing.T) {
	const group = 10
	agent := Process{PID: 20, Parent: 1, Group: 20, Asleep: true, Listens: true}
	daemon := Process{PID: 30, Parent: 1, Group: 30, Asleep: true}
	childOf := func(p Process) Process { return Process{PID: p.PID + 1, Parent: p.PID, Group: p.Group, Asleep: true} }
	for name, c := range map[string]struct {
		left []Process
		want Verdict
	}{
		"gpg-agent":                      {[]Process{agent}, IdleAgents},
		"with scdaemon":                  {[]Process{agent, childOf(agent)}, IdleAgents},
		"a daemon without a socket":      {[]Process{agent, daemon}, Work},
		"ssh-agent without root":         {[]Process{{PID: 30, Group: 30, Asleep: true, Hidden: true}}, Sleepers},
		"a command in tmux":              {[]Process{agent, {PID: 21, Parent: 20, Group: 21, Asleep: true}}, Work},
		"a detached script that sleeps":  {[]Process{daemon, childOf(daemon)}, Work},
		"a command in the background":    {[]Process{agent, {PID: 11, Group: group, Asleep: true}}, Work},
		"an agent that waits for a disk": {[]Process{{PID: 20, Group: 20, Listens: true}}, Work},
		"no cgroup shows them":           {nil, Work},
	} {
		if got := Judge(c.left, c.left, group); got != c.want {
			t.Errorf("%s: got %d, want %d", name, got, c.want)
		}
	}
	busy := agent
	if busy.Work = "more"; Judge([]Process{agent}, []Process{busy}, group) != Work {
		t.Error("an agent that works counts as idle")
	}
}
