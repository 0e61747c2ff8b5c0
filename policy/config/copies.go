package config

// This file checks the keys with which regent copies an app's data to the standbys.

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/config/tree"
)

// DatabaseCopies says whether an app may fail over to a copy that was made while its database ran.
// With the empty value, it may if the copy is one instant.
type DatabaseCopies string

// The values of the key "database_copies".
const (
	DatabaseCopiesWait DatabaseCopies = "wait"
	DatabaseCopiesUse  DatabaseCopies = "use"
)

const (
	copyEveryMin     = 5 * time.Second
	defaultCopyPause = time.Second
)

// copyPause does not print the default, because nodes compare their keys with those of older versions.
func copyPause(a *App) field {
	f := duration(&a.copyPause, 0).before(func(*decoder, *tree.Value) { a.copyPauseGiven = true })
	return f.printIfUnset(func() bool { return !a.copyPauseGiven }, "").withDefault(defaultCopyPause.String())
}

// CopyPause returns how long the app may stand still for one copy. With 0, regent takes no instants.
func (a App) CopyPause() time.Duration {
	if !a.copyPauseGiven {
		return defaultCopyPause
	}
	return a.copyPause
}

// AsksForCopyPause reports whether a file gives the app a time in its key "copy_pause" that is not the default.
func (a App) AsksForCopyPause() bool { return a.copyPause > 0 }

// checkCopies needs App.Local and App.MaxLag.
func (d *decoder) checkCopies(c *Config) {
	for i, a := range c.Apps {
		d.checkCopyKeys(c, a)
		if a.copyPause == defaultCopyPause { // writing the default changes nothing
			c.Apps[i].copyPause, c.Apps[i].copyPauseGiven = 0, false
		}
		if a.CopyEvery > 0 {
			d.checkCopiedData(a)
			d.checkExcept(a)
		}
	}
	d.checkCopiesApart(c)
}

func (d *decoder) checkCopyKeys(c *Config, a App) {
	switch at := d.entryAt[entryID{"apps", string(a.Name)}]; {
	case a.CopyEvery == 0 && a.CopyBandwidth != 0:
		d.errorf(at, "%s has copy_bandwidth, but no copy_every", a.Name).Hint = "add copy_every: 1m, or remove copy_bandwidth"
	case a.CopyEvery == 0 && len(a.CopyExcept) > 0:
		d.errorf(at, "%s has copy_except, but no copy_every", a.Name).Hint = "add copy_every: 1m, or remove copy_except"
	case a.CopyEvery == 0 && a.DatabaseCopies != "":
		d.errorf(at, "%s has database_copies, but no copy_every", a.Name).Hint = "add copy_every: 1m, or remove database_copies"
	case a.CopyEvery == 0 && a.copyPauseGiven:
		d.errorf(at, "%s has copy_pause, but no copy_every", a.Name).Hint = "add copy_every: 1m, or remove copy_pause"
	case a.CopyEvery == 0:
	case a.copyPause > a.CopyEvery/4:
		e := d.errorf(d.keyAt(a.Name, "copy_pause", "copy_every"), "%s has copy_pause: %v, so it could be paused for more than a quarter of the time", a.Name, a.copyPause)
		e.Hint = fmt.Sprintf("lower copy_pause to %v, or raise copy_every", (a.CopyEvery / 4).Truncate(time.Millisecond))
	case len(a.Data) == 0:
		d.errorf(at, "%s has copy_every, but no data", a.Name).Hint = "name its directories in data, or remove copy_every. A mount needs no copies"
	case a.Local && len(c.Specs) > 0:
		d.errorf(at, "%s has copy_every, but no standby to copy to", a.Name).Hint = "add nodes: all, or remove copy_every"
	case a.MaxLag/2 < a.CopyEvery:
		e := d.errorf(d.keyAt(a.Name, "max_lag", "copy_every"), "%s has max_lag: %v, so a copy could be old before the next one is there", a.Name, a.MaxLag)
		e.Hint = "remove max_lag, or make it at least twice as long as copy_every"
	}
}

func (d *decoder) checkCopiedData(a App) {
	at := d.entryAt[entryID{"apps", string(a.Name)}]
	for _, s := range a.Data {
		if s.IsVolume() {
			if strings.Contains(string(s), ":") {
				e := d.errorf(at, "%s has copy_every, but its data %q is an anonymous volume", a.Name, s)
				e.Hint = "give the volume a name in the Compose file, and write that name in data. If the volume has a name, leave out the colon and the path"
			}
			continue
		}
		why := appdata.CheckDir(string(s))
		if why != "" && !systemPath.MatchString(string(s)) { // checkData has refused those
			e := d.errorf(at, "%s has copy_every, but its data %q %s", a.Name, s, why)
			e.Hint = "name a directory of the app alone, such as /srv/wiki. A copy replaces the whole directory on each standby"
		}
	}
}

// usedDir is a directory in the key "data" or "mount" of an app.
type usedDir struct {
	app   *App
	path  string
	mount bool
}

func (u usedDir) isCopied() bool { return u.app.CopyEvery > 0 && !u.mount }

// usedDirs has each directory just before those inside it.
func (c *Config) usedDirs() (all []usedDir) {
	for i, a := range c.Apps {
		for _, m := range a.Mounts {
			all = append(all, usedDir{app: &c.Apps[i], path: m.Path, mount: true})
		}
		for _, s := range a.Data {
			if !s.IsVolume() {
				all = append(all, usedDir{app: &c.Apps[i], path: string(s)})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b usedDir) int { return cmp.Compare(a.path+"/", b.path+"/") })
	return all
}

// checkCopiesApart refuses a copy that would replace other data, or a part of it.
func (d *decoder) checkCopiesApart(c *Config) {
	if len(d.errors) > 0 {
		return // a directory such as /var would be reported many times
	}
	var outer usedDir
	for i, dir := range c.usedDirs() {
		switch {
		case i == 0 || !appdata.Contains(outer.path, dir.path):
			outer = dir
		case outer.isCopied():
			d.refuseOverlap(outer, dir)
		case dir.isCopied():
			d.refuseOverlap(dir, outer)
		}
	}
}

func (d *decoder) refuseOverlap(copied, other usedDir) {
	name, path, otherPath := copied.app.Name, tree.Clip(copied.path), tree.Clip(other.path)
	switch at := d.entryAt[entryID{"apps", string(name)}]; {
	case other.mount:
		e := d.errorf(at, "%s has copy_every, but its data %q contains the mount %q of %s", name, path, otherPath, other.app.Name)
		e.Hint = "mount the disk elsewhere, or name only the directories beside it"
	case other.app == copied.app:
		d.errorf(at, "%s has copy_every, and its data %q contains its data %q", name, path, otherPath).Hint = "name only the outer directory"
	default:
		e := d.errorf(at, "%s has copy_every, but its data %q overlaps the data %q of %s", name, path, otherPath, other.app.Name)
		e.Hint = "name the directory in one app only, and give the other app the key with. The last copy of a move waits until the whole group has stopped"
	}
}
