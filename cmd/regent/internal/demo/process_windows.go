package demo

import (
	"os"
	"os/exec"
)

// setProcessGroup does nothing on Windows.
func setProcessGroup(*exec.Cmd) {}

// gone reports whether a process has ended.
func gone(pid int) bool {
	_, err := os.FindProcess(pid)
	return err != nil
}
