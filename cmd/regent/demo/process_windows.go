package demo

import (
	"os"
	"os/exec"
)

// bind does nothing on Windows.
func bind(*exec.Cmd) {}

// kill kills one process.
func kill(pid int) error {
	p, err := os.FindProcess(pid)
	if err != nil {
		return err
	}
	return p.Kill()
}

func killGroup(pid int) { _ = kill(pid) } // it may have ended already

// terminate kills the process, because Windows has no SIGTERM.
func terminate(pid int) error { return kill(pid) }

// gone reports whether a process has ended.
func gone(pid int) bool {
	_, err := os.FindProcess(pid)
	return err != nil
}
