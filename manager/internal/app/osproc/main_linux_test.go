package osproc

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/spool"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/tests/kit/wait"
)

// mark is an environment variable of every process that a test starts. TestMain uses it to find leaked
// processes.
const mark = "OSPROC_TEST_RUN"

func TestMain(m *testing.M) {
	Main()
	if script := os.Getenv(nodeScript); script != "" {
		actAsNode(script)
	}
	value := strconv.Itoa(os.Getpid())
	_ = os.Setenv(mark, value)
	drainMax = time.Minute       // never cut the output short, because tests read it as soon as an instance is done
	spool.Patience = time.Minute // the same for files
	code := m.Run()
	if left := marked(mark + "=" + value); len(left) > 0 {
		fmt.Fprintln(os.Stderr, "processes left behind:", left)
		code = 1
	}
	if err := goleak.Find(); err != nil {
		fmt.Fprintln(os.Stderr, err)
		code = 1
	}
	os.Exit(code)
}

// marked lists all other running processes that have the given environment variable.
func marked(variable string) (left []samehost.Process) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		env, _ := os.ReadFile("/proc/" + e.Name() + "/environ")
		if p, err := samehost.Find(pid); err == nil && !p.Gone() && bytes.Contains(env, []byte(variable+"\x00")) {
			left = append(left, p)
		}
	}
	return left
}

// Environment variables that make the test binary act as a node.
const (
	nodeScript = "OSPROC_TEST_AGENT"
	nodeHang   = "OSPROC_TEST_HANG"  // makes the node hang after it records the process group, before the exec
	nodeLists  = "OSPROC_TEST_LISTS" // directory of the file that lists the process groups
)

const (
	nodeSession = "11111111-2222-3333-4444-555555555555"
	nodeNonce   = "life"
)

// actAsNode acts as a node process: it runs a script as an app until it is killed. It prints the process
// group, then the app's output.
func actAsNode(script string) {
	r := &Runner{
		Pool:    NewPool(0, "", noCgroup),
		Command: Command{App: config.App{Command: []string{"/bin/sh", "-c", script}}},
		Output:  func(text string, _ bool) { fmt.Println(text) },
	}
	if dir := os.Getenv(nodeLists); dir != "" {
		list, err := samehost.CreateGroups(dir, nodeNonce)
		if err != nil {
			fmt.Println(err)
			os.Exit(1)
		}
		r.Groups = announcer{list}
	} else {
		r.Groups = announcer{&fakeGroups{}}
	}
	e := r.Start(run.Start{App: "a", Session: nodeSession}).Result()
	fmt.Println("exit", e.Reason)
	os.Exit(1)
}

// announcer wraps a Groups, and prints each process group that is added.
type announcer struct{ Groups }

func (a announcer) Add(g samehost.Group) error {
	if err := a.Groups.Add(g); err != nil {
		return err
	}
	fmt.Println(g.PGID, g.StartTime)
	if os.Getenv(nodeHang) != "" {
		time.Sleep(time.Hour)
	}
	return nil
}

// fakeGroups records process groups in memory.
type fakeGroups struct {
	onAdd func(samehost.Group) error

	mu   sync.Mutex
	live map[samehost.Group]bool
	all  []samehost.Group
}

func (l *fakeGroups) Add(g samehost.Group) error {
	if l.onAdd != nil {
		if err := l.onAdd(g); err != nil {
			return err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.live == nil {
		l.live = map[samehost.Group]bool{}
	}
	l.live[g] = true
	l.all = append(l.all, g)
	return nil
}

func (l *fakeGroups) Remove(g samehost.Group) { l.mu.Lock(); delete(l.live, g); l.mu.Unlock() }

func (l *fakeGroups) empty() bool { l.mu.Lock(); defer l.mu.Unlock(); return len(l.live) == 0 }

// rig runs a shell script with a Runner, and records the script's process groups and output.
type rig struct {
	Runner
	groups fakeGroups
	output printed

	excerpts sync.Map // by kind
}

// awaitExcerpt returns the first excerpt of a kind that has this text.
func (r *rig) awaitExcerpt(t *testing.T, kind policy.ExcerptKind, text string) (got string) {
	t.Helper()
	wait.Seeing(t, "the excerpt has "+text, func() (string, bool) {
		kept, _ := r.excerpts.Load(kind)
		got, _ = kept.(string)
		return got, strings.Contains(got, text)
	})
	return got
}

// printed is what the script has printed so far.
type printed struct {
	mu    sync.Mutex
	lines []line
}

type line struct {
	text   string
	stderr bool
}

func (p *printed) add(text string, stderr bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.lines = append(p.lines, line{text, stderr})
}

func noCgroup() cgroup.Dir { return "" }

func (p *printed) all() []line { p.mu.Lock(); defer p.mu.Unlock(); return slices.Clone(p.lines) }

// started waits until the instance has started. It returns an error if the start failed.
func started(i *run.Instance) error {
	select {
	case <-i.Started():
		return nil
	case <-i.Done():
		return i.Result().Err
	}
}

func newRig(args ...string) *rig {
	r := &rig{}
	r.Command.Command, r.Command.Stop.Timeout = args, time.Minute
	r.Groups, r.Output = &r.groups, r.output.add
	r.Excerpts = func(kind policy.ExcerptKind, text string) { r.excerpts.Store(kind, text) }
	r.Pool = NewPool(0, "", noCgroup)
	return r
}

func shell(script string) *rig { return newRig("/bin/sh", "-c", script) }

func (r *rig) text() string {
	var b strings.Builder
	for _, l := range r.output.all() {
		fmt.Fprintf(&b, "%s\n", l.text)
	}
	return b.String()
}

// run starts an instance, and kills it at the end of the test.
func (r *rig) run(t *testing.T) *run.Instance {
	t.Helper()
	i := r.Start(run.Start{App: "a", Session: "s"})
	t.Cleanup(func() { i.Kill(errors.New("end of the test")); <-i.Done() })
	return i
}

// up starts an instance and waits until the script has printed "up".
func (r *rig) up(t *testing.T) *run.Instance {
	t.Helper()
	i := r.run(t)
	if err := started(i); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "script up", func() bool { return strings.Contains(r.text(), "up\n") })
	return i
}

func gone(pid int) bool {
	p, err := samehost.Find(pid)
	return err != nil || p.Gone()
}

func atoi(t *testing.T, s string) int {
	t.Helper()
	n, err := strconv.Atoi(strings.TrimSpace(s))
	if err != nil {
		t.Fatal(err)
	}
	return n
}
