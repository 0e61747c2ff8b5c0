// Package listener frees the port of a listener at once, and knows how many connections a process may have.
//
// A new child has a copy of each socket until it calls exec. So in a process that starts programs, a closed listener
// can keep its port for a moment, and the next attempt to listen there fails.
package listener

import "net"

// Close closes a listener. On Linux, that also ends its copies.
func Close(l net.Listener) error {
	endCopies(l)
	return l.Close()
}

// Try listens on a TCP address, and frees the port again.
func Try(addr string) error {
	l, err := net.Listen("tcp", addr)
	if err == nil {
		_ = Close(l) // it was only a probe
	}
	return err
}
