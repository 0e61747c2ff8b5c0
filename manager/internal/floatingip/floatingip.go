// Package floatingip holds the addresses of an app while the app runs. The kernel silences them when the node's
// process ends or its deadline passes: gate_linux.go says how.
package floatingip

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/regent/regent/manager/run"
	"github.com/regent/regent/policy/config"
)

// Holder takes the addresses before each instance, and removes them after it. It is a run.Cleanup, because every
// runner arranges its cleanup just before the start.
type Holder struct {
	run.Cleanup // the app's own; may be nil

	IPs      []config.FloatingIP
	Deadline func() time.Duration // when the node's lease ends, on the clock of samehost.Boottime
	Log      *slog.Logger
}

// Arrange implements run.Cleanup.
func (h *Holder) Arrange(i *run.Instance, s run.Start) (_ func() error, err error) {
	var cleanUp func() error
	if s.Session == "" {
		return nil, errors.New("an app with floating_ip must be distributed. Add it to the key distributed")
	} else if h.Cleanup == nil {
		i.AllowCleanup() // the node would not allow a cleanup that it does not know
	} else if cleanUp, err = h.Cleanup.Arrange(i, s); err != nil {
		return cleanUp, err
	}
	var taking errgroup.Group
	var holding sync.WaitGroup
	for _, ip := range h.IPs {
		taking.Go(func() error {
			hold, err := h.take(i, ip)
			if err == nil {
				holding.Go(hold)
			}
			return err
		})
	}
	return func() error {
		if holding.Wait(); cleanUp == nil {
			return nil
		}
		return cleanUp()
	}, taking.Wait()
}
