package nodefile

import (
	"io"
	"net"
	"os"
	"strconv"
	"time"

	"github.com/regent/regent/internal/host/ownsocket"
)

// A node also offers its file at a socket, which no cleaner can remove and no environment moves.

func socketPrefix() string { return "regent/" + strconv.Itoa(os.Getuid()) + "/" }

// offer sends body to each process of this user that connects.
func offer(scope string, body []byte) (stop func(), _ error) {
	return ownsocket.Listen(socketPrefix()+scope+"/", func(conn net.Conn) {
		_, _ = conn.Write(body) // fits into the socket's buffer
	})
}

// offered returns the files of the nodes in a scope, or of all nodes if the scope is empty.
func offered(scope string) (files []File) {
	for conn := range ownsocket.DialEach(socketPrefix() + scope) {
		if conn.SetDeadline(time.Now().Add(2*time.Second)) == nil { // the node may be frozen
			body, _ := io.ReadAll(conn)
			if f, ok := decode(body); ok {
				files = append(files, f)
			}
		}
		_ = conn.Close()
	}
	return files
}
