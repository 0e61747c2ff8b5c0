package halfopen

import (
	"errors"
	"syscall"
)

// withholdAck makes the kernel wait 200 ms with the last packet of the handshake. A close in that time sends a reset instead.
func withholdAck(_, _ string, conn syscall.RawConn) error {
	var noDelay, noReset error
	err := conn.Control(func(fd uintptr) {
		noDelay = syscall.SetsockoptInt(int(fd), syscall.IPPROTO_TCP, syscall.TCP_QUICKACK, 0)
		noReset = syscall.SetsockoptLinger(int(fd), syscall.SOL_SOCKET, syscall.SO_LINGER, &syscall.Linger{Onoff: 1})
	})
	return errors.Join(err, noDelay, noReset)
}
