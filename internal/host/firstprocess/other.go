//go:build !linux

package firstprocess

// Main does nothing on this system.
func Main() {}
