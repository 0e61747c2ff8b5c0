package doctor

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/node"
)

// handshakeMax is shorter than the time after which a voter gives a handshake up.
const handshakeMax = 3 * time.Second

// LargePackets names the voters whose short greeting arrives, but whose TLS handshake does not. It needs no cookie.
func LargePackets(ctx context.Context, addresses []config.Address, voters []node.Name) []Check {
	return slices.Concat(async.Map(addresses, func(a config.Address) []Check {
		if !slices.Contains(voters, a.Node) {
			return nil
		}
		addr := stuckPort(ctx, a)
		if addr == "" {
			return nil
		}
		host, _, _ := net.SplitHostPort(addr)
		return []Check{warning("network to "+string(a.Node), "lower the MTU of the machines to what the network carries. To try a size, run: ping -M do -s 1450 "+host,
			"%s connects, but finishes no TLS handshake: the network probably drops large packets", addr)}
	})...)
}

func stuckPort(ctx context.Context, a config.Address) string {
	for _, addr := range []string{a.Client, a.Cluster} {
		conn, err := (&net.Dialer{Timeout: dialMax}).DialContext(ctx, "tcp", addr)
		if err != nil {
			break
		}
		lives := addr != a.Client || greets(conn) // the ports of a frozen node connect too
		stuck := lives && handshakeHangs(ctx, conn)
		if _ = conn.Close(); stuck {
			return addr
		} else if !lives {
			break
		}
	}
	return ""
}

func greets(conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(dialMax))
	line, _ := bufio.NewReader(io.LimitReader(conn, 1<<16)).ReadString('\n')
	return strings.HasPrefix(line, "INFO ")
}

// handshakeHangs sends more than a jumbo frame, and waits for the certificate. Then it hangs up, so the voter counts no refusal.
func handshakeHangs(ctx context.Context, conn net.Conn) bool {
	_ = conn.SetDeadline(time.Now().Add(handshakeMax))
	return errors.Is(tls.Client(conn, &tls.Config{
		NextProtos:         slices.Repeat([]string{strings.Repeat("-", 250)}, 36),
		InsecureSkipVerify: true, // the handshake never finishes
		VerifyConnection:   func(tls.ConnectionState) error { _ = conn.Close(); return net.ErrClosed },
	}).HandshakeContext(ctx), os.ErrDeadlineExceeded)
}
