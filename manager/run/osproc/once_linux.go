package osproc

import (
	"os"
	"syscall"

	"github.com/regent/regent/manager/run/samehost"
)

// startOnce starts a command without a ledger. If this process is killed, the kernel kills the
// command, but nobody ends the processes that the command has started.
func startOnce(path string, words, env []string, stdio []*os.File) (*child, error) {
	proc, err := os.StartProcess(path, words, &os.ProcAttr{
		Env: env, Files: stdio, Sys: &syscall.SysProcAttr{Setsid: true, Pdeathsig: syscall.SIGKILL},
	})
	if err != nil {
		return nil, err
	}
	return &child{proc: proc, group: samehost.Group{PGID: proc.Pid}}, nil
}
