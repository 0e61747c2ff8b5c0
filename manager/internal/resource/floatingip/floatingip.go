// Package floatingip holds the addresses of an app while the app runs. The kernel silences them when the node's
// process ends or its deadline passes: gate_linux.go says how.
package floatingip

import (
	"errors"
	"log/slog"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
)

// Finding is what Watch knows about the addresses of one app.
type Finding struct {
	policy.ReachFinding
	SecondHolder string // names another machine that answers for an address which this node holds
}

// IfSecondHolder is the advice for a Finding with a SecondHolder.
const IfSecondHolder = "Remove the address there"

// Holder takes the addresses before each instance, and removes them after it.
type Holder struct {
	IPs      []config.FloatingIP
	Deadline func() time.Duration // when the node's lease ends, on the clock of samehost.Boottime
	Log      *slog.Logger
}

// Take adds the addresses. They are removed when the instance is gone or killed, also after an error.
func (h *Holder) Take(i *run.Instance, s run.Start) (awaitRemoval func() error, _ error) {
	if s.Session == "" {
		return nil, errors.New("an app with floating_ip must be distributed. Give it the key nodes")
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
	return func() error { holding.Wait(); return nil }, taking.Wait()
}
