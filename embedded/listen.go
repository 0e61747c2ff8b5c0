package embedded

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"reflect"
	"syscall"

	"github.com/nats-io/nats-server/v2/server"
)

// ErrPortTaken is wrapped when another process listens on an address of the server.
var ErrPortTaken = errors.New("port is taken")

// checkPorts binds each address once and releases it, before the server touches any data.
// nats-server itself does not report a taken cluster port.
func (o *Options) checkPorts() error {
	addrs := []string{o.ClientListen}
	if o.clustered() {
		addrs = append(addrs, o.ClusterListen)
	}
	for _, addr := range addrs {
		l, err := listen(addr)
		if err != nil {
			return err
		}
		_ = l.Close()
	}
	return nil
}

func listen(addr string) (net.Listener, error) {
	l, err := (&net.ListenConfig{KeepAlive: -1}).Listen(context.Background(), "tcp", addr) // NATS has its own pings
	if errors.Is(err, syscall.EADDRINUSE) {
		return nil, fmt.Errorf("%w: %s", ErrPortTaken, addr)
	}
	if err != nil {
		return nil, fmt.Errorf("listen on %s: %w", addr, err)
	}
	return l, nil
}

// listenerOf returns an unexported field of the server, which has no option for a listener.
func listenerOf(ns *server.Server, field string) (*net.Listener, error) {
	f := reflect.ValueOf(ns).Elem().FieldByName(field)
	if !f.IsValid() || f.Type() != reflect.TypeFor[net.Listener]() {
		return nil, fmt.Errorf("regent can't protect the ports of nats-server %s. Build with the version in regent's go.mod", server.VERSION)
	}
	return (*net.Listener)(f.Addr().UnsafePointer()), nil
}

// connsMax limits connections to half of the files that the process may open. Strangers can open
// connections, and JetStream can't write without free file descriptors.
func connsMax(files uint64) int {
	if files == 0 {
		return server.DEFAULT_MAX_CONNECTIONS
	}
	return int(min(files/2, server.DEFAULT_MAX_CONNECTIONS))
}

// slots counts connections up to its capacity.
type slots chan struct{}

// admit takes a slot for conn. If none is free, it closes conn.
func (s slots) admit(conn net.Conn, log *bridge, clusterPort bool) bool {
	select {
	case s <- struct{}{}:
		return true
	default:
		log.conn(slog.LevelWarn, conn.RemoteAddr().String(), clusterPort, server.ErrTooManyConnections.Error())
		_ = conn.Close()
		return false
	}
}

func (s slots) release() { <-s }
