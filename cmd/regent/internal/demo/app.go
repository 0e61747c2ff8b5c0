package demo

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/node"
)

// entry is a line of the app's log.
type entry struct {
	Time      time.Time `json:"time"`
	Event     string    `json:"event"` // start, tick or stop
	Node      node.Name `json:"node"`
	Epoch     uint64    `json:"epoch"`
	StartType string    `json:"start_type"`
	From      node.Name `json:"from"`
	PID       int       `json:"pid"`
}

// App is the app that the nodes of the demo run. It writes to the log when it starts, every 50 ms,
// and when ctx ends. It returns an error if the log is missing, so it never outlives the demo.
func App(ctx context.Context, log string) error {
	epoch, err := strconv.ParseUint(os.Getenv("REGENT_EPOCH"), 10, 64)
	if err != nil {
		return fmt.Errorf("REGENT_EPOCH: %w", err)
	}
	e := entry{
		Node: node.Name(os.Getenv("REGENT_NODE")), Epoch: epoch, PID: os.Getpid(),
		StartType: os.Getenv("REGENT_START_TYPE"), From: node.Name(os.Getenv("REGENT_START_FROM")),
	}
	err = e.append(log, "start")
	for err == nil {
		if !async.Sleep(ctx, 50*time.Millisecond) {
			return e.append(log, "stop")
		}
		err = e.append(log, "tick")
	}
	return err
}

// append uses a single write, so that the lines of two processes never mix.
func (e entry) append(log, event string) error {
	e.Time, e.Event = time.Now().UTC(), event
	f, err := os.OpenFile(log, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		return err
	}
	return errors.Join(json.NewEncoder(f).Encode(e), f.Close())
}

// instance is one run of the app.
type instance struct {
	entry    // the instance's first log line
	lastSeen time.Time
	stopped  bool // the instance has logged a clean stop
}

func (in instance) String() string {
	how := in.StartType
	if in.From != "" {
		how += " from " + string(in.From)
	}
	return fmt.Sprintf("%s (%s, epoch %d, pid %d)", in.Node, how, in.Epoch, in.PID)
}

// readLog returns the instances in the order of their starts.
func readLog(path string) (all []instance, err error) {
	text, err := os.ReadFile(path)
	text = text[:bytes.LastIndexByte(text, '\n')+1] // the app may be writing the last line
	for line := range bytes.Lines(text) {
		var e entry
		if err := json.Unmarshal(line, &e); err != nil {
			return nil, fmt.Errorf("read the app's log: %q: %w", line, err)
		}
		i := slices.IndexFunc(all, func(in instance) bool { return in.PID == e.PID && in.Epoch == e.Epoch })
		if i < 0 {
			i, all = len(all), append(all, instance{entry: e})
		}
		all[i].lastSeen, all[i].stopped = e.Time, e.Event == "stop"
	}
	return all, err
}

// checkOrder checks that each instance started after the end of the one before, with a higher epoch.
func checkOrder(all []instance) error {
	var before instance
	for _, in := range all {
		if in.Time.Before(before.lastSeen) {
			return fmt.Errorf("two instances ran at once: %s and %s", before, in)
		}
		if in.Epoch <= before.Epoch {
			return fmt.Errorf("the epoch did not grow: %s came after %s", in, before)
		}
		before = in
	}
	return nil
}
