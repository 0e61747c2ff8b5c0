//go:build linux

package chaos

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// result holds the measurements for one kind of fault: one line of the report.
type result struct {
	row      *row
	starts   int
	overlaps int
	killed   int           // instances that ended, although no fault hit them or their node
	orphan   time.Duration // longest time by which a child process outlived its parent
	hits     []hit
	rests    []time.Duration
	ops      [3]int        // compare-and-sets by outcome
	lag      time.Duration // longest stall of the test machine
	notes    []string
}

func seconds(d time.Duration) string { return fmt.Sprintf("%.2f", d.Seconds()) }

func median[T cmp.Ordered](all []T) T {
	all = slices.Sorted(slices.Values(all))
	return all[len(all)/2]
}

// spread returns the median in seconds, and the range if there are several times.
func spread(all []time.Duration) string {
	if len(all) == 1 {
		return seconds(all[0])
	}
	return fmt.Sprintf("%s (%d runs: %s to %s)", seconds(median(all)), len(all), seconds(slices.Min(all)), seconds(slices.Max(all)))
}

// columns returns the result's table cells, from left to right.
func (r *result) columns() []string {
	start, nobody, rest := "-", "-", "-"
	if len(r.hits) > 0 {
		var starts, gaps []time.Duration
		for _, h := range r.hits {
			starts, gaps = append(starts, h.start), append(gaps, h.nobody)
		}
		start, nobody = spread(starts), seconds(slices.Min(gaps))
	}
	if len(r.rests) > 0 {
		rest = seconds(slices.Max(r.rests))
	}
	ops := "-"
	if n := r.ops[0] + r.ops[1] + r.ops[2]; n > 0 {
		ops = fmt.Sprintf("%d (%d, %d)", n, r.ops[1], r.ops[2])
	}
	return []string{r.row.what, fmt.Sprint(r.overlaps), fmt.Sprint(r.killed), start, nobody, rest, ops, fmt.Sprint(r.starts)}
}

const newStart = "new start after, s"

var headings = []string{"fault", "overlaps", "healthy apps killed", newStart, "gap, s", "at rest after, s", "test writes (refused, unknown)", "starts"}

func (r *result) String() string {
	c := r.columns()
	if r.orphan > 0 {
		r.notes = append(r.notes, fmt.Sprintf("a child outlived its leader by %v", r.orphan))
	}
	if r.lag > lease.Request/2 {
		r.notes = append(r.notes, fmt.Sprintf("the machine stood still for %v", r.lag.Round(time.Millisecond)))
	}
	return fmt.Sprintf("%-18s overlaps %s, healthy apps killed %s, new start after %s, gap %s, at rest %s, ops %s, starts %d %s",
		r.row.name, c[1], c[2], c[3], c[4], c[5], c[6], r.starts, strings.Join(r.notes, "; "))
}

// table is a table of results in the documents.
type table struct {
	mark    string
	columns []string // some of the headings
}

// groups are all faults, with the tables that show their results.
func groups() []group {
	others := slices.DeleteFunc(slices.Clone(headings), func(h string) bool { return h == newStart })
	return []group{
		{hostRows(), []table{{"lost hosts", []string{"fault", newStart}}, {"hosts", others}}},
		{slices.Concat(processRows(), networkRows(), storeRows(), diskRows(), talkRows(), appRows()), []table{{"rows", headings}}},
		{slices.Concat(stallRows(), failedStallRows()), []table{{"stalls", headings}}},
	}
}

type group struct {
	rows   []row
	tables []table
}

func (tab table) markdown(results []result) string {
	var b strings.Builder
	line := func(cells []string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	line(tab.columns)
	line(slices.Repeat([]string{"---"}, len(tab.columns)))
	for _, r := range results {
		var cells []string
		for _, heading := range tab.columns {
			cells = append(cells, r.columns()[slices.Index(headings, heading)])
		}
		line(cells)
	}
	return b.String()
}

// cutPage finds the page with a mark. It splits that page into the text before the table, the table, and the rest.
func cutPage(t *testing.T, mark string) (page, before, old, after string) {
	t.Helper()
	begin, end := "<!-- measured: "+mark+" -->\n", "<!-- end -->\n"
	for _, page := range []string{"../../docs/measurements.md", "results.md"} {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		before, rest, _ := strings.Cut(string(text), begin)
		if old, after, found := strings.Cut(rest, end); found {
			return page, before + begin, old, end + after
		}
	}
	t.Fatalf("no page has a place for the table %q", mark)
	return "", "", "", ""
}

// replace writes a table into its page.
func replace(t *testing.T, mark, text string) {
	t.Helper()
	page, before, _, after := cutPage(t, mark)
	if err := os.WriteFile(page, []byte(before+text+after), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestChaos would notice a missing table only after it has run all its faults.
func TestPagesFitTheTables(t *testing.T) {
	for _, g := range groups() {
		for _, tab := range g.tables {
			if page, _, old, _ := cutPage(t, tab.mark); !strings.HasPrefix(old, tab.markdown(nil)+"| "+g.rows[0].what+" |") {
				t.Errorf("in %s, the table %q has other columns or faults. Run: make chaos CHAOSFLAGS=-write", page, tab.mark)
			}
		}
	}
}
