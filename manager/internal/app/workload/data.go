package workload

import (
	"context"
	"slices"
	"strings"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/config"
)

// data is the promise that the app starts only on its own data. It comes after the disks, and before all that others can see.
type data struct{ Definition }

// dataOf gives every app this resource: one that has lost the key "data" may still have a record.
func dataOf(d Definition) []Resource { return []Resource{data{d}} }

// stamped returns the directories that get a stamp.
func (d Definition) stamped() (dirs []storage.Dir) {
	for _, m := range d.Mounts {
		if !m.Disposable && !slices.Contains(strings.Split(m.Options, ","), "ro") {
			dirs = append(dirs, storage.Dir{Name: m.Path, Locate: d.locator(config.Storage(m.Path)), Mount: true})
		}
	}
	except := d.except()
	for _, s := range d.Data {
		dirs = append(dirs, storage.Dir{
			Name: string(s), Locate: d.locator(s), MaxLag: d.MaxLag,
			Late: disks{d}.groupMayAttach() && d.CopyEvery == 0, Kept: d.CopyEvery > 0, Except: except,
		})
	}
	return dirs
}

func (d Definition) locator(s config.Storage) func(context.Context) (string, error) {
	if s.IsVolume() {
		return d.volumeLocator(s)
	}
	return func(context.Context) (string, error) { return string(s), nil }
}

func (data) Refusal() error { return nil }

// Problems leaves out the stamps, because they depend on the store. A standby judges them with VisibleData.
func (d data) Problems() Problems { return d.volumeProblems() }

func (d data) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	if h.Stamps == nil {
		return nil, nil
	}
	if err := d.checkBeforeStamps(h, i, s); err != nil {
		return nil, err
	}
	d.Runs = true
	return h.Stamps.Take(i, s, d.stamped())
}

func (d data) checkBeforeStamps(h Host, i *run.Instance, s run.Start) error {
	if err := d.checkProject(i.Ending()); err != nil {
		return err
	}
	if len(d.Data) > 0 && !h.Stamps.IsLastOwner(s.App) {
		return d.checkStart(i.Ending())
	}
	return nil
}

// checkStart comes before the stamps of a new owner. A node that can't run the app must not outdate the data of one that can.
func (d data) checkStart(ctx context.Context) error {
	var err error
	if !async.Receive(ctx, async.Go(func() { err = Of(d.Definition).Problems().OfStart().Err() })) { // a disk may hang
		return context.Cause(ctx)
	}
	return err
}

// VisibleData returns the directories that a node can judge without a start.
func (w Workload) VisibleData() []storage.Dir {
	return slices.DeleteFunc(w.def.stamped(), func(d storage.Dir) bool { return d.Mount })
}

// HasStamps reports whether a start judges any directory.
func (w Workload) HasStamps() bool { return len(w.def.stamped()) > 0 }
