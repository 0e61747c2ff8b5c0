package bus

import (
	"context"
	"net"
	"net/url"

	"golang.org/x/net/proxy"

	"github.com/regent/regent/internal/resolve"
)

// dialThrough connects through a SOCKS5 proxy, which also looks the host up. If socks is "", it connects directly.
func dialThrough(ctx context.Context, socks, addr string) (net.Conn, error) {
	if socks == "" {
		return resolve.Dial(ctx, addr)
	}
	u, _ := url.Parse(socks) // cred.Access.Checked has parsed it
	dialer, err := proxy.FromURL(u, proxy.Direct)
	if err != nil {
		return nil, err
	}
	return dialer.(proxy.ContextDialer).DialContext(ctx, "tcp", addr)
}
