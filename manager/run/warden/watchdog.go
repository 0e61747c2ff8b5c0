package warden

import (
	"os"
	"time"
)

const (
	feed       = "."
	magicClose = "V" // Linux turns a watchdog off if this was the last write before the device is closed
	feedEvery  = 500 * time.Millisecond
)

// turnOff closes a watchdog so that it does not reset the machine. It accepts nil.
func turnOff(device *os.File) {
	_ = device.SetWriteDeadline(time.Now().Add(startMax)) // the pipe of a dry run may be full
	_, _ = device.WriteString(magicClose)
	_ = device.Close()
}
