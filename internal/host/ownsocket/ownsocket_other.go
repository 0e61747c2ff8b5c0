//go:build !linux

package ownsocket

import (
	"errors"
	"iter"
	"net"
)

// Listen fails on this system.
func Listen(string, func(net.Conn)) (stop func(), _ error) { return func() {}, errors.ErrUnsupported }

// DialEach finds nothing on this system.
func DialEach(string) iter.Seq[net.Conn] { return func(func(net.Conn) bool) {} }
