package embedded

import (
	"errors"
	"fmt"
	"net"
	"syscall"
)

// ErrPortTaken is wrapped when another process listens on an address of the server.
var ErrPortTaken = errors.New("port is taken")

// checkPorts binds each address once and releases it. nats-server itself reports a taken client
// port only in its log, and a taken cluster port not at all.
func (o *Options) checkPorts() error {
	addrs := []string{o.ClientListen}
	if o.clustered() {
		addrs = append(addrs, o.ClusterListen)
	}
	for _, addr := range addrs {
		if err := checkPort(addr); err != nil {
			return err
		}
	}
	return nil
}

func checkPort(addr string) error {
	l, err := net.Listen("tcp", addr)
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("%w: %s", ErrPortTaken, addr)
	}
	if err != nil {
		return fmt.Errorf("listen on %s: %w", addr, err)
	}
	return l.Close()
}
