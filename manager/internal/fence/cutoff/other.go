//go:build !linux

package cutoff

import (
	"context"

	"github.com/regent/regent/policy/fence/harm"
)

// Only Linux freezes processes.

func holdingsOf([]int) holdings { return holdings{} }

func hasOwnAddress([]int) bool { return false }

func askMachines(context.Context, []*frozenApp, bool) harm.Answer { return harm.Silent }
