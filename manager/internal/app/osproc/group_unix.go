//go:build unix

package osproc

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// signalNamed returns the signal with this name, without SIG, or 0 if there is none.
func signalNamed(name string) syscall.Signal { return unix.SignalNum("SIG" + name) }

// signalGroup reports whether the signal has reached a process.
func (c *child) signalGroup(sig syscall.Signal) bool {
	err := unix.Kill(-c.group.PGID, sig)
	if sig != 0 && sig != unix.SIGKILL {
		_ = unix.Kill(-c.group.PGID, unix.SIGCONT) // a stopped process handles no signal
	}
	return err == nil
}

// groupAttr starts a process in a new group, with the user and groups in ids.
func groupAttr(ids []int) *syscall.SysProcAttr {
	sys := &syscall.SysProcAttr{Setsid: true}
	if len(ids) > 0 {
		sys.Credential = &syscall.Credential{Uid: uint32(ids[0]), Gid: uint32(ids[1])}
		for _, group := range ids[2:] {
			sys.Credential.Groups = append(sys.Credential.Groups, uint32(group))
		}
	}
	return sys
}
