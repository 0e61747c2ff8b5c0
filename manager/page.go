package manager

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager/internal/node/keys"
	"github.com/regent/regent/manager/internal/node/roster"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy/access"
)

// nodePage is the page in the browser that a node serves. It reads the cluster with the node's own connection. Each command
// carries the visitor's login, so that the node that gets the command checks the role as it does for "regent takeover".
type nodePage struct {
	*web.Page
	listener *web.Listener
	watcher  *remote.Watcher // set before the node answers requests
}

// openHTTP starts the HTTP server. It runs early, so that the operator learns at once if the address is
// in use.
func (n *Node) openHTTP(ctx context.Context) error {
	if n.opts.HTTP == "" {
		return nil
	}
	if _, err := roster.New(roster.Settings{Log: n.log}).AwaitAddress(ctx, n.opts.HTTP, true); err != nil {
		return err
	}
	l, err := web.Listen(n.opts.HTTP, n.opts.HTTPExposure)
	if err != nil {
		return fmt.Errorf("%w: %w", errHTTP, err)
	}
	command := "regent ui --on " + n.opts.Name
	n.log.Info("the HTTP server listens", "address", l.Addr().String(), "hint", "to log in to the page, run: "+command)
	n.page = &nodePage{Page: web.NewPage(l, "To get a link that logs you in, run: "+command), listener: l}
	n.onClose(n.page.Close)
	n.onClose(web.Serve(l, web.WithActive(web.NodeHandler(n.page.Page, n.metrics, n.reporter), n.agent.Active), n.log))
	return nil
}

// admit lets the sender of a request into the page, with the token that has this hash.
func (h requestHandler) admit(asker service.Asker, hash string) (any, error) {
	p := h.node.page
	if p == nil {
		return nil, service.Errorf(service.CodeRefused, "this node serves no page. Start it with --http HOST:PORT, or run regent ui without --on")
	}
	url, err := p.listener.URL()
	if err != nil {
		return nil, service.Errorf(service.CodeRefused, "%v", err)
	}
	cookie := h.node.cookies.Authority.Get().FingerprintOfHolder(asker.Key)
	if h.isCookieKey(asker.Key) {
		asker.Key = ""
	}
	asker = service.Asker{Key: asker.Key, From: h.node.opts.Name}
	identify := func() (access.Caller, error) {
		who, err := h.logins.Authorize(asker, time.Now())
		switch {
		case err != nil && !errors.Is(err, keys.ErrLoginsUnread): // without a quorum, the list on the disk counts
			return who, err
		case asker.Key != "" && who.Role == "": // nobody could tell when such a login ends
			return who, keys.ErrUnlisted
		case asker.Key == "" && !slices.Contains(h.node.cookies.Authority.Get().Fingerprints(), cookie):
			return who, access.ErrEnded
		case asker.Key == "":
			who.Role = access.Holder
		}
		return who, nil
	}
	who, err := identify()
	if err != nil {
		return nil, err
	}
	role := func() (access.Role, error) {
		who, err := identify()
		return who.Role, err
	}
	p.Admit(hash, web.Visitor{Name: who.Name, Role: role, Watcher: p.watcher, For: &asker})
	return service.PageReply{URL: url}, nil
}
