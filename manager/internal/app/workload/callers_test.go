package workload_test

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/app/workload"
	"github.com/regent/regent/manager/managertest"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

var errUnplugged = errors.New("the dongle is unplugged")

// dongle is a resource that only this test knows.
type dongle struct {
	unplugged atomic.Bool
	refused   atomic.Int32 // calls of Take that have failed
}

func (*dongle) Refusal() error { return nil }

func (d *dongle) Problems() workload.Problems {
	if !d.unplugged.Load() {
		return nil
	}
	return workload.Problems{{Key: "dongle", Fault: checkup.Unusable, Err: errUnplugged}}
}

func (d *dongle) Take(workload.Host, *run.Instance, run.Start) (func() error, error) {
	err := d.Problems().Err()
	if err != nil {
		d.refused.Add(1)
	}
	return nil, err
}

// pair is two nodes with an app that needs a dongle. The node "worse" is the voter.
type pair struct {
	t      *testing.T
	dongle dongle
	ports  []string
	opts   manager.Options
	worse  *manager.Node
}

// newPair returns when "worse" runs the app. The node "better" is not booted yet.
func newPair(t *testing.T) *pair {
	scope.System(t)
	p := &pair{t: t, ports: port.Addrs(t, 2)}
	workload.AddResource(t, func(workload.Definition) []workload.Resource { return []workload.Resource{&p.dongle} })
	cookie, err := manager.LoadCookie(filepath.Join(t.TempDir(), "cookie"))
	p.must(err)
	web := func() run.Application {
		return run.Func(func(ctx context.Context, _ run.Start) error { <-ctx.Done(); return nil })
	}
	p.opts = manager.Options{
		Config: p.config(""), Cookie: cookie, Shared: true, Settings: unstable.Settings{NewCluster: true}, Logger: managertest.Logger(t),
		Apps: map[string]func() run.Application{"web": web}, Start: []manager.StartRequest{{App: "web"}},
	}
	p.worse = p.boot("worse@localhost")
	p.awaitFit(p.worse)
	return p
}

func (p *pair) must(err error) {
	if p.t.Helper(); err != nil {
		p.t.Fatal(err)
	}
}

func (p *pair) config(settings string) *config.Config {
	c, err := config.Load(func(string) ([]byte, error) {
		return fmt.Appendf(nil, `lease: 20s
servers: [worse@localhost]
addresses: {worse@localhost: {client: %q, cluster: %q}}
distributed: [{app: web, nodes: [better@localhost, worse@localhost]}]
apps: {web: {%s}}`, p.ports[0], p.ports[1], settings), nil
	}, "c.yaml")
	p.must(err)
	return c
}

func (p *pair) boot(name string) *manager.Node {
	o := p.opts
	o.Name, o.DataDir = name, filepath.Join(p.t.TempDir(), "data")
	n, err := manager.New(o)
	p.must(err)
	p.t.Cleanup(async.Start(context.Background(), func(ctx context.Context) { n.Run(ctx) }))
	return n
}

func (p *pair) await(what string, done func(status.App) bool) {
	p.t.Helper()
	wait.Seeing(p.t, what, func() (string, bool) {
		apps := p.worse.Unstable().View().Apps
		return fmt.Sprintf("%+v", apps), slices.ContainsFunc(apps, done)
	})
}

func (p *pair) awaitFit(owner *manager.Node) {
	p.t.Helper()
	p.await("no node misses the dongle, and the app runs on "+string(owner.Name()), func(a status.App) bool {
		return a.State == manager.AppRunning && a.Node == owner.Name() && !standbyMissesDongle(a)
	})
}

// ask sends a request to "worse", as the command regent does.
func (p *pair) ask(r service.Request, reply any) error {
	authority, err := cred.Derive(p.opts.Cookie, unstable.DefaultCluster)
	p.must(err)
	login, err := authority.Access(cred.Cluster).Options("test")
	p.must(err)
	conn, err := nats.Connect("tls://"+p.ports[0], append(login, nats.Timeout(time.Minute))...)
	p.must(err)
	defer conn.Close()
	return service.Client{Conn: conn, Cluster: unstable.DefaultCluster}.Call(p.t.Context(), p.worse.Name(), r, reply)
}

func namesDongle(answer any) bool {
	return strings.Contains(fmt.Sprintf("%+v", answer), errUnplugged.Error())
}

func standbyMissesDongle(a status.App) bool { return namesDongle(explain.UnableStandbys(&a)) }

func TestNewResourceReachesEverybodyWhoAsks(t *testing.T) {
	p := newPair(t)
	p.dongle.unplugged.Store(true)

	if err := p.ask(service.Request{Verb: service.VerbRestart, App: "web"}, nil); !namesDongle(err) {
		t.Errorf("restart: %v", err)
	}
	if changes, err := p.worse.Unstable().Reload(t.Context(), p.config("stop: {timeout: 7s}")); len(changes) != 1 || !namesDongle(changes[0].Detail) {
		t.Errorf("reload: %+v, %v", changes, err)
	}
	var m checkup.Machine
	p.must(p.ask(service.Request{Verb: service.VerbStatus, Examine: service.ExamineMachine}, &m))
	if withoutNode := unstable.ExamineApp(p.opts.Config, "web"); !namesDongle(m.Programs) || !namesDongle(withoutNode) {
		t.Errorf("doctor: %v, and without a node: %v", m.Programs, withoutNode)
	}

	better := p.boot("better@localhost")
	p.await("the boot misses the dongle", standbyMissesDongle)
	p.dongle.unplugged.Store(false)
	p.awaitFit(better)

	p.dongle.unplugged.Store(true)
	p.await("the standby misses the dongle", standbyMissesDongle)
	if n := p.dongle.refused.Load(); n > 0 {
		t.Errorf("%d starts were tried without the dongle", n)
	}
}

// The problem comes and goes between two looks of the standby, so only the failed starts see it.
func TestNodesAreFitAgainAfterAShortProblem(t *testing.T) {
	p := newPair(t)
	better := p.boot("better@localhost")
	p.awaitFit(better)
	p.dongle.unplugged.Store(true)
	if err := p.worse.Takeover(t.Context(), "web", manager.Temporary); err == nil {
		t.Fatal("the app has started without the dongle")
	}
	p.await("a node has failed", func(a status.App) bool { return namesDongle(a.Candidates) })
	p.dongle.unplugged.Store(false)
	p.await("both nodes are fit", func(a status.App) bool { return a.State == manager.AppRunning && !namesDongle(a.Candidates) })
}
