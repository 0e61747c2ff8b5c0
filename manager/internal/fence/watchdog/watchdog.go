// Package watchdog examines a watchdog device without turning it on. Package warden opens and feeds it.
package watchdog

// What a feeder writes.
const (
	Feed       = "."
	MagicClose = "V" // Linux turns a watchdog off if this was the last write before the device is closed
)
