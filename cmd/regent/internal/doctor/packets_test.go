package doctor

import (
	"io"
	"net"
	"strings"
	"testing"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

func TestOnlyAPortThatGreetsAndThenHangsDropsLargePackets(t *testing.T) {
	for name, c := range map[string]struct {
		greeting string
		reads    int64
		warnings int
	}{"drops": {"INFO {}\r\n", 1 << 20, 1}, "frozen": {"", 1 << 20, 0}, "gets a jumbo frame": {"INFO {}\r\n", 9000, 0}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			l, err := net.Listen("tcp", "127.0.0.1:0")
			if err != nil {
				t.Fatal(err)
			}
			defer func() { _ = l.Close() }()
			go func() {
				for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
					_, _ = io.WriteString(conn, c.greeting)
					_, _ = io.CopyN(io.Discard, conn, c.reads)
					_ = conn.Close()
				}
			}()
			got := LargePackets(t.Context(), []config.Address{{Node: "n@h", Client: l.Addr().String(), Cluster: l.Addr().String()}}, []node.Name{"n@h"})
			if len(got) != c.warnings || len(got) > 0 && !strings.Contains(got[0].Hint, "MTU") {
				t.Errorf("got %+v", got)
			}
		})
	}
}
