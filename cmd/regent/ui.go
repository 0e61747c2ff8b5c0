package main

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"html"
	"net"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/host/journal"
	"github.com/regent/regent/manager/remote"
	"github.com/regent/regent/manager/web"
	"github.com/regent/regent/policy/access"
	"github.com/regent/regent/policy/node"
)

// uiAddress is the same for everybody, so that a link also works on the machine of a colleague.
const uiAddress = "127.0.0.1:7480"

type uiFlags struct {
	target
	address   string
	exposure  web.Exposure
	on        node.Name
	noBrowser bool
}

func newUI() *cobra.Command {
	var f uiFlags
	cmd := &cobra.Command{
		Use:         "ui",
		Annotations: changes(access.Viewer), // actions and logs need access.Operator
		Short:       "Show the cluster in a browser",
		Long: `Serves a page on this machine until Ctrl-C, and opens it in your browser. The page shows where
each app runs, what would happen next, and what has happened. It uses your login, so it can do
what you can do on the command line.

The command prints a link that logs one browser in. Press Enter for another link.

A node with --http serves the same page all the time. With --on NODE, this command only prints a
link to that page, and exits.`,
		Example: `  regent ui
  regent ui --creds ~/alice
  regent ui --on regent@a`,
		RunE: func(*cobra.Command, []string) error {
			if err := cmp.Or(checkFlag("--on", f.on, node.Parse), f.exposure.Check()); err != nil {
				return usage("", "%w", err)
			}
			if f.on != "" {
				return f.run(forRequests, f.linkToNode)
			}
			l, url, err := f.listen()
			if err != nil {
				return err
			}
			defer func() { _ = l.Close() }()
			return f.run(forRequests, func(ctx context.Context, c *client) error { return f.serve(ctx, c, l, url) })
		},
	}
	fs := cmd.Flags()
	fs.StringVar((*string)(&f.on), "on", "", "log in to the page that `NODE` serves")
	fs.BoolVar(&f.noBrowser, "no-browser", false, "only print the link")
	fs.StringVar(&f.address, "http", "", "serve the page at `HOST:PORT` (default "+uiAddress+", or any free port)")
	exposureFlags(fs, &f.exposure)
	for _, flag := range []string{"http", "http-cert", "http-host"} {
		markFlagsExclusive(cmd, "on", flag)
	}
	f.bindLogin(cmd)
	return cmd
}

func exposureFlags(fs *pflag.FlagSet, e *web.Exposure) {
	fs.StringVar(&e.Cert, "http-cert", "", "serve HTTPS with the certificate in `FILE`; other machines can use the page only then")
	fs.StringVar(&e.Key, "http-key", "", "`FILE` with the key of --http-cert")
	fs.StringArrayVar(&e.Hosts, "http-host", nil, "also serve the page under the name `HOST[:PORT]`, for example that of a proxy; repeatable")
}

func (f *uiFlags) listen() (*web.Listener, string, error) {
	l, err := web.Listen(cmp.Or(f.address, uiAddress), f.exposure)
	if err != nil && f.address == "" {
		l, err = web.Listen("127.0.0.1:0", f.exposure)
	}
	if err != nil {
		return nil, "", failure("ui", "%w", err).WithHint("choose another address with --http HOST:PORT")
	}
	url, err := l.URL()
	if err == nil && f.exposure.Cert == "" && !l.Addr().(*net.TCPAddr).IP.IsLoopback() {
		err = web.ErrNoTLS
	}
	if err != nil {
		_ = l.Close()
		return nil, "", usage("--http", "%w", err)
	}
	return l, url, nil
}

// role returns the role of the login. A login without a role has the cookie, or is in the nodes' account of an external NATS.
func (t *target) role() access.Role { return cmp.Or(t.who.Role, access.Holder) }

// newWatcher returns a Watcher that can tell a refused login from a lost cluster.
func (c *client) newWatcher() *remote.Watcher {
	w := remote.NewWatcher(c.Client)
	c.onEachRefusal.Store(new(w.Refused))
	return w
}

