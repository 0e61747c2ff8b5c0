package relay

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// silentServer greets one client. It then only reads, and reports all that it has got.
func silentServer(t *testing.T, name string) (addr string, got <-chan string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	read := make(chan string, 1)
	go func() {
		conn, err := l.Accept()
		if err != nil {
			return
		}
		defer conn.Close()
		fmt.Fprintf(conn, "INFO {\"server_name\":%q,\"connect_urls\":[\"b:4222\"]}\r\n", name)
		all, _ := io.ReadAll(conn)
		read <- string(all)
	}()
	return l.Addr().String(), read
}

func greetedBy(t *testing.T, r *Relay, name string) net.Conn {
	t.Helper()
	conn, err := net.Dial("tcp", strings.TrimPrefix(r.URL(), "tls://"))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	_ = conn.SetDeadline(time.Now().Add(wait.Patience))
	line, err := bufio.NewReader(conn).ReadString('\n')
	if want := fmt.Sprintf("INFO {\"server_name\":%q}\r\n", name); line != want {
		t.Fatalf("got %q (%v), want %q", line, err, want)
	}
	return conn
}

func TestClientsFollowTheNodeAwayFromASilentServer(t *testing.T) {
	a, _ := silentServer(t, "a")
	b, gotByB := silentServer(t, "b")
	var used atomic.Value
	used.Store(a)
	r, err := Start(t.Context(), func() string { return used.Load().(string) })
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	first := greetedBy(t, r, "a")
	used.Store(b)
	if _, err := first.Read(make([]byte, 1)); err != io.EOF {
		t.Fatalf("the relay has not hung up: %v", err)
	}

	second := greetedBy(t, r, "b")
	used.Store("")
	time.Sleep(2 * lookEvery) // a node without a connection takes none from its apps
	last := strings.Repeat("x", 1<<20)
	_, _ = io.WriteString(second, last)
	_ = second.Close()
	if got := <-gotByB; got != last {
		t.Errorf("the server has got %d of the client's last %d bytes", len(got), len(last))
	}
}
