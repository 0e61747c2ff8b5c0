package osproc

import (
	"errors"
	"testing"
	"time"

	"github.com/regent/regent/manager/run"
)

// The disk on which the files of a start are written hangs. The start can be killed, and fails by itself.
func TestStartOnADiskThatHangs(t *testing.T) {
	for _, kill := range []bool{true, false} {
		hang := make(chan struct{})
		r := &Runner{
			Command: Command{Args: []string{"true"}}, Ledger: &ledger{}, Files: t.TempDir(),
			NATS: func(run.Start, string) (NATS, error) { <-hang; return NATS{}, nil },
		}
		t.Cleanup(func() { close(hang) })
		i := r.Start(run.Start{App: "web", Node: "n1@h"})
		if kill {
			i.Kill(errors.New("told to"))
		}
		select {
		case <-i.Done():
			if e := i.Exit(); e.Started || e.Err == nil {
				t.Errorf("it ended with %+v", e)
			}
		case <-time.After(filesMax + 5*time.Second):
			t.Error("it hangs")
		}
	}
}
