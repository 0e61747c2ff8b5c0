package doctor

import (
	"context"
	"slices"
	"strings"
	"sync"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/policy/node"
)

// Permissions checks whether the server grants every right that a node needs. The tests have no
// effect: messages that nobody receives, empty requests, and a write to the bucket that the server
// must reject. nc must not be used for anything else; end must close it. self is the node; empty:
// any node.
func Permissions(ctx context.Context, nc *nats.Conn, self node.Name, cluster bus.Cluster, need cred.Permissions, end func()) Check {
	const name = "permissions"
	var refused refusals
	closed := make(chan struct{})
	before := nc.ClosedHandler()
	nc.SetErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { refused.add(err) })
	nc.SetClosedHandler(func(nc *nats.Conn) {
		close(closed)
		if before != nil {
			before(nc)
		}
	})
	rights := rightsOf(need, self, cluster)
	err := try(ctx, nc, rights)
	end()
	<-closed // the closed handler runs after all error handlers
	if err != nil {
		return failed(name, "check that this machine reaches the server, then run the command again", "not tried: %v", err)
	}
	missing := refused.of(rights)
	if len(missing) == 0 {
		return ok(name, "this login has all rights that a node needs: %d to publish, %d to subscribe", len(need.Publish), len(need.Subscribe))
	}
	return failed(name, "grant them to this user, in the server's configuration (permissions) or with nsc (edit user --allow-pub, --allow-sub); docs/deploy.md lists all",
		"a node lacks: %s", strings.Join(missing, ", "))
}

// right is a permission and the subjects that test it.
type right struct {
	publish bool
	subject string
	tries   []string
}

func (r *right) String() string {
	if r.publish {
		return "publish " + r.subject
	}
	return "subscribe " + r.subject
}

func rightsOf(need cred.Permissions, self node.Name, cluster bus.Cluster) (all []right) {
	who := "doctor"
	if self != "" {
		who = node.Token(string(self))
	}
	own := "regent." + string(cluster) + "."
	for _, s := range need.Publish {
		r := right{true, s, []string{example(s)}}
		if s == own+">" {
			r.tries = nil
			for _, kind := range []bus.Kind{bus.KindBeat, bus.KindCert, bus.KindAPI, bus.KindNode, bus.KindEvent} {
				r.tries = append(r.tries, own+string(kind)+"."+who+".doctor.doctor") // longer than any subject that a node listens to
			}
		}
		all = append(all, r)
	}
	for _, s := range need.Subscribe {
		r := right{false, s, []string{s}}
		if s == own+">" {
			r.tries = []string{own + string(bus.KindBeat) + ".*", own + string(bus.KindCert) + ".*",
				own + string(bus.KindAPI) + "." + who + ".*", own + string(bus.KindNode) + "." + who + ".>", own + string(bus.KindRecord) + ".>"}
		}
		all = append(all, r)
	}
	return all
}

// example returns a subject that the permission covers and that has no meaning.
func example(subject string) string {
	if prefix, all := strings.CutSuffix(subject, ">"); all {
		subject = prefix + "doctor"
	}
	return strings.ReplaceAll(subject, "*", "doctor")
}

// try uses every right once. When the flush returns, all refusals have arrived.
func try(ctx context.Context, nc *nats.Conn, rights []right) error {
	for _, r := range rights {
		for _, subject := range r.tries {
			if !r.publish {
				if _, err := nc.SubscribeSync(subject); err != nil {
					return err
				}
				continue
			}
			msg := nats.NewMsg(subject)
			msg.Data = []byte("{}") // the request is incomplete, so nothing happens
			msg.Header.Set(nats.ExpectedStreamHdr, "doctor")
			if err := nc.PublishMsg(msg); err != nil {
				return err
			}
		}
	}
	return nc.FlushWithContext(ctx)
}

// refusals are the error messages of the server.
type refusals struct {
	mu  sync.Mutex
	all []string
}

func (r *refusals) add(err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.all = append(r.all, strings.ToLower(err.Error()))
}

// of returns the rights that were refused. If only some subjects of a right were refused, it names
// them.
func (r *refusals) of(rights []right) (missing []string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, right := range rights {
		var tried []string
		for _, subject := range right.tries {
			if r.refuses(right.publish, subject) {
				tried = append(tried, subject)
			}
		}
		switch {
		case len(tried) == 0:
		case len(tried) == len(right.tries):
			missing = append(missing, right.String())
		default:
			missing = append(missing, right.String()+" (of it: "+strings.Join(tried, ", ")+")")
		}
	}
	return missing
}

func (r *refusals) refuses(publish bool, subject string) bool {
	said := map[bool]string{true: "publish", false: "subscription"}[publish] + ` to "` + strings.ToLower(subject) + `"`
	return slices.ContainsFunc(r.all, func(text string) bool { return strings.Contains(text, said) })
}
