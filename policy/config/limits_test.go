package config

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
	"time"
)

// budget limits the CPU time for loading a file, so other work on the machine does not count. The largest files need
// about a second. Quadratic code would take minutes.
const budget = 15 * time.Second

// many repeats format n times, and replaces each # with the index of the repetition.
func many(n int, format string) string {
	var b strings.Builder
	for i := range n {
		b.WriteString(strings.ReplaceAll(format, "#", fmt.Sprint(i)))
	}
	return b.String()
}

// loadWithin loads one file, and fails the test if that takes too long.
func loadWithin(t *testing.T, src string) (*Config, error) {
	t.Helper()
	type loaded struct {
		c   *Config
		err error
	}
	done := make(chan loaded, 1)
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	start := cpuTime()
	go func() {
		c, err := Load(files{"a": src}.read, "a")
		if err == nil {
			_, _ = c.PortMap("", nil)
			_ = Compare(c, c)
		}
		done <- loaded{c, err}
	}()
	for cpuTime()-start < budget {
		select {
		case l := <-done:
			runtime.ReadMemStats(&after)
			t.Logf("%d bytes in %v, %d MiB allocated", len(src), (cpuTime() - start).Round(time.Millisecond), (after.TotalAlloc-before.TotalAlloc)>>20)
			return l.c, l.err
		case <-time.After(time.Second):
		}
	}
	t.Fatalf("%d bytes are not read within %v of CPU time", len(src), budget)
	return nil, nil
}

// slow does what embeddedtest.Slow does. The tests of policy don't link NATS.
func slow(t *testing.T) {
	t.Helper()
	if testing.Short() {
		t.Skip("SKIPPED: slow: make test SLOW=1")
	}
}

// Each list and mapping may have 10,000 entries.
func TestLargeConfigurationsLoadInTime(t *testing.T) {
	slow(t)
	for name, src := range map[string]string{
		"Erlang apps": "[{kernel, [{distributed, [" + many(9999, "{a#, 1000, [n@h, m@h, o@h]},\n") + "{z, [n@h]}]}]},\n" +
			"{regent, [{apps, [" + many(9999, "{a#, [{command, [\"x\"]}, {restart, [{max, 3}]}]},\n") + "{z, []}]}]}].",
		"YAML apps": "---\ndistributed:\n" + many(10_000, "  - {app: a#, timeout: 1s, nodes: [n@h, m@h, o@h]}\n") +
			"apps: # all\n" + many(10_000, "  a#:\n    command: [x]\n    restart: {max: 3}\n"),
		"YAML block":     "distributed:\n" + many(10_000, "- app: a#\n  timeout: 1s\n  nodes:\n  - n@h\n  - m@h\n"),
		"nodes":          "distributed: [{app: a, nodes: [" + many(9999, "n#@h#, ") + "z@z]}]",
		"equals":         "distributed: [{app: a, nodes: [[" + many(9999, "n#@h#, ") + "z@z]]}]",
		"addresses":      "addresses:\n" + many(10_000, "  n#@h#: {client: 'h:1#'}\n"),
		"hosts":          "hosts:\n" + many(10_000, "  h#: 127.0.0.1\n") + "servers:\n" + many(10_000, "- n@h#\n"),
		"sync":           "sync:\n  timeout: 1s\n  mandatory:\n" + many(10_000, "  - n@h#\n") + "  optional:\n" + many(10_000, "  - m@h#\n"),
		"one long line":  "apps: {" + many(10_000, "a#: {command: [x]}, ") + "}",
		"anchored block": "apps: &all\n" + many(10_000, "  a#:\n    command: [x]\n"),
		"no keys":        "apps:\n" + many(10_000, "  a#:\n"),
		"one long text":  "apps: {a: {args: '" + strings.Repeat("x ", 1<<20) + "'}}",
		"included apps":  "apps: {a: {included_applications: [" + many(9998, "a#, ") + "z]}, z: , " + many(9998, "a#: , ") + "}",
		"env of an app":  "apps: {a: {env: {" + many(10_000, "V#: x, ") + "}}}",
		"data":           "apps:\n" + many(10_000, "  a#: {nodes: [n@h], data: [/a/#, /b/#, /c/#, /d/#], mount: {device: LABEL=a#, path: /m/#}}\n"),
		"volume_dir":     "apps:\n" + many(10_000, "  a#: {nodes: [n@h], compose: /c/#, mount: {device: LABEL=a#, path: /m/#}, volume_dir: /m/#/v}\n"),
		"jobs in groups": "apps:\n" + many(3333, "  a#: {with: [z#]}\n  z#: {nodes: [n@h]}\n  j#: {command: [x], schedule: '0 3 * * *', with: [a#, z#]}\n"),
		"hosts in lists": "apps:\n" + many(5000, "  a#: {nodes: [h#]}\n  z#: {nodes: [n@h#]}\n"),
		"other sections": "[" + many(10_000, "{s#, [{k, 1}]}, ") + "{z, []}].",
	} {
		t.Run(name, func(t *testing.T) {
			if _, err := loadWithin(t, src); err != nil {
				t.Fatalf("%.200v", err)
			}
		})
	}
}

