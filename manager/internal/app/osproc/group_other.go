//go:build !unix

package osproc

import "syscall"

// signalNamed always returns SIGKILL, because every stop is a kill on this system.
func signalNamed(string) syscall.Signal { return syscall.SIGKILL }

// signalGroup kills the first process. The processes that it has started are not known.
func (c *child) signalGroup(syscall.Signal) bool { return c.process.Kill() == nil }

func groupAttr([]int) *syscall.SysProcAttr { return nil }
