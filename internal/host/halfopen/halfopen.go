// Package halfopen finds out whether a TCP port answers, without a connection that the server's program could see.
//
// Servers count connections that end without a login. MariaDB blocks a host after 100 of them.
package halfopen

import (
	"context"
	"net"
	"net/netip"
)

// Probe begins a handshake, and resets it when the other kernel has answered. Its errors are those of net.Dial.
// It needs no privilege. On other systems than Linux, it completes the handshake.
func Probe(ctx context.Context, to netip.AddrPort) error {
	dialer := net.Dialer{Control: withholdAck, KeepAlive: -1}
	conn, err := dialer.DialContext(ctx, "tcp", to.String())
	if err != nil {
		return err
	}
	return conn.Close()
}
