package workload

import "github.com/regent/regent/manager/internal/app/run"

// escapeWatch is the promise that the node looks for work that an instance hands to a daemon.
type escapeWatch struct{ Definition }

// escapeWatchOf gives every app this resource: one that has become a Compose project may still have such work in its record.
func escapeWatchOf(d Definition) []Resource { return []Resource{escapeWatch{d}} }

// MayEscape is true for a command and a unit. A job may use a daemon, because each of its runs begins only once.
func (w Workload) MayEscape() bool {
	switch w.body.(type) {
	case command, unit:
		return !w.def.Schedule.IsSet()
	}
	return false
}

func (escapeWatch) Refusal() error     { return nil }
func (escapeWatch) Problems() Problems { return nil }

func (w escapeWatch) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	if h.WatchEscapes == nil || s.Session == "" { // a local app never moves
		return nil, nil
	}
	end := h.WatchEscapes(w.Definition, i)
	if end == nil {
		return nil, nil
	}
	return func() error {
		end()
		return nil
	}, nil
}
