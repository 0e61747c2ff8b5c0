//go:build linux

package external

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var rewrite = flag.Bool("rewrite", false, "update the transcripts in testdata")

// transcript is what a user types and sees, as recorded in testdata/transcripts. The
// commands run as the documentation shows them, in the test cluster's directory. Values
// that differ from run to run are replaced by those of the documentation.
type transcript struct {
	name string
	t    *testing.T
	w    *world
	text strings.Builder
	as   *strings.Replacer // turns the test's values into the documented values
	real *strings.Replacer // turns the documented values into the test's values
	at   *computer         // the simulated machine that runs the commands; nil means the real machine
}

// newTranscript starts a transcript. Each pair is a value from the
// documentation, followed by the value that the test uses instead.
func newTranscript(t *testing.T, w *world, name string, pairs ...string) *transcript {
	var as []string
	for i := 0; i < len(pairs); i += 2 {
		as = append(as, pairs[i+1], pairs[i])
	}
	return &transcript{name: name, t: t, w: w, as: strings.NewReplacer(as...), real: strings.NewReplacer(pairs...)}
}

// prompt returns the shell prompt of the current machine.
func (tr *transcript) prompt() string {
	if tr.at == nil {
		return "$ "
	}
	return tr.at.name + "$ "
}

// command builds the exec.Cmd for a documented command line.
func (tr *transcript) command(line string) *exec.Cmd {
	cmd := tr.w.Command("/bin/sh", "-c", tr.real.Replace(line))
	if tr.at != nil {
		cmd.Args = append([]string{"ip", "netns", "exec", tr.at.ns}, cmd.Args...)
		cmd.Path, _ = exec.LookPath("ip")
		cmd.Dir, cmd.Env = tr.at.w.Dir, tr.at.environ()
	}
	return cmd
}

// typed adds a line to the transcript without running it. The test does the same work in another
// way.
func (tr *transcript) typed(line string) { fmt.Fprintf(&tr.text, "%s%s\n", tr.prompt(), line) }

// begin runs a command line in the background until the end of the test.
func (tr *transcript) begin(line string) {
	tr.t.Helper()
	tr.typed(line)
	p := rig.Start(tr.t, tr.command("exec "+line))
	tr.t.Cleanup(func() { p.Terminate() })
}

// run runs a command line and returns its output.
func (tr *transcript) run(line string) string {
	tr.t.Helper()
	cmd := tr.command(line)
	out, err := cmd.CombinedOutput()
	if err != nil {
		tr.t.Fatalf("%s: %v\n%s", line, err, out)
	}
	tr.text.WriteString(tr.entry(line, out))
	return string(out)
}

// entry formats a command line and its output for the documentation.
func (tr *transcript) entry(line string, out []byte) string {
	return tr.prompt() + strings.TrimSuffix(line, " || true") + "\n" + tr.as.Replace(rig.WithoutSlowNotices(string(out)))
}

// look runs a read-only command. It waits until the cluster is in the state
// that the file shows, because nodes and the history learn of a change a moment
// later.
func (tr *transcript) look(line string) {
	tr.t.Helper()
	recorded := tr.read(tr.file())
	const next = `(\n\w*\$ |$)` // a prompt, or the end of the transcript
	var entry string
	shown := wait.Within(map[bool]time.Duration{false: wait.Patience, true: 10 * time.Second}[*rewrite], func() bool {
		out, err := tr.command(line).CombinedOutput()
		promise.CheckOutput(tr.t, line, string(out))
		entry = tr.entry(line, out)
		return err == nil && regexp.MustCompile(regexp.QuoteMeta(masked(entry))+next).MatchString(masked(recorded))
	})
	if !shown {
		tr.run(line) // tr.check will report the difference
		return
	}
	tr.text.WriteString(entry)
}

// varies matches the parts of the output that differ from run to run.
var varies = []struct {
	pattern *regexp.Regexp
	mask    string
}{
	{regexp.MustCompile(`\d{4}-\d\d-\d\dT[0-9:.]+Z`), "TIME"},
	{regexp.MustCompile(`[UAO][A-Z2-7]{55}`), "KEY"},
	{regexp.MustCompile(`\b\d+(\.\d+)?(µs|ms|s|m)\b`), "DURATION"},
	{regexp.MustCompile(`[\d.]+ [kMG]B`), "SIZE"},
	{regexp.MustCompile(`rate by [+-]\d+`), "rate by N"},
	{regexp.MustCompile(`fingerprint [0-9a-f]{16}`), "fingerprint F"},
	{regexp.MustCompile(`(?m)^warning +protection:.*\n +hint: .*\n`), ""},
	{regexp.MustCompile(`(?m)^(ok|warning) +(warden|wall clock|clock rate|clocks|data directory):.*$`), "$2 as on this machine"},
	{regexp.MustCompile(`(?m)^ +hint: (let the node write to a cgroup|free some space|start a time service).*$\n`), ""},
	{regexp.MustCompile(`(led by|leader|NATS server:) (s[123]|\w+@\S+)`), "$1 ONE"},
	{regexp.MustCompile(`(DURATION +\d+\.\d+\.\d+ +)\d+`), "${1}PID"},
	{regexp.MustCompile(`( \d+ +)\d+( +DURATION +program)`), "${1}PID$2"},
	{regexp.MustCompile(`[ \t]+`), " "},
}

func masked(text string) string {
	for _, v := range varies {
		text = v.pattern.ReplaceAllString(text, v.mask)
	}
	return strings.TrimSpace(text)
}

func (tr *transcript) file() string { return "testdata/transcripts/" + tr.name + ".txt" }

func (tr *transcript) read(path string) string {
	tr.t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		tr.t.Fatal(err)
	}
	return string(text)
}

// check compares the transcript with its file, or writes the file.
func (tr *transcript) check() {
	tr.t.Helper()
	switch got, have := tr.text.String(), tr.read(tr.file()); {
	case *rewrite:
		if err := os.WriteFile(tr.file(), []byte(got), 0o644); err != nil {
			tr.t.Fatal(err)
		}
	case masked(got) != masked(have):
		tr.t.Errorf("%s shows\n%s\nand it is\n%s\n(go test ./tests/external -run %s -rewrite)", tr.file(), masked(have), masked(got), tr.t.Name())
	}
}
