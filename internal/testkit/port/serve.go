package port

import (
	"net"
	"testing"
	"time"
)

// Serve listens until the test ends, and returns its address. It calls serve() for each connection, in a new goroutine.
func Serve(t testing.TB, serve func(net.Conn)) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
			go serve(conn)
		}
	}()
	return l.Addr().String()
}

// Far starts a proxy that makes an address as distant as the given round trip. It returns the proxy's address.
func Far(t testing.TB, to string, roundTrip time.Duration) string {
	t.Helper()
	return Serve(t, func(near net.Conn) {
		there, err := net.Dial("tcp", to)
		if err != nil {
			_ = near.Close()
			return
		}
		go copyLate(near, there, roundTrip/2)
		copyLate(there, near, roundTrip/2)
	})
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
