package workload

import (
	"fmt"

	"github.com/regent/regent/internal/procinfo"
	"github.com/regent/regent/manager/run"
)

// stateWatch is the promise that the node looks for the state of an instance, and once more after its end.
type stateWatch struct{ Definition }

// stateWatchOf leaves out jobs. The node can't tell the files of an app in Go from its own, so it looks only into its data.
func stateWatchOf(d Definition) []Resource {
	hasProcesses := Workload{body: bodyOf(d)}.HasProcesses()
	if d.Schedule.IsSet() || !hasProcesses && len(d.Data)+len(d.Mounts) == 0 {
		return nil
	}
	return []Resource{stateWatch{d}}
}

func (stateWatch) Refusal() error     { return nil }
func (stateWatch) Problems() Problems { return nil }

func (w stateWatch) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	i.VetoFreeze(func(pids []int) error {
		if file := procinfo.WritesRemotely(pids); file != "" { // only a kill closes it, which writes its pages and frees its locks
			return fmt.Errorf("it writes to %s on a network file system", file)
		}
		return nil
	})
	if h.WatchState == nil || s.Session == "" { // a local app never moves
		return nil, nil
	}
	end := h.WatchState(w.Definition, i)
	return func() error {
		end()
		return nil
	}, nil
}

// ProcessesOf returns the processes of an instance.
func (w Workload) ProcessesOf(i *run.Instance) []int {
	if !w.HasProcesses() {
		return nil
	}
	if pids := i.Processes(); len(pids) > 0 { // its cgroup also has those that went to the background
		return pids
	}
	if _, isCommand := w.body.(command); isCommand && i.PID() == 0 {
		return nil
	}
	return w.processes(i.PID())
}
