package checkers

import (
	"fmt"
	"time"

	"github.com/regent/regent/tests/chaos/trace"
)

// Overlap is a period in which two instances of one app had running processes.
type Overlap struct {
	First, Second *trace.Instance
	Length        time.Duration
}

func (o Overlap) String() string {
	return fmt.Sprintf("%s ran for %v beside %s", o.Second, o.Length, o.First)
}

// Together lists the periods in which two instances of one app ran at once.
func (h *History) Together() (all []Overlap) {
	for i, a := range h.Instances {
		for _, b := range h.Instances[i+1:] {
			if b.App != a.App {
				continue
			}
			length := min(h.end(a), h.end(b)).Sub(b.Begin())
			if length <= 0 {
				continue
			}
			all = append(all, Overlap{First: a, Second: b, Length: length})
		}
	}
	return all
}

// Orphan is a child process that outlived the main process of its app.
type Orphan struct {
	Of     *trace.Instance
	Length time.Duration
}

// Orphans lists the child processes that outlived the main process of their app by more than the
// grace period.
func (h *History) Orphans(grace time.Duration) (all []Orphan) {
	for _, in := range h.Instances {
		lead, ok := in.Leading()
		if !ok || lead.End == 0 {
			continue
		}
		for _, p := range in.Procs {
			end := p.End
			if end == 0 {
				end = h.Now
			}
			if length := end.Sub(lead.End); length > grace {
				all = append(all, Orphan{in, length})
			}
		}
	}
	return all
}

// Gap is the period between the end of one instance and the start of the next.
type Gap struct {
	Before, After *trace.Instance
	Length        time.Duration
}

// Gaps lists the periods in which no node ran the app.
func (h *History) Gaps(app string) (all []Gap) {
	var last *trace.Instance
	for _, in := range h.Instances {
		if in.App != app {
			continue
		}
		if last != nil && h.end(last) < in.Begin() {
			all = append(all, Gap{last, in, in.Begin().Sub(h.end(last))})
		}
		if last == nil || h.end(in) > h.end(last) {
			last = in
		}
	}
	return all
}
