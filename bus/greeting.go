package bus

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
)

const greetingMax = 16 << 10 // bytes

// TLSFirstHint is the advice for an external server that sends no greeting.
const TLSFirstHint = "if the NATS server has handshake_first, add --tlsfirst"

// NoGreeting reports whether a server has accepted the connection, and then stayed silent or hung up.
func NoGreeting(err error) bool {
	op, _ := errors.AsType[*net.OpError](err)
	return errors.Is(err, io.EOF) || op != nil && op.Op == "read"
}

// greetedConn hides the addresses in a server's greeting from nats.go. The greeting comes before TLS. So a stranger
// at a dead voter's address could name many silent addresses, and delay each reconnect beyond the lease.
type greetedConn struct {
	net.Conn
	named *atomic.Pointer[[]string] // gets the addresses
	rest  io.Reader                 // nil before the first Read
}

func (c *greetedConn) Read(p []byte) (int, error) {
	if c.rest == nil {
		from := bufio.NewReaderSize(c.Conn, greetingMax)
		line, err := from.ReadSlice('\n')
		if err != nil {
			return 0, err
		}
		var info map[string]json.RawMessage
		var addresses []string
		if text, ok := bytes.CutPrefix(line, []byte("INFO ")); !ok || json.Unmarshal(text, &info) != nil {
			return 0, errors.New("the other side is not a NATS server")
		}
		_ = json.Unmarshal(info["connect_urls"], &addresses) // a single voter names none
		c.named.Store(&addresses)
		for key := range info {
			if bytes.EqualFold([]byte(key), []byte("connect_urls")) { // nats.go ignores the case
				delete(info, key)
			}
		}
		text, _ := json.Marshal(info) // it was JSON before
		early, _ := from.Peek(from.Buffered())
		c.rest = io.MultiReader(bytes.NewReader(fmt.Appendf(nil, "INFO %s\r\n%s", text, early)), c.Conn)
	}
	return c.rest.Read(p)
}

// namedInGreeting returns the other servers that the latest greeting has named. Call it only when that server has
// passed the handshake.
func (c *Conn) namedInGreeting() (urls []string) {
	if named := c.greeting.Load(); named != nil && !c.opts.Once {
		for _, addr := range *named {
			urls = append(urls, "tls://"+addr)
		}
	}
	return urls
}
