package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func write(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// recordOf has one run of tests/a.TestA, which logs these lines.
func recordOf(t *testing.T, end string, lines ...string) string {
	t.Helper()
	events := []event{{Action: "run"}}
	for _, line := range lines {
		events = append(events, event{Action: "output", Output: "    a_test.go:7: " + line + "\n"})
	}
	events = append(events, event{Action: "output", Output: "--- END: TestA (0.00s)\n"}, event{Action: end})
	var text strings.Builder
	for _, e := range events {
		e.Package = module + "/tests/a"
		e.Test = "TestA"
		if err := json.NewEncoder(&text).Encode(e); err != nil {
			t.Fatal(err)
		}
	}
	return write(t, text.String())
}

func TestOnlyTheListExcusesASkip(t *testing.T) {
	list := write(t, "# a remark\n\nSLOW=1$   # the night runs them\n")
	needsRoot := recordOf(t, "skip", "a first line", "SKIPPED: needs root")
	for name, c := range map[string]struct {
		records []string
		want    string
	}{
		"a pass":              {[]string{recordOf(t, "pass", "a line")}, ""},
		"a skip":              {[]string{needsRoot}, "tests/a.TestA: needs root"},
		"without the word":    {[]string{recordOf(t, "skip", "no cgroups")}, "TestA: no cgroups"},
		"without a reason":    {[]string{recordOf(t, "skip")}, "TestA: \n"},
		"in part":             {[]string{recordOf(t, "pass", "SKIPPED in part: no erl", "a line")}, "TestA: in part: no erl"},
		"on the list":         {[]string{recordOf(t, "skip", "SKIPPED: slow: SLOW=1")}, ""},
		"one part is on it":   {[]string{recordOf(t, "pass", "SKIPPED in part: no erl", "SKIPPED in part: SLOW=1")}, "no erl"},
		"root has passed it":  {[]string{needsRoot, recordOf(t, "pass")}, ""},
		"root has failed it":  {[]string{needsRoot, recordOf(t, "fail")}, "needs root"},
		"slow, and then root": {[]string{recordOf(t, "skip", "SKIPPED: slow: SLOW=1"), needsRoot}, "needs root"},
	} {
		var out strings.Builder
		err := run(&out, list, c.records)
		if (err == nil) != (c.want == "") || !strings.Contains(out.String(), c.want) {
			t.Errorf("%s: got %v, and %q", name, err, out.String())
		}
	}
}

func TestBadInputIsNoPass(t *testing.T) {
	list, record := write(t, ""), recordOf(t, "pass")
	for want, files := range map[string][]string{
		"have no test":   {list, write(t, "")},
		"unexpected EOF": {list, record, write(t, `{"Action":"sk`)},
		"needs a reason": {write(t, "TestA\n"), record},
	} {
		if err := run(new(strings.Builder), files[0], files[1:]); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %q", err, want)
		}
	}
}

func TestTheReportSaysWhatRunsEachKindOfSkip(t *testing.T) {
	var out strings.Builder
	printReport(&out, []skip{
		{"kv.TestA", "slow: SLOW=1"},
		{"kv.TestB", "in part: slow: make test SLOW=1"},
		{"tests/sim.TestC", "takes minutes: make teeth"},
		{"bus/cred.TestD/a.b", "only root can make root's files"},
		{"bus/cred.TestE", "needs root"},
	})
	const want = `    2 slow tests. To run them: make test system SLOW=1
    1 tests of other suites. To run them: make teeth
    2 tests that need root, cgroups or another program, in: bus/cred

kv.TestA: slow: SLOW=1
`
	if !strings.HasPrefix(out.String(), want) {
		t.Errorf("got:\n%s", out.String())
	}
}
