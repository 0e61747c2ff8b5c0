package cgroup

import (
	"cmp"
	"context"
	"errors"
	"slices"
)

// Containers is a slice in which Docker starts processes by itself, such as those of a healthcheck. Each container is frozen
// like a Slice. Its own cgroup is frozen too, so that nothing is executed in it, and the slice takes no new cgroup.
type Containers struct {
	Dir    Dir
	Spared string // the name of a cgroup in Dir that runs on

	paused []Dir // a container that somebody else has paused stays so
}

func (c *Containers) each() []Dir {
	return slices.DeleteFunc(c.Dir.Children(), func(d Dir) bool { return d.Name() == c.Spared })
}

// Processes returns the processes of the containers.
func (c *Containers) Processes() (pids []int) {
	for _, d := range c.each() {
		pids = append(pids, d.Processes()...)
	}
	return pids
}

// Freeze returns when all processes of the containers are in frozen boxes. Like Check and Thaw, it goes on with
// the other containers after an error, and returns the first one.
func (c *Containers) Freeze(ctx context.Context) error {
	var errs []error
	all := c.each()
	for _, d := range all {
		if d.freezeOrder() == "0" {
			c.paused = append(c.paused, d)
			errs = append(errs, d.freeze())
		}
	}
	for _, d := range all {
		errs = append(errs, Slice(d).Freeze(ctx))
	}
	errs = append(errs, c.Dir.write(depthFile, 0))
	errs = append(errs, c.Check())
	return cmp.Or(errs...)
}

// Check fails if a container could run. A process that has entered a frozen container goes into its box.
func (c *Containers) Check() error {
	var errs []error
	for _, d := range c.each() {
		if d.freezeOrder() != "1" {
			return errors.New("somebody has started, stopped or thawed a container while it was frozen")
		}
		_, filling := Slice(d).fillBoxes()
		boxes, _ := Slice(d).split()
		errs = append(errs, checkAll(boxes), filling)
	}
	return cmp.Or(errs...)
}

// Thaw lets the containers run again.
func (c *Containers) Thaw() error {
	var errs []error
	for _, d := range c.each() {
		errs = append(errs, Slice(d).Thaw())
	}
	for _, d := range c.paused {
		errs = append(errs, d.thaw())
	}
	c.paused = nil
	errs = append(errs, c.Dir.write(depthFile, "max"))
	return cmp.Or(errs...)
}
