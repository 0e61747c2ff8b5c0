//go:build !linux

package leaseclock

import (
	"errors"
	"time"
)

var processStart = time.Now()

// sinceBoot counts from the start of this process instead, by Go's monotonic clock.
func sinceBoot() time.Duration { return time.Since(processStart) }

// Signal does not exist on this system.
type Signal struct{}

func NewKill() (*Signal, error) { return nil, errors.ErrUnsupported }

func NewWake() (*Signal, error) { return nil, errors.ErrUnsupported }

func (*Signal) Arm(time.Duration) error { return nil }

func (*Signal) Close() {}
