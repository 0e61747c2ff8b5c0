package workload

import (
	"slices"
	"time"

	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// copyBar is the promise that no copy replaces the data of this app while an instance may use it. It comes before the stamps.
type copyBar policy.App

// copyBarsOf covers the whole group, because any member may use the data. The data of a job is in use only during its own runs.
// An app gets its bars also without the key "copy_every", which comes and goes without a restart.
func copyBarsOf(d Definition) (bars []Resource) {
	if len(d.Data) > 0 {
		bars = append(bars, copyBar(d.Name))
	}
	for _, name := range d.Config.Together(d.Name) {
		if other, ok := d.Config.App(name); ok && name != d.Name && len(other.Data) > 0 && !other.Schedule.IsSet() {
			bars = append(bars, copyBar(name))
		}
	}
	return bars
}

func (copyBar) Refusal() error { return nil }

func (copyBar) Problems() Problems { return nil }

func (b copyBar) Take(h Host, i *run.Instance, s run.Start) (func() error, error) {
	if h.Copies == nil {
		return nil, nil
	}
	writer := pause.Of(i.Ending())
	writer.Want()
	release, err := h.Copies.Of(policy.App(b)).Hold(i.Ending(), s.App, writer)
	return func() error {
		release()
		return nil
	}, err
}

func (d Definition) except() appdata.Except {
	except, _ := appdata.ParseExcept(d.CopyExcept) // the configuration has checked it; otherwise all is copied
	return except
}

// Copied describes the app's data for its watch and its copies.
func (w Workload) Copied() storage.Data {
	d := w.def
	group, pauseMax := d.copiedTogether()
	return d.withCopiedVolumes(storage.Data{
		Dirs: w.VisibleData(), Paths: d.DataPaths(), IsJob: d.Schedule.IsSet(), Except: d.except(),
		Every: d.CopyEvery, Bandwidth: int64(d.CopyBandwidth), Databases: d.DatabaseCopies,
		Group: group, PauseMax: pauseMax, InProcess: d.InGo != nil || d.GroupInGo,
		HasPackagedUnit: d.Compose == "" && d.Unit != "" && systemdunit.IsPackaged(d.Unit),
		Check:           d.checkCopied, KeepsNumbers: (&ownerRule{def: d}).keepsNumbers,
	})
}

// copiedTogether returns the apps whose data is in one instant, and the least of their pauses. A job is copied alone.
func (d Definition) copiedTogether() (group []policy.App, pauseMax time.Duration) {
	group, pauseMax = []policy.App{d.Name}, d.CopyPause()
	if d.Schedule.IsSet() || d.CopyEvery == 0 {
		return group, pauseMax
	}
	for _, name := range d.Config.Together(d.Name) {
		if other, ok := d.Config.App(name); ok && name != d.Name && other.CopyEvery > 0 && !other.Schedule.IsSet() {
			group, pauseMax = append(group, name), min(pauseMax, other.CopyPause())
		}
	}
	slices.Sort(group)
	return group, pauseMax
}
