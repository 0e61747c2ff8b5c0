package storage

// Which apps does the node no longer pause, because pauses end them? See appdata.Fragility.

import (
	"maps"
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// fragility is that of one app, which need not have data itself.
type fragility struct {
	appdata.Fragility
	head policy.App // of the apps whose instant pauses it
}

func (c *Copies) noteEnd(user policy.App, group []policy.App, w Writer) {
	if w == nil || len(group) == 0 {
		return
	}
	sincePause, pauses, hasEnded := w.TakeEnd()
	if !hasEnded {
		return
	}
	c.fragileMu.Lock()
	defer c.fragileMu.Unlock()
	f := c.fragile[user]
	wasFragile := f.IsFragile()
	f.Note(appdata.End{AfterPause: sincePause < appdata.EndsAfterPause, Pauses: pauses})
	f.head = group[0]
	c.fragile[user] = f
	if f.IsFragile() && !wasFragile {
		c.Log.Warn("the app has ended twice right after a pause, so it gets no more. While it writes, its copies are no instants", "app", string(user))
	}
}

func (c *Copies) isFragile(user policy.App) bool {
	c.fragileMu.Lock()
	defer c.fragileMu.Unlock()
	return c.fragile[user].IsFragile()
}

func (c *Copies) fragileOf(group []policy.App) (apps []policy.App) {
	c.fragileMu.Lock()
	defer c.fragileMu.Unlock()
	for _, user := range slices.Sorted(maps.Keys(c.fragile)) {
		if f := c.fragile[user]; f.IsFragile() && slices.Contains(group, f.head) {
			apps = append(apps, user)
		}
	}
	return apps
}

// learnFragile takes what the holder of a group says.
func (c *Copies) learnFragile(group, apps []policy.App) {
	known := c.fragileOf(group)
	c.fragileMu.Lock()
	defer c.fragileMu.Unlock()
	for _, user := range slices.Concat(known, apps) {
		f := c.fragile[user]
		f.Learn(slices.Contains(apps, user))
		f.head = group[0]
		c.fragile[user] = f
	}
}

// Reset lets an app be paused again at once.
func (c *Copies) Reset(app policy.App) {
	if group := c.Of(app).present().Group; len(group) > 0 {
		c.cameraOf(group).Reset()
	}
	c.fragileMu.Lock()
	defer c.fragileMu.Unlock()
	delete(c.fragile, app)
}
