//go:build !linux

package listener

import "net"

func endCopies(net.Listener) {}
