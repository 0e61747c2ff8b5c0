//go:build linux

package chaos

import (
	"flag"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The tests TestLease* measure what each lease gives and costs. This file has what they share.

var leases = flag.Bool("leases", false, "measure what each lease gives and costs")

func needLeases(t *testing.T) {
	if !*leases {
		t.Skip("SKIPPED: measures for minutes, as root: make chaos-leases")
	}
	need(t)
}

// baseline is the last release that wrote each renewal, and had no short leases.
var baseline = rig.Releases[2]

// quickPings is what docs/nats.md recommends for the routes of external servers.
const quickPings = "ping_interval: 2s"

// setup is a cluster of three nodes, of which each owns one app.
type setup struct {
	lease    time.Duration
	external bool // with three stock NATS servers
	old      bool // with the program of baseline
	single   bool // the external NATS has only one server
	pinging  bool // its servers have quickPings
	unfrozen bool // with freeze: 0s
}

// name is for -run.
func (s setup) name() string {
	if s.old {
		return "old-" + s.lease.String()
	}
	if s.single {
		return "single-" + s.lease.String()
	}
	if s.pinging {
		return "pinging-" + s.lease.String()
	}
	if s.external {
		return "stock-" + s.lease.String()
	}
	return "new-" + s.lease.String()
}

func (s setup) String() string {
	text := "voters"
	if s.single {
		text = "one NATS server"
	} else if s.pinging {
		text = "three NATS servers with `" + quickPings + "`"
	} else if s.external {
		text = "three NATS servers"
	}
	if text += ", `lease: " + s.lease.String() + "`"; s.old {
		text += ", regent " + baseline.Name
	}
	return text
}

// short returns the lease, or 0 if it is a default or a long lease.
func (s setup) short() time.Duration {
	if s.lease == policy.EmbeddedTTL || s.lease == policy.ExternalTTL {
		return 0
	}
	return s.lease
}

// plan may build a program, so call it before any cluster runs.
func (s setup) plan(t *testing.T) plan {
	p := ownersPlan()
	p.short = s.short()
	if s.pinging {
		p.routes = quickPings
	}
	if yaml := p.yaml; s.unfrozen {
		p.yaml = func(app func(string) string) string {
			return yaml(func(keys string) string { return app(keys + ", freeze: 0s") })
		}
	}
	if s.external {
		if p.external = 3; s.single {
			p.external = 1
		}
		if s.lease == policy.ExternalTTL {
			p.lease = map[int]string{1: "20s", 2: "20s", 3: "20s"}
		}
		rig.NATSServer(t)
	}
	if s.old {
		program := rig.Release(t, baseline.Commit)
		p.adjust = func(m *member) { m.program = program }
	}
	return p
}

// sideBySide measures several clusters at the same time, because they mostly wait. Boots need the processors, so the
// clusters boot one after the other, and before any measurement. The result has a row for each cluster that was measured.
func sideBySide(t *testing.T, setups []setup, volumes [][]int, measure func(*run, setup) (cells []string)) [][]string {
	var plans []plan
	for _, s := range setups {
		plans = append(plans, s.plan(t))
	}
	rows, allBooted := make([][]string, len(setups)), make(chan struct{})
	var all sync.WaitGroup
	for i, s := range setups {
		plans[i].volumes = volumes
		next := make(chan struct{}, 2)
		all.Go(func() {
			defer func() { next <- struct{}{} }()
			t.Run(s.name(), func(t *testing.T) {
				r := newRun(t, &row{name: s.name(), plan: plans[i], unprobed: true})
				r.atHome()
				next <- struct{}{}
				<-allBooted
				r.atHome()
				rows[i] = append([]string{s.String()}, measure(r, s)...)
				res := r.judge()
				t.Log(&res)
			})
		})
		<-next
	}
	close(allBooted)
	all.Wait()
	return slices.DeleteFunc(rows, func(cells []string) bool { return cells == nil })
}

// atHome waits until each app of ownersPlan runs on its best node, and the cluster is calm.
func (r *run) atHome() {
	r.t.Helper()
	wait.For(r.t, "each app runs on its best node", func() bool {
		r.revive()
		return !slices.ContainsFunc(r.apps, func(app string) bool {
			alive := r.rec.alive(app)
			return len(alive) != 1 || r.index(alive[0].Node) != slices.Index(r.apps, app)+1
		})
	})
	r.calm()
	r.witnessed()
}

// anyMoment lets the nodes hear each other, and returns at a random moment between two renewals or pulses.
func (s setup) anyMoment() { time.Sleep(quiet + rand.N(s.lease/6)) }

// gone returns those instances that have ended.
func (r *run) gone(all []*trace.Instance) []*trace.Instance {
	return slices.DeleteFunc(slices.Clone(all), func(in *trace.Instance) bool { return r.current(in).End() == 0 })
}

// publish prints a table. With -write, it replaces the table in the docs if no row is missing.
func (tab table) publish(t *testing.T, rows [][]string, wanted int) {
	var text strings.Builder
	text.WriteString(tab.markdown(nil))
	for _, cells := range rows {
		text.WriteString("| " + strings.Join(cells, " | ") + " |\n")
	}
	if t.Log("\n" + text.String()); *write && !t.Failed() && len(rows) == wanted {
		replace(t, tab.mark, text.String())
	}
}

func TestPagesFitTheTablesOfLeases(t *testing.T) {
	for _, tab := range []table{lostTable, pauseTable, freezeTable, writesTable, quickAddressTable} {
		if page, _, old, _ := cutPage(t, tab.mark); !strings.HasPrefix(old, tab.markdown(nil)) {
			t.Errorf("in %s, the table %q has other columns. Run: make chaos-leases CHAOSFLAGS=-write", page, tab.mark)
		}
	}
}
