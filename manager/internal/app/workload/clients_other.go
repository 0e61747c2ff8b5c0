//go:build !linux

package workload

import (
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/escape"
)

// ClientsAmong finds nothing: only Linux has /proc.
func ClientsAmong([]int) []escape.Client { return nil }

// Guests finds nothing.
func Guests() []policy.Process { return nil }