func (f *uiFlags) serve(ctx context.Context, c *client, l *web.Listener, url string) (err error) {
	ctx, end := c.cancelOnLoginRefusal(ctx, &err)
	defer end()
	page := web.NewPage(l, "To get a new link, press Enter in the terminal where regent ui runs.")
	defer page.Close()
	defer web.Serve(l, page, newLogger(outliveOutput(f.command), journal.TextHandler, nil))()
	visitor := web.Visitor{
		Name: cmp.Or(c.who.Name, userName()), User: userName(), Watcher: c.newWatcher(),
		Role: func() (access.Role, error) { return c.role(), nil },
	}
	newLink := func() string {
		token, hash := web.NewToken()
		page.Admit(hash, visitor)
		_ = printf(f.command, "%s\n", web.Link(url, token))
		return web.Link(url, token)
	}
	link := newLink()
	fmt.Fprintln(f.command.ErrOrStderr(), "regent: this link logs one browser in, within ten minutes. Press Enter for another link, and Ctrl-C to end")
	go func() {
		for lines := bufio.NewScanner(f.command.InOrStdin()); mayReadInput(f.command.InOrStdin()) && lines.Scan(); {
			newLink()
		}
	}()
	f.openBrowser(ctx, link, 30*time.Second)
	<-ctx.Done()
	if errors.Is(context.Cause(ctx), bus.ErrRefused) {
		bus.Sleep(f.command.Context(), lastUpdateMax)
	}
	return nil
}

// lastUpdateMax is how long open pages may need to learn that the login is refused. They keep showing that when the command has ended.
const lastUpdateMax = 2 * time.Second

func (f *uiFlags) linkToNode(ctx context.Context, c *client) error {
	ctx, cancel := context.WithTimeout(ctx, reachMax)
	defer cancel()
	token, hash := web.NewToken()
	var reply service.PageReply
	if err := c.Service.Call(ctx, f.on, service.Request{Verb: service.VerbStatus, Page: hash}, &reply); err != nil {
		return remote.RequestError(f.on, "ui", err)
	}
	link := web.Link(oneLine(reply.URL), token)
	if err := printf(f.command, "%s\n", link); err != nil {
		return err
	}
	fmt.Fprintln(f.command.ErrOrStderr(), "regent: this link logs one browser in, within ten minutes")
	if strings.HasPrefix(link, "http://") && !slices.Contains(c.Local, f.on) {
		warnf(f.command, "the page of %s has no TLS, so the link works only on that machine, or through an ssh tunnel", f.on)
	} else if strings.HasPrefix(link, "http") {
		f.openBrowser(ctx, link, 5*time.Second)
	}
	return nil
}

// openBrowser does nothing without a desktop. Other users can read the arguments of a process, so the browser gets a private
// file that leads to the link. That file is in the home directory, because some browsers can't read /tmp. It is removed after the given time.
func (f *uiFlags) openBrowser(ctx context.Context, link string, keep time.Duration) {
	opener := map[string]string{"darwin": "open", "windows": "explorer"}[runtime.GOOS]
	if opener == "" && cmp.Or(os.Getenv("DISPLAY"), os.Getenv("WAYLAND_DISPLAY")) != "" {
		opener = "xdg-open"
	}
	home, err := os.UserHomeDir()
	if f.noBrowser || opener == "" || err != nil || !isTerminal(f.command.OutOrStdout()) {
		return
	}
	file, err := os.CreateTemp(home, "regent-ui-*.html")
	if err != nil {
		return // the person has the link
	}
	defer func() { _ = os.Remove(file.Name()) }()
	_, err = fmt.Fprintf(file, `<!doctype html><meta http-equiv="refresh" content="0;url=%s">`, html.EscapeString(link))
	err = errors.Join(err, file.Close())
	if browser := exec.Command(opener, file.Name()); err == nil && browser.Start() == nil {
		go func() { _ = browser.Wait() }()
		bus.Sleep(ctx, keep)
	}
}
