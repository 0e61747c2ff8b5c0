// Package once stands for a library whose init function can't run twice, as one that opens a port.
// With $AGENT, that function starts a process that lasts for so many seconds.
package once

import (
	"os"
	"os/exec"
)

func init() {
	if file := os.Getenv("ONCE"); file != "" && os.Mkdir(file, 0o700) != nil {
		os.Exit(3)
	}
	if seconds := os.Getenv("AGENT"); seconds != "" && exec.Command("sleep", seconds).Start() != nil {
		os.Exit(4)
	}
}
