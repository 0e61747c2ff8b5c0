package storage

// What does the holder's camera need to know about a group?

import (
	"context"
	"errors"
	"maps"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Writer is a running member of a group, which may write to the data.
type Writer interface {
	dircopy.App
	// TakeEnd reports once that the member has ended by itself.
	TakeEnd() (sincePause time.Duration, pauses int, ok bool)
}

// Main must be called at the start of main. In a child of the copies it never returns.
func Main() { dircopy.Main() }

// shadowDir is also named in package private, which must accept what a crash leaves there.
func (c *Copies) shadowDir() string { return filepath.Join(c.Dir, ".shadows") }

// cameraOf returns the camera that all members of a group share.
func (c *Copies) cameraOf(group []policy.App) *dircopy.Camera {
	head := group[0]
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cameras[head] == nil {
		c.cameras[head] = dircopy.NewCamera(dircopy.CameraSettings{
			Dir:    c.shadowDir(),
			Scene:  func(ctx context.Context) (dircopy.Scene, error) { return c.sceneOf(ctx, head) },
			Paused: func(took time.Duration) { c.Paused(head, took) },
		})
	}
	return c.cameras[head]
}

func (c *Copies) sceneOf(ctx context.Context, head policy.App) (dircopy.Scene, error) {
	first := c.Of(head).present()
	for user, w := range c.usersOf(first.Group) { // a container may have restarted alone
		c.noteEnd(user, first.Group, w)
	}
	scene := dircopy.Scene{App: c.writersOf(first.Group), Every: first.Every, PauseMax: first.PauseMax, InProcess: first.InProcess}
	if fragile := c.fragileOf(first.Group); len(fragile) > 0 {
		scene.Fragile = fragile[0]
	}
	for _, app := range first.Group {
		data := c.Of(app).present()
		data.Except = c.Of(app).sparing(data.Except)
		scene.Every = min(scene.Every, data.Every)
		own, err := c.Stamps.See(ctx, app, data.Dirs)
		if err != nil {
			return scene, err
		}
		for _, place := range own.Places {
			if place.Info == nil {
				continue
			}
			if err := data.Check(place.Path); err != nil {
				return scene, err
			}
			scene.Sources = append(scene.Sources, data.source(place))
		}
	}
	if len(scene.Sources) == 0 {
		return scene, errors.New("the app has no data to copy")
	}
	return scene, nil
}

func (d Data) source(place Place) dircopy.Source {
	return dircopy.Source{Path: place.Path, Seen: place.Info, Except: d.Except, InProcess: d.InProcess, NoInstants: d.PauseMax == 0}
}

// WarnOfPauses returns "" unless this machine would need most of a pause for the busy data of a group. It may hang.
func WarnOfPauses(ctx context.Context, group []Data) string {
	var bytes int64
	var needs time.Duration
	for _, data := range group {
		if data.PauseMax == 0 || data.InProcess {
			return ""
		}
		scope := dircopy.Scope{Paths: data.locate(ctx), Except: data.Except}
		own, ownNeeds := dircopy.EstimatePause(ctx, scope, data.PauseMax/time.Duration(len(group)))
		bytes += own
		needs += ownNeeds
	}
	return appdata.PauseWarning(bytes, needs, group[0].PauseMax)
}

// locate returns the directories that it can find.
func (d Data) locate(ctx context.Context) (paths []string) {
	for _, dir := range d.Dirs {
		if path, err := dir.Locate(ctx); err == nil && path != "" {
			paths = append(paths, path)
		}
	}
	return paths
}

// removeOldShadows is for those that an earlier run of the node has left. It may hang.
func (c *Copier) removeOldShadows(ctx context.Context, data Data) {
	dircopy.RemoveOldShadows(c.node.shadowDir(), data.locate(ctx))
}

// writers are all that run of a group.
type writers []dircopy.App

// writersOf leaves out the fragile ones, which the camera then treats like any program outside the app.
func (c *Copies) writersOf(group []policy.App) writers {
	all := map[policy.App]dircopy.App{}
	for user, w := range c.usersOf(group) {
		if !c.isFragile(user) {
			all[user] = w
		}
	}
	return slices.Collect(maps.Values(all))
}

func (c *Copies) usersOf(group []policy.App) map[policy.App]Writer {
	all := map[policy.App]Writer{} // each member holds the data of all
	for _, app := range group {
		copier := c.Of(app)
		copier.mu.Lock()
		for h := range copier.holds {
			if h.writer != nil {
				all[h.user] = h.writer
			}
		}
		copier.mu.Unlock()
	}
	return all
}

func (all writers) Processes() (pids []int) {
	for _, w := range all {
		pids = append(pids, w.Processes()...)
	}
	return pids
}

// PauseMax ignores a member that can't be paused, because it may write nothing. If it does, the camera notices that.
func (all writers) PauseMax() (time.Duration, error) {
	var limits []time.Duration
	refusal := errors.New("it has no process")
	for _, w := range all {
		limit, err := w.PauseMax()
		if err != nil {
			refusal = err
			continue
		}
		limits = append(limits, limit)
	}
	if len(limits) == 0 {
		return 0, refusal
	}
	return slices.Min(limits), nil
}

// Pause pauses the members side by side, so that none stands still for longer than the limit.
func (all writers) Pause(limit time.Duration) (func() bool, error) {
	type paused struct {
		resume func() bool
		err    error
	}
	able := slices.DeleteFunc(slices.Clone(all), func(w dircopy.App) bool {
		_, err := w.PauseMax()
		return err != nil
	})
	results := async.Map(able, func(w dircopy.App) (p paused) {
		p.resume, p.err = w.Pause(limit)
		return p
	})
	resume := sync.OnceValue(func() bool {
		stood := true
		for _, p := range results {
			if p.err == nil && !p.resume() {
				stood = false
			}
		}
		return stood
	})
	for _, p := range results {
		if p.err != nil {
			resume()
			return nil, p.err
		}
	}
	return resume, nil
}
