package demo

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"time"
)

// history is the app's log, in the order in which it was written.
type history []entry

// readLog reads the log. It ignores an incomplete last line.
func readLog(path string) (history, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("read the app's log: %w", err)
	}
	var h history
	for line := range bytes.Lines(text) {
		if !bytes.HasSuffix(line, []byte("\n")) {
			break
		}
		var e entry
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("read the app's log: %q: %w", line, err)
		}
		h = append(h, e)
	}
	return h, nil
}

// instance is one run of the app, with its first and last line in the log.
type instance struct {
	first, last entry
	stopped     bool // it was asked to stop, and logged that
}

// instances returns the runs of the app in the order of their starts.
func (h history) instances() []instance {
	var runs []instance
	for _, e := range h {
		i := slices.IndexFunc(runs, func(r instance) bool { return r.first.PID == e.PID && r.first.Epoch == e.Epoch })
		if i < 0 {
			runs = append(runs, instance{first: e})
			i = len(runs) - 1
		}
		runs[i].last = e
		runs[i].stopped = e.Event == stopped
	}
	return runs
}

// startsAfter returns the instances that started after t.
func (h history) startsAfter(t time.Time) []instance {
	return slices.DeleteFunc(h.instances(), func(r instance) bool { return !r.first.Time.After(t) })
}

// overlap finds two instances that ran at the same time.
func (h history) overlap() (a, b instance, found bool) {
	runs := h.instances()
	for i, a := range runs {
		for _, b := range runs[i+1:] {
			if b.first.Time.Before(a.last.Time) {
				return a, b, true
			}
		}
	}
	return instance{}, instance{}, false
}

// epochsGrow reports whether each instance has a higher epoch than all earlier ones.
func (h history) epochsGrow() bool {
	var last uint64
	for _, r := range h.instances() {
		if r.first.Epoch <= last {
			return false
		}
		last = r.first.Epoch
	}
	return true
}

func (r instance) String() string {
	text := fmt.Sprintf("%s (%s, epoch %d, pid %d)", r.first.Node, r.first.StartType, r.first.Epoch, r.first.PID)
	if r.first.From != "" {
		text = fmt.Sprintf("%s (%s from %s, epoch %d, pid %d)", r.first.Node, r.first.StartType, r.first.From, r.first.Epoch, r.first.PID)
	}
	return text
}
