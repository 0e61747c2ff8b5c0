//go:build linux

package bench

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"
)

// series has the results of one measurement.
type series []float64

func millis(d time.Duration) float64 { return float64(d.Microseconds()) / 1000 }

func inMS(times []time.Duration) (s series) {
	for _, d := range times {
		s = append(s, millis(d))
	}
	return s
}

func (s series) least() float64 { return slices.Min(s) }

func (s series) median() float64 {
	sorted := slices.Sorted(slices.Values(s))
	return (sorted[(len(s)-1)/2] + sorted[len(s)/2]) / 2
}

// String returns the median, the range and the number of results.
func (s series) String() string {
	number := func(f float64) string {
		if f >= 100 {
			return fmt.Sprintf("%.0f", f)
		}
		return fmt.Sprintf("%.1f", f)
	}
	if len(s) == 1 {
		return number(s[0])
	}
	return fmt.Sprintf("**%s** (%s to %s, n=%d)", number(s.median()), number(s.least()), number(slices.Max(s)), len(s))
}

var pages = []string{"../../docs/measurements.md", "results.md"}

// table is a table in one of the pages. Two HTML comments mark its place.
type table struct {
	name string
	head []string
	rows [][]string
}

func (tab *table) add(t *testing.T, cells ...string) {
	t.Helper()
	t.Log(strings.Join(cells, " | "))
	tab.rows = append(tab.rows, cells)
}

func (tab *table) String() string {
	var b strings.Builder
	line := func(cells []string) { b.WriteString("| " + strings.Join(cells, " | ") + " |\n") }
	line(tab.head)
	b.WriteString(strings.Repeat("|---", len(tab.head)) + "|\n")
	for _, cells := range tab.rows {
		line(cells)
	}
	return b.String()
}

// cut finds the page with the table. It splits that page into the text before the table, the table, and the rest.
func (tab *table) cut(t *testing.T) (page, before, old, after string) {
	t.Helper()
	begin, end := "<!-- measured: "+tab.name+" -->\n", "<!-- end -->\n"
	for _, page := range pages {
		text, err := os.ReadFile(page)
		if err != nil {
			t.Fatal(err)
		}
		before, rest, _ := strings.Cut(string(text), begin)
		if old, after, found := strings.Cut(rest, end); found {
			return page, before + begin, old, end + after
		}
	}
	t.Fatalf("none of %v has a place for the table %q", pages, tab.name)
	return "", "", "", ""
}

// read returns the last cell of each row in the page, by the first cell.
func (tab *table) read(t *testing.T) map[string]string {
	_, _, old, _ := tab.cut(t)
	last := map[string]string{}
	for line := range strings.Lines(old) {
		cells := strings.Split(strings.Trim(line, "| \n"), " | ")
		last[cells[0]] = cells[len(cells)-1]
	}
	return last
}

// write replaces the table in the page, if the flag -write is set.
func (tab *table) write(t *testing.T) {
	t.Helper()
	if page, before, _, after := tab.cut(t); *write {
		if err := os.WriteFile(page, []byte(before+tab.String()+after), 0o644); err != nil {
			t.Fatal(err)
		}
	}
}
