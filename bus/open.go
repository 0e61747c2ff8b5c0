package bus

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"time"
)

// NeedsNoLogin reports whether a client without a login gets into this connection's account.
func (c *Conn) NeedsNoLogin(ctx context.Context) bool {
	sendsKey := c.access.UsesCookieKey() && !c.keyless.Load()
	switch {
	case c.access.Embedded:
		return false
	case !sendsKey && !c.access.HasLogin():
		return true
	case c.NATS().AuthRequired():
		return false
	}
	// A server without logins accepts any password. But a server with no_auth_user demands none either, and has an account for ours.
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	var info struct{ Data struct{ Account string } }
	reply, err := c.NATS().RequestWithContext(ctx, "$SYS.REQ.USER.INFO", nil)
	if err != nil || json.Unmarshal(reply.Data, &info) != nil {
		return false
	}
	const defaultAccount = "$G"
	return info.Data.Account == defaultAccount
}

// isOwnAddress reports whether an interface of this machine has the address. A connection to a second address comes from the first.
func isOwnAddress(ip net.IP) bool {
	all, _ := net.InterfaceAddrs() // after an error, the address counts as another machine's
	return slices.ContainsFunc(all, func(a net.Addr) bool {
		own, ok := a.(*net.IPNet)
		return ok && own.IP.Equal(ip)
	})
}
