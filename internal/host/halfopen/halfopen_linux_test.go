package halfopen

import (
	"errors"
	"net"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/listener"
)

func TestTheServerSeesNoProbe(t *testing.T) {
	for _, address := range []string{"127.0.0.1:0", "[::1]:0"} {
		t.Run(address, func(t *testing.T) {
			server, err := net.Listen("tcp", address)
			if err != nil {
				t.Skip(err)
			}
			to := server.Addr().(*net.TCPAddr).AddrPort()
			stalled := 0 // the kernel completes such a handshake
			for range 100 {
				began := time.Now()
				if err := Probe(t.Context(), to); err != nil {
					t.Fatal(err)
				}
				if time.Since(began) > 150*time.Millisecond {
					stalled++
				}
			}
			if seen := countWaiting(t, server); seen > stalled {
				t.Errorf("the server has accepted %d probes", seen)
			}
			_ = listener.Close(server)
			if err := Probe(t.Context(), to); !errors.Is(err, syscall.ECONNREFUSED) {
				t.Errorf("a closed port: %v", err)
			}
		})
	}
}

// countWaiting returns how many connections the server accepts before that of a real client.
func countWaiting(t *testing.T, server net.Listener) int {
	client, err := net.Dial("tcp", server.Addr().String())
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = client.Close() }()
	for n := 0; ; n++ {
		conn, err := server.Accept()
		if err != nil {
			t.Fatal(err)
		}
		_ = conn.Close()
		if conn.RemoteAddr().String() == client.LocalAddr().String() {
			return n
		}
	}
}
