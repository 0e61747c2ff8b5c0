package unit

// What happens to the units that would have stopped with an app's unit? systemd does not notice a freeze, and passes a
// kill on only through BindsTo. A successor may start in a moment, so the node halts these units itself.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/systemd"
)

// boundEvery is how often the node looks for a bound unit that has started during a freeze.
const boundEvery = 500 * time.Millisecond

// stopsWith has the properties that name the units to which systemd passes a stop on.
var stopsWith = []string{"BoundBy", "ConsistsOf", "RequiredBy", "RequisiteOf", "PropagatesStopTo"}

// Deputize does for a frozen unit what systemd can't, until ctx ends. After an error, the unit must be killed.
func Deputize(ctx context.Context, name string) error {
	work, ctx := errgroup.WithContext(ctx)
	work.Go(func() error { return FeedWatchdog(ctx, name) })
	work.Go(func() error { return holdBound(ctx, name) })
	return work.Wait()
}

// HaltBound halts the units that are bound to a killed one. If systemd refuses, nothing is left to try.
func HaltBound(name string) {
	_ = withService(context.Background(), name, systemd.WorkMax, func(s conn) error { return s.haltBound(map[string]bool{}) })
}

// holdBound keeps the bound units stopped until ctx ends, and starts them again after a thaw.
func holdBound(ctx context.Context, name string) error {
	halted := map[string]bool{}
	for ctx.Err() == nil {
		err := withService(ctx, name, systemd.Forever, func(s conn) error { return s.haltBound(halted) })
		if err != nil && ctx.Err() == nil {
			return err
		}
		async.Sleep(ctx, boundEvery)
	}
	isThawed := disk.Missing(bolt.Of(name)) && !disk.Missing(systemd.Condition.Of(name)) // the second dies with the stand-in
	if !isThawed || len(halted) == 0 {
		return nil
	}
	return withService(context.Background(), name, systemd.WorkMax, func(s conn) error {
		for other, wasWanted := range halted {
			if wasWanted {
				_ = s.Other(other).Start(systemd.Replace) // systemd logs why a start fails
			}
		}
		return nil
	})
}

// haltBound adds to halted each unit that it halts. The value is false for one that was already stopping.
func (s conn) haltBound(halted map[string]bool) error {
	bound, err := s.bound()
	if err != nil {
		return err
	}
	var refusals []error
	for _, name := range bound {
		other := s.other(name)
		g, err := other.Glance()
		if err != nil {
			return err
		}
		_, known := halted[name]
		isStopping := g.Active == "deactivating"
		if g.Active == "inactive" || g.Active == "failed" || isStopping && known {
			continue
		}
		halted[name] = !isStopping
		if err := other.halt(g); err != nil {
			refusals = append(refusals, fmt.Errorf("%s is bound to %s, and can't be stopped: %w", name, s.Name, err))
		}
	}
	return errors.Join(refusals...)
}

// halt ends a unit's processes at once, as the app's own would end. The stop keeps systemd from restarting the unit.
func (s conn) halt(g systemd.Glance) error {
	kind, _ := systemd.ServiceProperty[string](s.Conn, "Type") // other kinds of units have none
	refusal := s.Stop(systemd.Alone)                           // Replace could pass the stop back to the app
	stopIsItsWork := kind == "oneshot" && g.Active != "activating" || filepath.Ext(s.Name) == ".mount"
	if !stopIsItsWork {
		_ = s.Kill() // fails if the unit has no process
	}
	return refusal
}

// bound returns the units that a stop of this one would stop too, also through other units.
func (s conn) bound() ([]string, error) {
	node, err := s.UnitOf(os.Getpid())
	if err != nil {
		return nil, err
	}
	triggers, err := systemd.UnitProperty[[]string](s.Conn, "TriggeredBy")
	if err != nil {
		return nil, err
	}
	spared := append(onlySockets(triggers), node)
	isSpared := func(name string) bool {
		isApp := !disk.Missing(dropInOf(name)) // the node freezes or kills it by its own rules
		isAux := strings.HasPrefix(name, systemd.AuxUnit("").Of(s.Name))
		return isApp || isAux || slices.Contains(spared, name) || bootTarget.MatchString(name)
	}
	all := reach(s.Name, func(name string) (next []string) {
		for _, property := range stopsWith {
			names, _ := systemd.UnitProperty[[]string](s.Other(name), property) // an older systemd lacks some
			next = append(next, names...)
		}
		return slices.DeleteFunc(next, isSpared)
	})
	hasNoWork := func(name string) bool {
		return name == s.Name || filepath.Ext(name) == ".target" || filepath.Ext(name) == ".slice"
	}
	return slices.DeleteFunc(all, hasNoWork), nil
}
