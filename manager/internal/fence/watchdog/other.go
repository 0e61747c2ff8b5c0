//go:build !linux

package watchdog

import "errors"

// Try fails, because this system has no warden to feed a watchdog.
func Try(path, held string) error { return errors.New("no warden") }
