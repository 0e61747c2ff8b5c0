//go:build !linux

package osproc

import "context"

// BootWarning returns "", because only Linux has units.
func BootWarning(context.Context, string) string { return "" }
