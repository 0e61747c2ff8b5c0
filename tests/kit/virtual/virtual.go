// Package virtual runs a real NATS server and its clients in the virtual time of testing/synctest. That time passes
// only while all goroutines wait, so the speed of the machine changes nothing that a test can see.
//
// Each link to the server has the same latency, and work takes no time. So a duration divided by [RoundTrip] is the
// number of requests that have waited for one another, plus the pauses of the code.
package virtual

import (
	"bufio"
	"io"
	"net"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats-server/v2/server/ats"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/internal/virtualtime"
	"github.com/regent/regent/tests/kit/bubble"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/ownprocess"
)

// RoundTrip is the time from a client to the server and back.
const RoundTrip = 10 * time.Millisecond

// Test runs test in virtual time, with a server that has JetStream and wants no login. Nothing in the test may wait
// for a socket or a process, or the time stands still.
//
// The test gets a process of its own, because the libraries keep timers in pools, and a timer can't be used both
// in virtual and in real time. So the test may also change global variables.
func Test(t *testing.T, test func(t *testing.T, s *Server), change ...func(*server.Options)) {
	t.Helper()
	// With one thread the order of goroutines varies less.
	if ownprocess.Done(t, "GOMAXPROCS=1") {
		return
	}
	ats.Register() // starts a global goroutine of the server in real time; in virtual time it would stop the clock
	defer ats.Unregister()
	bubble.Test(t, func(t *testing.T) {
		began := time.Now()
		virtualtime.Boottime = func() time.Duration { return time.Hour + time.Since(began) }
		t.Cleanup(func() { time.Sleep(time.Minute) }) // the time stops with the test, so goroutines that sleep must end before
		test(t, &Server{server: natstest.Start(t, &server.Options{DontListen: true, JetStream: true}, change...)})
	})
}

// Server is a NATS server in virtual time.
type Server struct {
	server *server.Server
	mu     sync.Mutex
	sent   Cost
}

// NATS returns the server itself. Its connections in this process have no latency, and are not counted.
func (s *Server) NATS() *server.Server { return s.server }

// Link returns a new way to the server, for any number of connections.
func (s *Server) Link() *Link { return &Link{server: s} }

// Link is the network of one process. It is a nats.InProcessConnProvider.
type Link struct {
	server *Server
	mu     sync.Mutex
	conns  []net.Conn
	cut    bool
}

// Connect returns a connection that ends with the test.
func (l *Link) Connect(t *testing.T) *nats.Conn {
	t.Helper()
	nc, err := nats.Connect("", nats.InProcessServer(l))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(nc.Close)
	return nc
}

// Cut ends all connections, and refuses new ones. For the other clients that is the same as kill -9.
func (l *Link) Cut() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = true
	for _, c := range l.conns {
		_ = c.Close()
	}
}

// Mend accepts connections again after Cut.
func (l *Link) Mend() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cut = false
}

// InProcessConn implements nats.InProcessConnProvider.
func (l *Link) InProcessConn() (net.Conn, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cut {
		return nil, net.ErrClosed
	}
	far, err := l.server.server.InProcessConn()
	if err != nil {
		return nil, err
	}
	client, near := net.Pipe()
	l.conns = append(l.conns, near)
	// A new connection has no latency: nats.go holds a lock while it connects, and a wait for a lock stops the time.
	connected := time.Now()
	go carry(far, near, connected, l.server.count)
	go carry(near, far, connected, func(string) {})
	return client, nil
}

// carry delivers the commands of the NATS protocol in one direction, each after half a round trip.
func carry(to, from net.Conn, connected time.Time, published func(subject string)) {
	type command struct {
		text []byte
		due  time.Time
	}
	queue := make(chan command, 1<<13)
	defer close(queue)
	go func() {
		defer func() { _ = to.Close() }()
		for c := range queue {
			time.Sleep(time.Until(c.due))
			_, _ = to.Write(c.text) // after an error the other direction ends the connection
		}
	}()
	for in := bufio.NewReader(from); ; {
		text, err := in.ReadBytes('\n')
		if err != nil {
			return
		}
		words, due := strings.Fields(string(text)), time.Now().Add(RoundTrip/2)
		switch words[0] {
		case "PUB", "HPUB":
			published(words[1])
			fallthrough
		case "MSG", "HMSG":
			size, _ := strconv.Atoi(words[len(words)-1])
			body := make([]byte, size+len("\r\n"))
			if _, err := io.ReadFull(in, body); err != nil {
				return
			}
			text = append(text, body...)
		default:
			if time.Now().Equal(connected) {
				due = connected
			}
		}
		queue <- command{text, due}
	}
}