// Oversized input is refused. The error gives the position at which the input exceeds a limit.
func TestHostileInput(t *testing.T) {
	slow(t)
	const n = 400_000
	var pairs strings.Builder
	for i := range 10_000 {
		fmt.Fprintf(&pairs, "k%d: 1, ", i)
	}
	var laughs strings.Builder
	laughs.WriteString("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n")
	for i := range 20 {
		fmt.Fprintf(&laughs, "a%d: &a%d [%s]\n", i+1, i+1, strings.TrimSuffix(strings.Repeat(fmt.Sprintf("*a%d, ", i), 10), ", "))
	}
	var keys strings.Builder
	for i := range 50 {
		fmt.Fprintf(&keys, "a%d: &a%d\n  *a%d : 1\n", i+1, i+1, i)
	}
	for name, tt := range map[string]struct{ src, want string }{
		"apps":                 {"apps:\n" + many(60_000, "  a#:\n    command: [x]\n"), "a:20002:3: more than 10000 entries in apps"},
		"Erlang apps":          {"[{kernel, [{distributed, [\n" + many(60_000, "{a#, [n@h]},\n") + "{z, [n@h]}]}]}].", "a:10002:1: more than 10000 entries in a list of apps for distributed"},
		"nodes":                {"servers:\n" + many(60_000, "- n@h#\n"), "a:10002:3: more than 10000 entries in a list of nodes for servers"},
		"addresses":            {"addresses:\n" + many(60_000, "  n@h#:\n"), "a:10002:3: more than 10000 entries in addresses"},
		"brackets":             {"a: " + strings.Repeat("[", n), "a:1:10004: nested more than 100 deep"},
		"closed brackets":      {"a: " + strings.Repeat("[", n) + strings.Repeat("]", n), "a:1:10004: nested more than 100 deep"},
		"some brackets":        {"a: " + strings.Repeat("[", 200) + strings.Repeat("]", 200), "a:1:104: nested more than 100 deep"},
		"repairs":              {"a: [" + many(50_000, "{k#:1}, ") + "]", "YAML needs a space after this colon"},
		"pairs without braces": {"a: [" + many(50_000, "k#: , ") + "]", "too much unusual syntax"},
		"comments after keys":  {strings.Repeat("k: #\n", 100_000) + "l: 1\n" + "[", "did not find expected key"},
		"braces":               {"a: " + strings.Repeat("{a: ", n/4), "nested more than 100 deep"},
		"dashes":               {strings.Repeat("- ", n), "a:1:20001: nested more than 100 deep"},
		"Erlang lists":         {strings.Repeat("[", n), "a:1:501: nested more than 500 deep"},
		"Erlang tuples":        {"[" + strings.Repeat("{", n), "a:1:501: nested more than 500 deep"},
		"Erlang maps":          {"[" + strings.Repeat("#{a=>", n), "a:1:2497: nested more than 500 deep"},
		"Erlang terms":         {"[" + strings.Repeat("[],", 3*n), "a:1:1499999: more than 500000 terms"},
		"Erlang keys":          {"[{a, [{b, " + strings.Repeat("#{", 100) + "a" + strings.Repeat("=>1}", 100) + "}]}].", "a:1:1: mappings are nested in keys more than 3 deep"},
		"keys":                 {"a0: &a0 {x: 1}\n" + keys.String(), "more than 3 deep"},
		"strings on a line":    {"[{a, [{b, [" + strings.Repeat(`"""x""",`, n) + "1]}]}].", ""},
		"tails":                {"[{a, [{b, " + strings.Repeat("[1|", 400) + "[" + strings.Repeat("1,", n) + "1]" + strings.Repeat("]", 400) + "}]}].", "more than 500000 terms"},
		"wide segments":        {"[{a, [{b, <<\"" + strings.Repeat("x", n) + "\":4096>>}]}].", "more than 500000 terms"},
		"billion laughs":       {laughs.String(), "a:6:25: too many values"},
		"aliases of long text": {"apps: {a: {args: [&a '" + strings.Repeat("x", 1<<20) + "', " + strings.Repeat("*a, ", 100_000) + "]}}", "too many values"},
		"blank lines":          {"a: |\n" + strings.Repeat("\n", n), "unknown key a"},
		"carriage returns":     {"a: |\n" + strings.Repeat("\r", n), "unknown key a"},
		"nested merges":        {"a: " + strings.Repeat("{<<: ", 90) + "{" + pairs.String() + strings.Repeat("}", 91), "too many values"},
		"long key":             {strings.Repeat("k", 100_000) + ": [" + strings.Repeat("1,", 9000) + "]", "a:1:1: unknown key kkk"},
		"long keys":            {"a: " + strings.Repeat("{"+strings.Repeat("k", 500)+": ", 90) + "[" + strings.Repeat("1,", 9000), "a bracket is never closed"},
		"less":                 {"a: " + strings.Repeat("<", n), "unknown key a"},
		"values":               {"a: [" + strings.Repeat("a,", 2*n), "more than 500000 keys, values and lines"},
		"size":                 {strings.Repeat(" ", 5<<20), "a:1:1: the configuration is larger than 4 MiB"},
		"errors":               {many(9000, "k#: 1\n"), "there are more problems: only 100 are shown"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := loadWithin(t, tt.src)
			if got := fmt.Sprint(err); !strings.Contains(got, tt.want) || len(got) > 100_000 {
				t.Fatalf("%.300s, want %s", got, tt.want)
			}
		})
	}
}

