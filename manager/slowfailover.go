package manager

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime/trace"
	"time"

	"github.com/regent/regent/manager/internal/node/agent"
)

const (
	traceFile = "slow-failover.trace"
	// Recording costs CPU, and its start would delay a quick failover. So it begins only when a failover has lasted this long.
	traceAfter = 250 * time.Millisecond
)

// traceSlowFailovers records what the process does during a failover. It keeps the record if the failover was
// slower than forecast (policy/machine/slow.go).
func traceSlowFailovers(ctx context.Context, a *agent.Agent, dir string, log *slog.Logger) {
	var recorder *trace.FlightRecorder
	var saved uint64 // Status.SlowFailovers at the last trace
	var savedOnce bool
	for range a.Statuses(ctx) {
		if recorder == nil && a.Status().FailsOver && agent.Sleep(ctx, traceAfter) && a.Status().FailsOver {
			recorder = trace.NewFlightRecorder(trace.FlightRecorderConfig{MinAge: 15 * time.Second, MaxBytes: 8 << 20})
			_ = recorder.Start() // fails if the program has a recorder of its own
		}
		st := a.Status()
		ended := !st.FailsOver
		// Save at the first slow app, because the failover may never end. Save again at its end, for the later apps.
		if path := filepath.Join(dir, traceFile); st.SlowFailovers > saved && recorder != nil && recorder.Enabled() && (ended || !savedOnce) {
			if err := saveTrace(recorder, path); err != nil {
				log.Warn("can't save the trace of a slow failover", "err", err)
			} else if !savedOnce {
				log.Warn("this node has saved a trace of the slow failover", "hint", "to read it, run: go tool trace "+path)
			}
			saved, savedOnce = st.SlowFailovers, true
		}
		if ended {
			if recorder != nil {
				recorder.Stop()
			}
			recorder, saved, savedOnce = nil, st.SlowFailovers, false
		}
	}
	if recorder != nil {
		recorder.Stop()
	}
}

func saveTrace(recorder *trace.FlightRecorder, path string) error {
	f, err := os.OpenFile(path, os.O_CREATE|os.O_TRUNC|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	_, err = recorder.WriteTo(f)
	return errors.Join(err, f.Close())
}
