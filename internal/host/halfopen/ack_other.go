//go:build !linux

package halfopen

import "syscall"

func withholdAck(_, _ string, _ syscall.RawConn) error { return nil }