// Each app is included by the app before it.
func TestDeeplyNestedIncludedApps(t *testing.T) {
	slow(t)
	var src strings.Builder
	src.WriteString("distributed:\n" + many(5000, "- {app: a#, nodes: [n@h]}\n") + "apps:\n  a5000: {start_phases: [x]}\n")
	for i := range 5000 {
		fmt.Fprintf(&src, "  a%d: {start_phases: [x], included_applications: [a%d]}\n", i, i+1)
	}
	if _, err := loadWithin(t, src.String()); err == nil || !strings.Contains(err.Error(), "apps include one another more than 10 deep") {
		t.Errorf("%.300v", err)
	}
}

// A small file includes a large file many times.
func TestTotalSizeOfIncludesIsLimited(t *testing.T) {
	stored := files{
		"a": "[" + strings.TrimSuffix(strings.Repeat(`"b", `, 100), ", ") + "].",
		"b": "[" + many(20_000, "{s#, [{k, 1}]}, ") + "{z, []}].",
		"c": "[" + strings.TrimSuffix(strings.Repeat(`"nowhere", `, 10_000), ", ") + "].",
	}
	if _, err := Load(stored.read, "a"); err == nil || !strings.Contains(err.Error(), "b:1:1: the configuration is larger than 4 MiB") {
		t.Errorf("%.300v", err)
	}
	reads := 0
	if _, err := Load(func(name string) ([]byte, error) { reads++; return stored.read(name) }, "c"); err == nil || reads > 1000 {
		t.Errorf("%d reads: %.300v", reads, err)
	}
}
