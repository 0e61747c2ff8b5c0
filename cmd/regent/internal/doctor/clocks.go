package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/checkup"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

const hintDate = "start a time service on each machine, so that the times in logs are right. Run: timedatectl set-ntp true"

func hintRate(host string) string {
	return "on " + host + ", run: chronyc tracking. If Frequency is above 500 ppm, choose another clock source"
}

// Clocks compares the clocks of the nodes. It reads them now, and again after the given time. It returns
// nothing if fewer than two nodes answer.
func Clocks(ctx context.Context, call Call, nodes []node.Name, measure time.Duration) []Check {
	if len(nodes) < 2 {
		return nil
	}
	early := readClocks(ctx, call, nodes)
	bus.Sleep(ctx, measure)
	late := readClocks(ctx, call, nodes)
	var rates []checkup.Rate
	dates := map[node.Name]checkup.Sample{}
	for i, n := range nodes {
		if r, ok := checkup.MeasureRate(n, early[i], late[i]); ok {
			rates, dates[n] = append(rates, r), late[i][len(late[i])-1]
		}
	}
	if len(rates) < 2 {
		return []Check{skipped("clocks", "fewer than two nodes have answered twice")}
	}
	return []Check{clockRates(checkup.CompareRates(rates), len(rates), measure), clockDates(checkup.CompareDates(dates))}
}

// readClocks reads each clock several times, because the quickest answer gives the narrowest bounds.
func readClocks(ctx context.Context, call Call, nodes []node.Name) [][]checkup.Sample {
	const readings = 16
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	return async.Map(nodes, func(n node.Name) (samples []checkup.Sample) {
		for range readings {
			s := checkup.Sample{Sent: samehost.Boottime()}
			if call(ctx, n, service.Request{Verb: service.VerbStatus, Examine: service.ExamineClock}, &s.Clock) != nil {
				break
			}
			s.Received = samehost.Boottime()
			samples = append(samples, s)
		}
		return samples
	})
}

func clockRates(s checkup.Spread, nodes int, measured time.Duration) Check {
	const name = "clocks"
	allowed := percent(policy.DriftMax)
	if s.Unsafe() {
		return failed(name, hintRate("the machines of both nodes"),
			"the clock of %s runs at least %s faster than the clock of %s. The lease allows %s, so an app could run twice after a failover",
			s.Fast, percent(s.AtLeast), s.Slow, allowed)
	}
	if s.Safe() {
		return ok(name, "the rates of %d clocks differ by less than the %s that the lease allows", nodes, allowed)
	}
	return ok(name, "no wrong rate found among %d clocks. This short measurement misses differences below %s; the lease allows %s. To measure more exactly, add --measure %v",
		nodes, percent(s.AtMost), allowed, min(time.Duration(2*s.AtMost/policy.DriftMax*measured.Seconds()+1), 3600)*time.Second)
}

func clockDates(g checkup.Gap) Check {
	if g.AtLeast > checkup.DatesApartMax {
		return warning("dates", hintDate, "the date of %s is %v ahead of the date of %s. Failover works, but the history is out of order",
			g.Ahead, g.AtLeast.Round(time.Second), g.Behind)
	}
	return ok("dates", "the dates of the nodes agree within %v", checkup.DatesApartMax)
}

func percent(fraction float64) string { return fmt.Sprintf("%.3g %%", 100*fraction) }

// SlowVoters names the lease that each slow voter needs. While all voters are up, writes don't wait for the
// slowest one. So a test write does not show the problem.
func SlowVoters(ctx context.Context, call Call, d *status.Document, machines map[node.Name]*checkup.Machine) (checks []Check) {
	lease := time.Duration(d.FindNode(d.Node).LeaseMS) * time.Millisecond
	for i, samples := range readClocks(ctx, call, d.Quorum.Up) {
		m, trip := machines[d.Quorum.Up[i]], time.Hour
		for _, s := range samples {
			trip = min(trip, s.Received-s.Sent)
		}
		if m == nil || len(samples) == 0 || lease == 0 {
			continue
		}
		fits := checkup.LeaseForVoter(time.Duration(m.Disk.SyncMS)*time.Millisecond, trip, len(d.Nodes))
		text := fmt.Sprintf("voter %s needs a lease of %v: an fsync there takes %d ms, and a round trip %d ms. The lease is %v", m.Node, fits, m.Disk.SyncMS, trip.Milliseconds(), lease)
		if fits > lease {
			checks = append(checks, warning("lease", fmt.Sprintf("set lease: %v on all nodes, plus the longest cleanup.timeout. Then restart one node at a time", fits), "%s", text))
		} else if fits > policy.EmbeddedTTL {
			checks = append(checks, ok("lease", "%s", text))
		}
	}
	return checks
}
