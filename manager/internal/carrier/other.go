//go:build !linux

package carrier

import "context"

// Watch does nothing on this system.
func Watch(context.Context) {}
