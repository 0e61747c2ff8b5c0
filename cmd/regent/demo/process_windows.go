package demo

import (
	"os"
	"os/exec"
)

// bind does nothing on Windows.
func bind(*exec.Cmd) {}

// gone reports whether a process has ended.
func gone(pid int) bool {
	_, err := os.FindProcess(pid)
	return err != nil
}
