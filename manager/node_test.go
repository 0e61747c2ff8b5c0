package manager

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/embedded"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/internal/node/agent"
	"github.com/regent/regent/manager/internal/node/datadir"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/audit"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/kvtest"
)

// runAgent runs only the node's state machine, on a store in memory, until the end of the test.
func runAgent(t *testing.T, n *Node) {
	t.Helper()
	journal, err := agent.OpenJournal(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		defer journal.Close()
		n.agent.Run(t.Context(), machine.Config{Lease: n.plan.lease, Specification: n.plan.spec, Apps: n.opts.definitions().Configs()}, agent.Dependencies{
			Store: kvtest.New(), Journal: journal,
			Publish:  func(machine.Heartbeat, ...node.Name) error { return nil },
			Append:   func(context.Context, ...audit.Event) error { return nil },
			Save:     func(machine.Memory) error { return nil },
			KillAt:   func(machine.Instant) {},
			Conflict: func(policy.App) string { return "" },
		})
	})
}

func TestExitCodes(t *testing.T) {
	wrap := func(err error) error { return fmt.Errorf("come up: %w", err) }
	for _, c := range []struct {
		err      error
		external bool
		code     int
		hint     string
	}{
		{ErrOptions, false, ExitConfig, ""},
		{ErrConfig, false, ExitConfig, ""},
		{embedded.ErrOptions, false, ExitConfig, ""},
		{bus.ErrRefused, false, ExitRefused, "cookie"},
		{bus.ErrRefused, true, ExitRefused, "--creds"},
		{kv.ErrOtherCookie, true, ExitRefused, ""},
		{embedded.ErrDataDirInUse, false, ExitDuplicate, "runs on this machine already"},
		{fmt.Errorf("%w: %w", roster.ErrNameTaken, embedded.ErrPortTaken), false, ExitDuplicate, "runs on this machine already"},
		{embedded.ErrPortTaken, false, ExitFailed, "ports"},
		{embedded.ErrModeChanged, false, ExitFailed, "--data"},
		{datadir.ErrState, false, ExitFailed, "restore this file"},
		{bus.ErrUnreachable, false, ExitFailed, ""},
		{errors.New("anything"), false, ExitFailed, ""},
	} {
		e := exitFor(wrap(c.err), c.external)
		if e.Code != c.code || !strings.Contains(e.Hint, c.hint) || !strings.Contains(e.Reason, c.err.Error()) {
			t.Errorf("%v (external %t): %+v, want code %d, a hint with %q", c.err, c.external, e, c.code, c.hint)
		}
	}
}
