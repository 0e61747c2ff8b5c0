//go:build !linux

package cutoff

import "context"

// Only Linux freezes processes.

func holdingsOf([]int) holdings { return holdings{} }

func hasOwnAddress([]int) bool { return false }

func anyMachineAnswers(context.Context, []*frozenApp) bool { return false }
