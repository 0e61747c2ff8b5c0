package icebox

import (
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
)

// Containers is a slice in which Docker starts processes by itself, such as those of a healthcheck. Each container is frozen
// like a Slice. Its own cgroup is frozen too, so that nothing is executed in it, and the slice takes no new cgroup.
type Containers struct {
	Dir    string
	Spared string // the name of a cgroup in Dir that runs on

	paused []Box // a container that somebody else has paused stays so
}

const depthFile = "cgroup.max.depth" // a kill uses cgroup.max.descendants, so no thaw can undo that

func (c *Containers) each() (all []Box) {
	entries, _ := os.ReadDir(c.Dir)
	for _, e := range entries {
		if e.IsDir() && e.Name() != c.Spared {
			all = append(all, Box(filepath.Join(c.Dir, e.Name())))
		}
	}
	return all
}

// Processes returns the processes of the containers.
func (c *Containers) Processes() (pids []int) {
	for _, b := range c.each() {
		pids = append(pids, b.Processes()...)
	}
	return pids
}

// Freeze returns when all processes of the containers are in frozen boxes.
func (c *Containers) Freeze(ctx context.Context) (err error) {
	all := c.each()
	for _, b := range all {
		if b.read("cgroup.freeze") == "0" {
			c.paused, err = append(c.paused, b), cmp.Or(err, b.write("cgroup.freeze", "1"))
		}
	}
	for _, b := range all {
		err = cmp.Or(err, Slice(b).Freeze(ctx))
	}
	return cmp.Or(err, Box(c.Dir).write(depthFile, "0"), c.Check())
}

// Check fails if a container could run. A process that has entered a frozen container goes into its box.
func (c *Containers) Check() (err error) {
	for _, b := range c.each() {
		if b.read("cgroup.freeze") != "1" {
			return errors.New("somebody has started, stopped or thawed a container while it was frozen")
		}
		_, filling := Slice(b).fillBoxes()
		boxes, _ := Slice(b).split()
		for _, box := range boxes {
			err = cmp.Or(err, box.Check())
		}
		err = cmp.Or(err, filling)
	}
	return err
}

// Thaw lets the containers run again.
func (c *Containers) Thaw() (err error) {
	for _, b := range c.each() {
		err = cmp.Or(err, Slice(b).Thaw())
	}
	for _, b := range c.paused {
		err = cmp.Or(err, b.write("cgroup.freeze", "0"))
	}
	c.paused = nil
	return cmp.Or(err, Box(c.Dir).write(depthFile, "max"))
}
