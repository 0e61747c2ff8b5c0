package program

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/job/calendar"
	"github.com/regent/regent/policy/node"
)

// Function is a function of the program, without its code.
type Function struct {
	Name  string
	IsJob bool
	Cron  string // without the zone
	Zone  string
}

// NewJob reads the times of a job. A word such as CRON_TZ=Europe/Berlin may stand before them.
func NewJob(name, times string) Function {
	f := Function{Name: name, IsJob: true, Cron: times, Zone: "UTC"}
	words := strings.Fields(times)
	if len(words) == 0 {
		return f
	}
	if key, zone, _ := strings.Cut(words[0], "="); key == "CRON_TZ" || key == "TZ" {
		f.Cron = strings.Join(words[1:], " ")
		f.Zone = zone
	}
	return f
}

// Check checks the name, the times and the zone.
func (f Function) Check(zones calendar.Zones) error {
	if _, err := policy.ParseApp(f.Name); err != nil || !f.IsJob {
		return err
	}
	if _, err := zones.Find(f.Zone); err != nil || f.Zone == "" {
		return fmt.Errorf("%q is no time zone that this machine knows. Write one as in \"CRON_TZ=Europe/Berlin 30 2 * * *\". In an empty image, import time/tzdata", f.Zone)
	}
	if strings.Contains(f.Cron, "TZ=") {
		return fmt.Errorf("the cron line %q: write the zone once, and first, as in \"CRON_TZ=Europe/Berlin 30 2 * * *\"", f.Cron)
	}
	if _, err := calendar.Parse(f.Cron); err != nil {
		return fmt.Errorf("the cron line %q: %w", f.Cron, err)
	}
	return nil
}

// Timing has the fields Lease and Grace, with their defaults.
type Timing struct{ Lease, Grace time.Duration }

// Place says where the node of a peer runs.
type Place int

// The places.
const (
	InChild   Place = iota // in a process of its own
	InProgram              // among the goroutines of the program, which can delay each renewal
	OffLinux               // the same, on a system that has no other place
)

const (
	defaultGrace = 2 * time.Second
	leastGrace   = time.Second // the default shrinks to this for a short lease
)

// defaultRest is the default lease without the grace.
func (p Place) defaultRest() time.Duration {
	if p == InChild {
		return 4 * time.Second
	}
	return 18 * time.Second
}

// SilenceMax is how long a program with a running function may stand still. Then its node ends it, so that another peer takes over.
func (t Timing) SilenceMax() time.Duration { return max(15*time.Second, t.Lease) }

// StopTimeout is how long a function may take to return after a planned stop.
func (t Timing) StopTimeout() time.Duration { return max(config.DefaultStopTimeout, t.Grace) }

// NewTiming sets the defaults, and checks that the lease has room for the grace.
func NewTiming(lease, grace time.Duration, place Place) (Timing, error) {
	if grace == 0 && lease > 0 {
		grace = min(max(lease-policy.EmbeddedTTL, leastGrace), defaultGrace)
	}
	t := Timing{Grace: cmp.Or(grace, defaultGrace)}
	t.Lease = cmp.Or(lease, t.Grace+place.defaultRest())
	switch shortest := t.Grace + policy.EmbeddedTTL; {
	case t.Grace < time.Millisecond:
		return t, fmt.Errorf("a Grace of %v is too short. Give it a unit, as in 2*time.Second", t.Grace)
	case t.Lease < leastGrace+policy.EmbeddedTTL && t.Grace >= leastGrace:
		return t, fmt.Errorf("a Lease of %v is too short. Raise Lease to %v or more, and give it a unit, as in 10*time.Second", t.Lease, shortest)
	case t.Lease < shortest:
		return t, fmt.Errorf("a Lease of %v is too short for a Grace of %v. Raise Lease to %v or more, or lower Grace", t.Lease, t.Grace, shortest)
	case t.Lease > policy.TTLMax:
		return t, fmt.Errorf("a Lease of %v is too long: the limit is %v, and includes Grace. Lower Lease or Grace", t.Lease, policy.TTLMax)
	}
	return t, nil
}

// Fit says whether the lease suits a node that runs among the program's goroutines.
type Fit int

// The degrees of a Fit.
const (
	Fits       Fit = iota
	Tight          // the program survives less than it would with the default lease
	NeedsChild     // a short pause, or a few dozen busy goroutines, would end the program
)

// leastRestInProgram is the shortest lease, without the grace, that outlasts a pause of 3 s.
const leastRestInProgram = 8 * time.Second

// FitIn judges a lease that the program has set. It is no matter if the lease can't end the program.
func (t Timing) FitIn(place Place, canEndProgram bool) Fit {
	switch rest := t.Lease - t.Grace; {
	case place != InProgram, !canEndProgram, rest >= place.defaultRest():
		return Fits
	case rest >= leastRestInProgram:
		return Tight
	}
	return NeedsChild
}

// Config returns the configuration as YAML. Each function gets all peers as its nodes, so none is a local app.
func Config(peers Peers, timing Timing, functions []Function) []byte {
	var hosts, addresses, apps []string
	for _, p := range peers.All {
		if entry := fmt.Sprintf("%q: %q", p.Node.Host(), p.Host); p.Node.Host() != p.Host && !slices.Contains(hosts, entry) {
			hosts = append(hosts, entry)
		}
		if p.needsAddress() {
			addresses = append(addresses, fmt.Sprintf("%q: {client: %q, cluster: %q}", p.Node, p.ForClients(), p.ForVoters()))
		}
	}
	for _, f := range functions {
		keys := fmt.Sprintf("nodes: %s, stop: {timeout: %dms}", list(peers.Nodes()), timing.StopTimeout().Milliseconds())
		if f.IsJob {
			keys += fmt.Sprintf(", schedule: {cron: %q, zone: %q}", f.Cron, f.Zone)
		}
		apps = append(apps, fmt.Sprintf("%q: {%s}", f.Name, keys))
	}
	return fmt.Appendf(nil, "servers: %s\nlease: %dms\nhosts: %s\naddresses: %s\napps: %s\n",
		list(peers.voters()), timing.Lease.Milliseconds(), mapping(hosts), mapping(addresses), mapping(apps))
}

func list(names []node.Name) string {
	var quoted []string
	for _, n := range names {
		quoted = append(quoted, strconv.Quote(string(n)))
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}

func mapping(entries []string) string { return "{" + strings.Join(entries, ", ") + "}" }
