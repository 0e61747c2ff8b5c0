//go:build linux

package bench

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
)

// report has the tables that TestCompare fills. Each figure goes into one of them.
type report struct {
	machine, downtimes, peers, idle table // for users
	ratios, floors, idleFloors      table // for developers
}

func newReport() *report {
	times := []string{"what", "regent, ms", "for comparison, ms"}
	costs := []string{"what", "CPU, % of a core", "written by the process, GB a day", "memory, MB", "private memory, MB"}
	return &report{
		machine:    table{name: "machine", head: []string{"machine", "versions"}},
		downtimes:  table{name: "downtimes", head: times},
		peers:      table{name: "peers", head: times},
		idle:       table{name: "idle", head: costs},
		ratios:     table{name: "ratios", head: []string{"what", "divided by", "ratio"}},
		floors:     table{name: "floors", head: []string{"what", "ms"}},
		idleFloors: table{name: "idle floors", head: costs},
	}
}

func (r *report) tables() []*table {
	return []*table{&r.machine, &r.downtimes, &r.peers, &r.idle, &r.ratios, &r.floors, &r.idleFloors}
}

// noRatio stands for a ratio whose divisor is zero.
const noRatio = "-"

func (r *report) compare(t *testing.T, c comparison, ours, theirs series) {
	divisor, peer := c.peer, c.peer+": "+theirs.String()
	switch c.place {
	case downtime:
		r.downtimes.add(t, c.what, ours.String(), peer)
	case downtimeAlone:
		r.downtimes.add(t, c.what, ours.String(), "")
		divisor = peer + " " + c.unit
	case besidePeer:
		r.peers.add(t, c.what, ours.String(), peer)
	}
	ratio := noRatio
	if theirs.median() > 0 {
		ratio = fmt.Sprintf("%.2f", ours.median()/theirs.median())
	}
	r.ratios.add(t, c.what, divisor, ratio)
}

// A benchmark would notice a missing table or ratio only after minutes.
func TestPagesFitTheTables(t *testing.T) {
	r := newReport()
	large, growth := scaleTables()
	memory, events := ageTables()
	reload, oldReload := reloadTables()
	history, oldHistory := historyTables()
	peers, replicas := programTables()
	for _, tab := range append(r.tables(), peers, replicas, large, growth, memory, events, reload, oldReload, history, oldHistory) {
		if page, _, old, _ := tab.cut(t); !strings.HasPrefix(old, tab.String()) {
			t.Errorf("in %s, the table %q does not have the columns %q", page, tab.name, tab.head)
		}
	}
	ratios := r.ratios.read(t)
	for _, s := range suites {
		for _, c := range s.rows {
			if _, err := strconv.ParseFloat(ratios[c.what], 64); err != nil && ratios[c.what] != noRatio {
				t.Errorf("no ratio is recorded for %q. Run: make bench", c.what)
			}
			r.compare(t, c, series{2}, series{1})
		}
	}
	for _, tab := range r.tables() {
		recorded := tab.read(t)
		for _, cells := range tab.rows {
			if _, ok := recorded[cells[0]]; !ok {
				t.Errorf("the table %q lacks the row %q. Run: make bench", tab.name, cells[0])
			}
		}
	}
}
