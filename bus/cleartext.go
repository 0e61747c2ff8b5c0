package bus

import (
	"net"

	"github.com/nats-io/nats.go"
)

// ClearText returns the address of nc's server if nc sends to another machine without TLS, else "".
// This deserves a warning, not an error: an external NATS may belong to somebody else, and an
// encrypted VPN can't be seen from here.
func ClearText(nc *nats.Conn) string {
	if _, err := nc.TLSConnectionState(); err == nil {
		return ""
	}
	addr := nc.ConnectedAddr()
	there, _, err := net.SplitHostPort(addr)
	if err != nil || net.ParseIP(there).IsLoopback() {
		return "" // this machine, or the server runs in this process
	}
	if here, _, err := net.SplitHostPort(nc.LocalAddr()); err == nil && here == there {
		return ""
	}
	return addr
}

// Texts for the warning about a connection without TLS.
const (
	ClearTextRisk = "others in the network can read and change what is sent, and read passwords"
	ClearTextHint = "give the NATS servers a certificate (tls { … } in their configuration), and name its CA with --tlsca"
)
