//go:build !linux

package link

import "context"

// WatchCarrier does nothing on this system.
func WatchCarrier(context.Context) {}
