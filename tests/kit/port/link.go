package port

import (
	"net"
	"sync"
	"testing"
	"time"
)

// Far starts a proxy that makes an address as distant as the given round trip. It returns the proxy's address.
func Far(t testing.TB, to string, roundTrip time.Duration) string {
	t.Helper()
	return Narrow(t, to, roundTrip, 0)
}

// Narrow is like Far, but all connections share so many bytes a second in each direction, first come, first served. 0 is no limit.
func Narrow(t testing.TB, to string, roundTrip time.Duration, rate int) string {
	t.Helper()
	up, down := &lane{delay: roundTrip / 2, rate: rate}, &lane{delay: roundTrip / 2, rate: rate}
	return Serve(t, func(near net.Conn) {
		there, err := net.Dial("tcp", to)
		if err != nil {
			_ = near.Close()
			return
		}
		go down.copy(near, there)
		up.copy(there, near)
	})
}

// lane is one direction of a link.
type lane struct {
	delay time.Duration
	rate  int

	mu   sync.Mutex
	free time.Time // when the last byte of the queue has left
}

// arrival queues n bytes, and returns when they reach the other end.
func (l *lane) arrival(n int) time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); l.free.Before(now) {
		l.free = now
	}
	if l.rate > 0 {
		l.free = l.free.Add(time.Duration(n) * time.Second / time.Duration(l.rate))
	}
	return l.free.Add(l.delay)
}

func (l *lane) copy(dst, src net.Conn) {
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
		pieces <- piece{l.arrival(n), append([]byte(nil), buffer[:n]...)}
	}
}
