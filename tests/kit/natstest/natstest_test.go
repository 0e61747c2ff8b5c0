package natstest

import (
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/kit/port"
)

func TestNATSWaitsUntilItsPortIsFree(t *testing.T) {
	old, err := net.Listen("tcp", port.Addrs(t, 1)[0])
	if err != nil {
		t.Fatal(err)
	}
	time.AfterFunc(300*time.Millisecond, func() { _ = old.Close() })
	s := Start(t, &server.Options{Port: old.Addr().(*net.TCPAddr).Port})
	if s.Addr().String() != old.Addr().String() {
		t.Errorf("the server listens on %v, want %v", s.Addr(), old.Addr())
	}
}
