package main

// What have the tests in a record left out, and why?

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
)

// skip is a test that has skipped itself, or has logged that it has left out a part.
type skip struct {
	test   string // such as tests/chaos.TestChaos
	reason string
}

func (s skip) String() string { return s.test + ": " + s.reason }

// event is a line of a record.
type event struct{ Action, Package, Test, Output string }

const module = "github.com/regent/regent"

// dirOf calls the root package regent.
func dirOf(pkg string) string {
	if pkg == module {
		return "regent"
	}
	return strings.TrimPrefix(pkg, module+"/")
}

// logged matches the first line of a t.Log or a t.Skip.
var logged = regexp.MustCompile(`^\s+\S+\.go:\d+: (.*)`)

// trial is one run of a test.
type trial struct {
	lastLine string
	marked   []string // the lines that begin with SKIPPED, without that word
}

func (t *trial) note(output string) {
	found := logged.FindStringSubmatch(output)
	if found == nil {
		return
	}
	t.lastLine = found[1]
	if rest, isMarked := strings.CutPrefix(found[1], "SKIPPED"); isMarked {
		t.lastLine = strings.TrimLeft(rest, ": ")
		t.marked = append(t.marked, t.lastLine)
	}
}

// tally collects the results of all records. One whole run is enough, because some tests need root, and some must not have it.
type tally struct {
	isWhole map[string]bool
	reasons map[string][]string // of the last run that was not whole
}

func readSkips(records []string) (all []skip, _ error) {
	t := tally{isWhole: map[string]bool{}, reasons: map[string][]string{}}
	for _, record := range records {
		if err := t.read(record); err != nil {
			return nil, fmt.Errorf("%s: %w", record, err)
		}
	}
	if len(t.isWhole)+len(t.reasons) == 0 {
		return nil, errors.New("the records have no test")
	}
	for _, test := range slices.Sorted(maps.Keys(t.reasons)) {
		if t.isWhole[test] {
			continue
		}
		for _, reason := range slices.Compact(t.reasons[test]) {
			all = append(all, skip{test, reason})
		}
	}
	return all, nil
}

func (t tally) read(record string) error {
	file, err := os.Open(record)
	if err != nil {
		return err
	}
	defer file.Close()
	running := map[string]*trial{}
	for decoder := json.NewDecoder(file); ; {
		var e event
		if err := decoder.Decode(&e); err == io.EOF {
			return nil
		} else if err != nil {
			return err
		}
		if e.Test == "" {
			continue
		}
		test := dirOf(e.Package) + "." + e.Test
		if e.Action == "run" || running[test] == nil {
			running[test] = &trial{}
		}
		t.add(test, running[test], e)
	}
}

func (t tally) add(test string, now *trial, e event) {
	switch e.Action {
	case "output":
		now.note(e.Output)
	case "skip":
		t.reasons[test] = []string{now.lastLine}
	case "pass":
		if len(now.marked) == 0 {
			t.isWhole[test] = true
		} else {
			t.reasons[test] = now.marked
		}
	}
}
