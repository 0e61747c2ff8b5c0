package workload

import (
	"fmt"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/manager/internal/app/run"
)

// stateWatch is the promise that the node looks for the state of an instance, and once more after its end.
type stateWatch struct{ Definition }

// stateWatchOf gives every app this resource: one that has become a job may still have stranded state in its record.
func stateWatchOf(d Definition) []Resource { return []Resource{stateWatch{d}} }

// MayHaveState is false for a job. The node can't tell the files of an app in Go from its own, so it looks only into its data.
func (w Workload) MayHaveState() bool {
	return !w.def.Schedule.IsSet() && (w.HasProcesses() || len(w.def.Data)+len(w.def.Mounts) > 0)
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
	if end == nil {
		return nil, nil
	}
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
