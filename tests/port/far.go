package port

import (
	"net"
	"testing"
	"time"
)

// Far starts a proxy that makes an address as distant as the given round trip. It returns the proxy's address.
func Far(t testing.TB, to string, roundTrip time.Duration) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for near, err := l.Accept(); err == nil; near, err = l.Accept() {
			if there, err := net.Dial("tcp", to); err != nil {
				_ = near.Close()
			} else {
				go copyLate(near, there, roundTrip/2)
				go copyLate(there, near, roundTrip/2)
			}
		}
	}()
	return l.Addr().String()
}

func copyLate(dst, src net.Conn, delay time.Duration) {
	type piece struct {
		due  time.Time
		data []byte
	}
	pieces := make(chan piece, 10_000)
	defer close(pieces)
	go func() {
		for p := range pieces {
			time.Sleep(time.Until(p.due))
			_, _ = dst.Write(p.data)
		}
		_ = dst.Close()
	}()
	for buffer := make([]byte, 64<<10); ; {
		n, err := src.Read(buffer)
		if err != nil {
			return
		}
		pieces <- piece{time.Now().Add(delay), append([]byte(nil), buffer[:n]...)}
	}
}
