//go:build linux

package external

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

var scripted = flag.Bool("night", false, "run the scripted night; takes a minute")

// onCall is an operator who types commands into a real cluster. Each chapter of the story has a golden file in
// testdata/night, with the commands and the words that the operator sees.
type onCall struct {
	*voters
	survivor string // the voter that is left when the quorum is lost
	golden   string // what the chapter's file holds
	seen     string // what the operator has seen in this chapter
}

func newOnCall(t *testing.T, survivor string) *onCall {
	t.Helper()
	if !*scripted {
		t.Skip("run it with: make scripted-night")
	}
	t.Parallel()
	return &onCall{voters: newVoters(t, "node1", "node2", "node3"), survivor: survivor}
}

// chapter runs one part of the story, and compares it with its file.
func (o *onCall) chapter(name string, story func()) {
	o.T.Helper()
	begun, path := time.Now(), filepath.Join("testdata", "night", name+".txt")
	golden, err := os.ReadFile(path)
	if err != nil && !*rewrite {
		o.T.Fatal(err)
	}
	o.golden, o.seen = string(golden), ""
	story()
	o.T.Logf("%s took %v", name, time.Since(begun).Round(time.Second))
	switch {
	case *rewrite:
		if err := os.WriteFile(path, []byte(o.seen), 0o644); err != nil {
			o.T.Fatal(err)
		}
	case o.seen != o.golden:
		o.T.Fatalf("%s has more than the operator saw:\n%s", path, strings.TrimPrefix(o.golden, o.seen))
	}
}

// expected reports whether an entry comes next in the golden file, and is complete.
func (o *onCall) expected(entry string) bool {
	rest, ok := strings.CutPrefix(o.golden, o.seen+entry)
	return ok && (rest == "" || strings.HasPrefix(rest, "$ ") || strings.HasPrefix(rest, "# "))
}

func (o *onCall) record(entry string) {
	o.T.Helper()
	if !*rewrite && !o.expected(entry) {
		want, _, _ := strings.Cut(strings.TrimPrefix(o.golden, o.seen), "\n\n$ ")
		o.T.Fatalf("the operator sees\n%s\nbut the golden file has\n%s\n\n(make scripted-night TESTFLAGS=-rewrite)", entry, want)
	}
	o.seen += entry
}

// happens tells the reader of the golden file what the test does to the cluster.
func (o *onCall) happens(text string) {
	o.T.Helper()
	o.record("# " + text + "\n\n")
}

// try runs a shell line. It returns the entry for the golden file, and whether the entry has all
// the words. An exit code other than 0 counts as a failure unless it is among the words.
func (o *onCall) try(line string, words []string) (entry string, ok bool) {
	cmd := exec.CommandContext(o.T.Context(), "timeout", "90", "/bin/sh", "-c", line)
	cmd.Dir, cmd.Env = o.Dir, append(o.Env, "PATH="+filepath.Dir(rig.Regent(o.T))+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	text := o.masked(string(out))
	ok = err == nil
	if !ok {
		code := fmt.Sprintf("[exit %d]", cmd.ProcessState.ExitCode())
		text, ok = text+code+"\n", strings.Contains(strings.Join(words, " "), code)
	}
	for _, w := range words {
		absent, negated := strings.CutPrefix(w, "!")
		ok = ok && strings.Contains(text, absent) != negated
	}
	return "$ " + line + "\n" + text + "\n", ok
}

// types runs a command once. The output must have the words, but none that begins with "!".
// The words hold even with -rewrite.
func (o *onCall) types(line string, words ...string) {
	o.T.Helper()
	entry, ok := o.try(line, words)
	if !ok {
		o.T.Fatalf("want %q:\n%s", words, entry)
	}
	o.record(entry)
}

// sees repeats a command that changes nothing, until the cluster has reached the state in the
// golden file. With -rewrite it waits until the output has the words and no longer changes.
func (o *onCall) sees(line string, words ...string) {
	o.T.Helper()
	var last string
	changed := time.Now()
	for deadline := changed.Add(wait.Patience); ; time.Sleep(100 * time.Millisecond) {
		entry, ok := o.try(line, words)
		if entry != last {
			last, changed = entry, time.Now()
		}
		late := time.Now().After(deadline)
		if late && !ok {
			o.T.Fatalf("want %q:\n%s", words, entry)
		}
		if late || ok && (o.expected(entry) && !*rewrite || *rewrite && time.Since(changed) > time.Second) {
			o.record(entry)
			return
		}
	}
}

// nightly matches what differs from night to night, or from machine to machine.
var nightly = []struct {
	pattern *regexp.Regexp
	mask    string
}{
	{regexp.MustCompile(`(?m)^(ok|warning) +(warden|protection|wall clock|clock rate|clocks)\b.*\n( +hint: .*\n)?`), ""},
	{regexp.MustCompile(`(\d{4}-\d\d-\d\d[T ])?\d\d:\d\d:\d\d(\.\d+)?(Z| UTC)?`), "TIME"},
	{regexp.MustCompile(`\b(\d+(\.\d+)? ?(µs|ms|s|m|h))+\b`), "Ns"},
	{regexp.MustCompile(`\b([\d.]+ (bytes|[kMG]B) of )?[\d.]+ [kMG]B`), "SIZE"},
	{regexp.MustCompile(`127\.0\.0\.1:\d+`), "ADDRESS"},
	{regexp.MustCompile(`\b[0-9a-f]{16}\b`), "FINGERPRINT"},
	{regexp.MustCompile(`(led by|leader|as seen by|NATS server:) node\d@lxw`), "$1 NODE"},
	{regexp.MustCompile(`(?m)^(node\d@lxw .* (v?\d+\.\d+\.\d+) +)\d+`), "${1}PID"},
	{regexp.MustCompile(`( \d+ +)\d+( +Ns +program)`), "${1}PID$2"},
	{regexp.MustCompile(`by (\S+@\S+ \(with the cookie\)|somebody with the cookie) from \w+@lxw`), "by USER from NODE"},
	{regexp.MustCompile(`(?m)^(events|successions|records) +\d.*`), "$1  COUNTS"},
	{regexp.MustCompile(`\d+ keys`), "N keys"},
	// A node can learn of a death in several ways, and the first one counts.
	{regexp.MustCompile(`(?m)^  TIME .* is suspect .*\n`), ""},
	{regexp.MustCompile(`TIME +\+Ns`), "TIME"},
	{regexp.MustCompile(`proved by (its warden|node\d@lxw on the same host)( \(an earlier run: .*\))?`), "proved by PROOF"},
	// Without a quorum, the first of these turns into the second after one more lease.
	{regexp.MustCompile(`(?m)(up, but it has no lease|it can't read the records)$`), "NO LEASE OR NO RECORDS"},
	{regexp.MustCompile(`(pid|PID|process)([ =])\d+`), "$1${2}N"},
	{regexp.MustCompile(`(\S)  +`), "$1  "},
}

func (o *onCall) masked(text string) string {
	text = strings.ReplaceAll(rig.WithoutSlowNotices(text), o.Dir, "~")
	for _, v := range nightly {
		text = v.pattern.ReplaceAllString(text, v.mask)
	}
	return text
}
