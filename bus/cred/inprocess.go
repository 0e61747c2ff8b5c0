package cred

import (
	"net"

	"github.com/nats-io/nats.go"
)

// inProcess makes the connections to a server in this process.
type inProcess struct{ server nats.InProcessConnProvider }

func (p inProcess) InProcessConn() (net.Conn, error) {
	conn, err := p.server.InProcessConn()
	if err != nil {
		return nil, err
	}
	return pipe{conn}, nil
}

// pipe ignores empty writes. nats.go makes one when it gives up a slow handshake, and on a net.Pipe even that waits for
// a reader. The server may be writing too, so both would wait for a minute.
type pipe struct{ net.Conn }

func (p pipe) Write(data []byte) (int, error) {
	if len(data) == 0 {
		return 0, nil
	}
	return p.Conn.Write(data)
}
