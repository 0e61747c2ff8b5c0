//go:build !windows

package embedded_test

import (
	"errors"
	"net"
	"os"
	"testing"
	"time"

	"github.com/regent/regent/embedded"
	"github.com/regent/regent/tests/kit/embeddedtest"
	"github.com/regent/regent/tests/kit/ownprocess"
)

func TestCompanionAcceptsNobody(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	companion, err := embedded.StartCompanion(voterOptions(t, embeddedtest.Voters(t, 1), 0))
	if err != nil {
		t.Fatal(err)
	}
	defer companion.Shutdown()
	for _, addr := range []net.Addr{companion.Addr(), companion.ClusterAddr()} {
		// A call of Accept() that had begun before the companion was ready may still take one connection.
		first, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = first.Close() })
		conn, err := net.Dial("tcp", addr.String())
		if err != nil {
			t.Fatal(err)
		}
		// A server that has accepted the connection greets, or hangs up on this text.
		_ = conn.SetDeadline(time.Now().Add(500 * time.Millisecond))
		_, _ = conn.Write([]byte("this is not TLS\r\n"))
		if n, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("%s has accepted a connection: %d bytes, %v", addr, n, err)
		}
		_ = conn.Close()
	}
}
