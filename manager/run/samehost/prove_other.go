//go:build !linux

package samehost

import (
	"fmt"
	"os"
	"runtime"
	"time"

	"github.com/regent/regent/policy"
)

func noProof() error { return fmt.Errorf("%w on %s", ErrNoProof, runtime.GOOS) }

// Self returns this process, without a start time.
func Self() (Process, error) { return Process{PID: os.Getpid()}, nil }

// Host always fails on this system.
func Host() (policy.Host, error) { return policy.Host{}, noProof() }

// Prove always fails on this system.
func Prove(policy.SessionRecord) (gone bool, err error) { return false, noProof() }

// AgentGone always fails on this system.
func AgentGone(policy.SessionRecord) (bool, error) { return false, noProof() }

// WardenAlive is false: there are no wardens on this system.
func WardenAlive(policy.SessionRecord) bool { return false }

// KillLeftovers kills nothing on this system.
func KillLeftovers(policy.SessionRecord, KillScope) (killed int, err error) { return 0, noProof() }

// KillPreviousRun ends nothing on this system.
func KillPreviousRun(string, string, time.Duration) (killed int, err error) { return 0, noProof() }

// KillAppsOfDeadParent ends nothing on this system.
func KillAppsOfDeadParent(string, time.Duration) error { return noProof() }
