//go:build !linux

package leaseclock

import (
	"errors"
	"time"
)

var processStart = time.Now()

// Now returns the time since this process started, by Go's monotonic clock.
func Now() time.Duration { return time.Since(processStart) }

// Signal does not exist on this system.
type Signal struct{}

func NewKill() (*Signal, error) { return nil, errors.ErrUnsupported }

func NewWake(func()) (*Signal, error) { return nil, errors.ErrUnsupported }

func (*Signal) Arm(time.Duration) error { return nil }

func (*Signal) Close() {}
