//go:build linux

package chaos

import (
	"cmp"
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/chaos/trace"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

var lostTable = table{"short leases", []string{"cluster", newStart, "if the machine led the store, s", "healthy apps killed"}}

// The limits of a failover. The last two are for an external NATS.
const (
	votersMedianMax  = 1200 * time.Millisecond
	afterLeaseMax    = time.Second
	afterElectionMax = time.Second // applies if the election of the stock servers takes long
)

func TestLeaseLostMachine(t *testing.T) {
	needLeases(t)
	voters, external := setup{lease: time.Second}, setup{lease: policy.EmbeddedTTL, external: true}
	setups := []setup{voters, {lease: policy.EmbeddedTTL}, external, {lease: policy.ExternalTTL, external: true}}
	trials := map[setup]int{voters: 30, external: 20}
	rows := sideBySide(t, setups, nil, func(r *run, s setup) []string {
		starts, killed := map[bool][]time.Duration{}, 0
		for trial := range max(cmp.Or(*times, trials[s], 4), 2) {
			led := trial%2 == 1
			l := r.loseMachine(s, r.nodes[trial%3+1], led)
			r.t.Logf("%s, loss %d: leader %t, store back after %s s, new start after %s s", s.name(), trial+1, led, seconds(l.election), seconds(l.start))
			starts[led], killed = append(starts[led], l.start), killed+len(l.killed)
			if len(l.killed) > 0 {
				r.fail("healthy apps killed", "loss %d has ended %v; the test machine stood still for %v", trial+1, l.killed, r.lag.since(r.hitAt))
			}
			if s.external && l.start > max(s.lease+afterLeaseMax, l.election+afterElectionMax) {
				r.fail("slow", "loss %d: the app began after %v, and the store was back after %v", trial+1, l.start, l.election)
			}
		}
		if all := slices.Concat(starts[false], starts[true]); s == voters && median(all) > votersMedianMax {
			r.fail("slow", "the median of %v is above %v", all, votersMedianMax)
		}
		return []string{spread(starts[false]), spread(starts[true]), fmt.Sprint(killed)}
	})
	t.Run("program", func(t *testing.T) { rows = append(rows, newProgramLab(t).lostRow()) })
	lostTable.publish(t, rows, len(setups)+1)
}

// loss is what the loss of one machine has caused.
type loss struct {
	election, start time.Duration     // until the store took a write, and until the machine's app began elsewhere
	killed          []*trace.Instance // on the other machines
}

// loseMachine cuts the power of a node, together with that of one external server, and brings both back.
// led says whether the lost server leads the store.
func (r *run) loseMachine(s setup, m *member, led bool) (l loss) {
	r.t.Helper()
	hosts, server := []int{m.host.i}, m.host.i-1
	if s.external {
		if server = slices.Index(r.servers, r.leadingServer()); !led {
			server = (server + 1 + rand.N(2)) % 3
		}
		hosts = append(hosts, r.servers[server].host.i)
	} else {
		r.led(m.host.i, led)
	}
	s.anyMoment()
	if !s.external {
		r.led(m.host.i, led) // regent moves the leadership too
	}
	_, r.old = r.owner(r.apps[m.host.i-1])
	healthy := slices.DeleteFunc(r.rec.alive(""), func(in *trace.Instance) bool { return in.Node == m.name })

	r.hitAt, m.away = trace.Now(), true
	r.must(r.net.isolate(hosts...))
	for _, i := range hosts {
		r.net.hosts[i].powerOff()
	}
	wait.For(r.t, "the store takes a write", func() bool {
		r.revive()
		ctx, cancel := context.WithTimeout(r.t.Context(), lease.Request/2)
		defer cancel()
		_, err := r.obs.others[(server+1)%3].store.Probe(ctx)
		return err == nil
	})
	l.election = trace.Now().Sub(r.hitAt)
	wait.For(r.t, "another node runs the app", func() bool {
		r.revive() // if a survivor has ended, the trial must go on and count its app
		return slices.ContainsFunc(r.rec.alive(r.old.App), func(in *trace.Instance) bool { return in.Node != m.name })
	})
	l.start = r.moves().Begin().Sub(r.hitAt)
	time.Sleep(max(time.Second, r.hitAt.Add(lease.TTL).Sub(trace.Now()))) // the others must last without the machine

	if s.external {
		<-r.servers[server].end
		r.must(r.net.heal())
		r.startServer(r.servers[server])
	}
	r.powered(m)
	r.atHome()
	l.killed = r.gone(healthy)
	return l
}

var quickAddressTable = table{"quick address", []string{"program", "no answer for, s"}}

// TestLeaseBesideKeepalived cuts the power of the host that holds a floating address.
func TestLeaseBesideKeepalived(t *testing.T) {
	needLeases(t)
	keepalivedIsInstalled(t)
	faults := addressFaults()
	powerLoss := faults[slices.IndexFunc(faults, func(f addressFault) bool { return f.what == "power loss" })]
	regent := func(t *testing.T, ttl string) *addressLab {
		length, err := time.ParseDuration(ttl)
		rig.Check(t, err)
		return newAddressLab(t, plan{short: setup{lease: length}.short()}, "", "")
	}
	programs := []struct {
		what, setting string
		boot          func(*testing.T, string) *addressLab
	}{
		{"regent, `lease: %s` (default)", "3s", regent},
		{"keepalived, `advert_int %s` (default)", "1", newKeepalivedLab},
		{"regent, `lease: %s`", "1s", regent},
		{"keepalived, `advert_int %s`", "0.3", newKeepalivedLab},
	}
	var rows [][]string
	for _, p := range programs {
		t.Run(p.setting, func(t *testing.T) {
			l := p.boot(t, p.setting)
			gaps, _ := l.suffers(powerLoss, cmp.Or(*times, 3), 0)
			if rows = append(rows, []string{fmt.Sprintf(p.what, p.setting), spread(gaps)}); l.obs != nil {
				l.neverTwoHolders()
			}
		})
	}
	quickAddressTable.publish(t, rows, len(programs))
}
