//go:build linux

package chaos

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

// TestChaos applies each kind of fault (a row) to a cluster and prints the measured results.
func TestChaos(t *testing.T) {
	if *suite == "" && *only == "" {
		t.Skip("SKIPPED: breaks clusters for minutes, as root: make chaos, make chaos-short")
	}
	need(t)
	found := false
	for _, g := range groups() {
		found = runRows(t, g.rows, g.tables) || found
	}
	if !found {
		t.Fatalf("no row matches -row=%s", *only)
	}
}

// runRows runs the chosen rows of one group. With -write, it replaces the tables if all rows have run.
func runRows(t *testing.T, rows []row, tables []table) (found bool) {
	var results []result
	for i := range rows {
		rw := &rows[i]
		if !chosen(rw.name) || *suite == "short" && !rw.short {
			continue
		}
		found = true
		t.Run(rw.name, func(t *testing.T) {
			begun := time.Now()
			r := newRun(t, rw)
			defer func() { // also if the row gives up, or a second try could hide two copies
				if t.Skipped() {
					return
				}
				res := r.judge()
				t.Logf("%s (%v)", &res, time.Since(begun).Round(time.Second))
				results = append(results, res)
				r.close()
			}()
			rw.do(r)
		})
	}
	if *write && !t.Failed() && len(results) == len(rows) {
		for _, tab := range tables {
			replace(t, tab.mark, tab.markdown(results))
		}
	}
	return found
}

// chosen reports whether the flag -row selects a row.
func chosen(name string) bool {
	return *only == "" || slices.ContainsFunc(strings.Split(*only, ","), func(pattern string) bool {
		ok, _ := path.Match(pattern, name)
		return ok
	})
}
