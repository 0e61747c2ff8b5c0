//go:build !linux

package disk

import "time"

// Born does not know when a file was made.
func Born(string) time.Time { return time.Time{} }
