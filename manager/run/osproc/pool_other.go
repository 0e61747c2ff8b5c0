//go:build !linux

package osproc

import "os"

// Pool keeps no processes on this system: each start makes its own.
type Pool struct{}

// NewPool returns nil.
func NewPool(int, Cgroups, string) *Pool { return nil }

// Close does nothing.
func (p *Pool) Close() {}

func (p *Pool) take(spec startSpec, _ <-chan struct{}) (*process, error) {
	return p.newProcess(spec, nothing)
}

func (p *Pool) newProcess(spec startSpec, free func()) (*process, error) {
	return newProcess(func(stdio []*os.File) (*child, error) { return spawn(spec, stdio) }, free)
}
