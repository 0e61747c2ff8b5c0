package pause_test

import (
	"bufio"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/internal/app/osproc"
	"github.com/regent/regent/manager/internal/app/pause"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/internal/fence/warden"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/wait"
)

// nodeDir is the variable that makes the test binary act as a node.
const nodeDir = "PAUSE_TEST_NODE"

func TestMain(m *testing.M) {
	osproc.Main()
	warden.Main(func(warden.Node, *slog.Logger) (warden.Certifier, error) { return noCluster{}, nil })
	if dir := os.Getenv(nodeDir); dir != "" {
		actAsNode(dir)
	}
	os.Exit(m.Run())
}

type noCluster struct{}

func (noCluster) Prepare()                      {}
func (noCluster) Certify(context.Context) error { return nil }
func (noCluster) Renew(json.RawMessage) error   { return nil }

// wantsPauses stands for the resources of an app with data.
type wantsPauses struct{}

func (wantsPauses) Retry() error { return nil }

func (wantsPauses) Arrange(i *run.Instance, _ run.Start) (func() error, error) {
	pause.Of(i.Ending()).Want()
	return nil, nil
}

// app is an instance with a real warden.
type app struct {
	*run.Instance
	*pause.Control
	dir    string
	cgroup cgroup.Dir
	warden *warden.Client
}

var errNoCgroup = errors.New("this user has no cgroups")

func launch(dir string, c osproc.Command) (*app, error) {
	id := policy.Nonce(rand.Text())
	groups, err := samehost.CreateGroups(filepath.Join(dir, "groups"), id)
	if err != nil {
		return nil, err
	}
	a := &app{dir: dir}
	a.warden, err = warden.Start(warden.Options{
		Node:   warden.Node{NodeRun: proof.NodeRun{Node: "n@h", Process: id, TTL: time.Minute}},
		Groups: groups, Renew: time.Minute, Log: slog.New(slog.DiscardHandler), Required: true,
	})
	if err != nil {
		return nil, err
	}
	a.cgroup = a.warden.NewCgroup()
	if a.cgroup == "" { // no kill would reach the writer's child
		a.warden.Close()
		return nil, errNoCgroup
	}
	cgroups := make(chan cgroup.Dir, 1)
	cgroups <- a.cgroup
	pool := osproc.NewPool(0, "", func() cgroup.Dir {
		select {
		case first := <-cgroups:
			return first
		default:
			return a.warden.NewCgroup()
		}
	})
	c.Dir, c.Stop.Timeout = dir, time.Minute
	r := &osproc.Runner{Command: c, Groups: a.warden, Pool: pool, Cleanup: wantsPauses{}, Files: dir}
	a.Instance = r.Start(run.Start{App: "a", Session: "s"})
	a.Control = pause.Of(a.Ending())
	select {
	case <-a.Started():
		return a, nil
	case <-a.Done():
		return nil, errors.New(a.Result().Reason)
	}
}

func start(t *testing.T, dir string, c osproc.Command) *app {
	t.Helper()
	a, err := launch(dir, c)
	if errors.Is(err, errNoCgroup) {
		t.Skipf("SKIPPED: no freezer: %v", err)
	}
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		a.Kill(nil)
		<-a.Done()
		a.warden.Close()
		samehost.Tidying.Flush()
	})
	if _, err := os.Stat(filepath.Join(string(a.cgroup), "cgroup.freeze")); err != nil {
		t.Skipf("SKIPPED: no freezer: %v", err)
	}
	return a
}

// writer has a child in a session of its own, which writes to a file all the time.
var writer = osproc.Command{App: config.App{Command: []string{"sh", "-c",
	`trap 'echo >stopped; exit' TERM; setsid sh -c 'while :; do echo >>notes; sleep 0.002; done' & wait`}}}

func startWriter(t *testing.T, checks policy.Checks) *app {
	t.Helper()
	c := writer
	c.Checks = checks
	a := start(t, t.TempDir(), c)
	a.runs(t)
	return a
}

func (a *app) written() int {
	text, _ := os.ReadFile(filepath.Join(a.dir, "notes"))
	return len(text)
}

func (a *app) runs(t *testing.T) {
	t.Helper()
	before := a.written()
	wait.For(t, "the app writes", func() bool { return a.written() > before })
}

func (a *app) standsStill(t *testing.T) {
	t.Helper()
	before := a.written()
	time.Sleep(150 * time.Millisecond) // a frozen app gets a check meanwhile
	if a.written() != before {
		t.Fatal("the app writes")
	}
}

func (a *app) pause(t *testing.T, limit time.Duration) (resume func() bool) {
	t.Helper()
	resume, err := a.Pause(limit)
	if err != nil {
		t.Fatal(err)
	}
	return resume
}

func (a *app) write(t *testing.T, file, value string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(string(a.cgroup), file), []byte(value), 0); err != nil {
		t.Fatal(err)
	}
}

func (a *app) loseLease(t *testing.T) {
	t.Helper()
	frozen := make(chan struct{})
	a.Freeze(func() { close(frozen) })
	select {
	case <-frozen:
	case <-a.Done():
		t.Fatalf("%+v", a.Result())
	}
}

func TestPauseStopsAllProcesses(t *testing.T) {
	a := startWriter(t, policy.Checks{})
	resume := a.pause(t, time.Hour)
	a.standsStill(t)
	if pids := a.Control.Processes(); len(pids) < 2 {
		t.Errorf("processes: %v", pids)
	}
	for range 2 {
		if !resume() {
			t.Error("the pause has not held")
		}
	}
	a.runs(t)
}

func TestResumeTellsOfABrokenPause(t *testing.T) {
	t.Run("the copier hangs", func(t *testing.T) {
		a := startWriter(t, policy.Checks{})
		resume := a.pause(t, time.Second)
		a.runs(t)
		if resume() {
			t.Error("the pause has held")
		}
	})
	t.Run("somebody thaws", func(t *testing.T) {
		a := startWriter(t, policy.Checks{})
		resume := a.pause(t, time.Hour)
		a.write(t, "cgroup.freeze", "0")
		if resume() {
			t.Error("the pause has held")
		}
	})
	t.Run("a process enters", func(t *testing.T) {
		a := startWriter(t, policy.Checks{})
		resume := a.pause(t, time.Hour)
		other := exec.CommandContext(t.Context(), "sleep", "600")
		if err := other.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = other.Wait() })
		a.write(t, "cgroup.procs", strconv.Itoa(other.Process.Pid))
		if resume() {
			t.Error("the pause has held")
		}
	})
}

func TestStopAndKillEndAPause(t *testing.T) {
	for name, end := range map[string]func(*app){"stop": (*app).Stop, "kill": func(a *app) { a.Kill(nil) }} {
		t.Run(name, func(t *testing.T) {
			a := startWriter(t, policy.Checks{})
			resume := a.pause(t, time.Hour)
			end(a)
			<-a.Done()
			if _, err := os.Stat(filepath.Join(a.dir, "stopped")); (err == nil) != (name == "stop") {
				t.Errorf("the app's handler: %v; result: %+v", err, a.Result())
			}
			if _, err := a.Pause(time.Hour); err == nil || resume() {
				t.Errorf("a later pause: %v; the first has held: %v", err, resume())
			}
		})
	}
}

func TestNoThawUndoesTheOtherFreeze(t *testing.T) {
	a := startWriter(t, policy.Checks{})
	resume := a.pause(t, time.Hour)
	a.loseLease(t)
	resume()
	a.standsStill(t)

	_, _ = a.Pause(50 * time.Millisecond) // the timers of node and warden end it
	a.standsStill(t)

	resume = a.pause(t, time.Hour)
	a.Thaw()
	if !a.AwaitThaw(t.Context()) {
		t.Fatalf("%+v", a.Result())
	}
	a.standsStill(t)
	if !resume() {
		t.Error("the pause has not held")
	}
	a.runs(t)
}

func TestNoCheckFailsInAPause(t *testing.T) {
	// The check fails at once, as a client with a short timeout of its own does.
	script := `g=$(cat cgroup) || exit 0; echo >>checks; [ $(cat $g/cgroup.freeze) = 0 ] && [ ! -e ill ]`
	a := startWriter(t, policy.Checks{Health: policy.Check{Exec: []string{"sh", "-c", script}, Interval: time.Millisecond, Timeout: time.Minute, Retries: 1}})
	checks := func() int {
		text, _ := os.ReadFile(filepath.Join(a.dir, "checks"))
		return len(text)
	}
	link := filepath.Join(a.dir, "cgroup")
	if err := errors.Join(os.WriteFile(link+".new", []byte(a.cgroup), 0o600), os.Rename(link+".new", link)); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		before := checks()
		wait.For(t, "checks pass", func() bool { return checks() > before+2 || a.Ending().Err() != nil })
		resume := a.pause(t, time.Hour)
		time.Sleep(200 * time.Millisecond)
		if !resume() {
			t.Fatal(context.Cause(a.Ending()))
		}
	}
	if err := os.WriteFile(filepath.Join(a.dir, "ill"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if a.Result().Unhealthy == 0 {
		t.Errorf("%+v", a.Result())
	}
}

// actAsNode pauses its app for two seconds. It has no lease, so nothing kills it if it hangs.
func actAsNode(dir string) {
	a, err := launch(dir, writer)
	for err == nil && a.written() == 0 {
		time.Sleep(time.Millisecond)
	}
	if err == nil {
		_, err = a.Pause(2 * time.Second)
	}
	if err != nil {
		fmt.Println(err)
		os.Exit(1)
	}
	fmt.Println(a.cgroup)
	_ = syscall.Kill(os.Getpid(), syscall.SIGSTOP)
	time.Sleep(time.Hour)
}

// hungNode returns a node that has stopped in a pause.
func hungNode(t *testing.T) (*app, *os.Process) {
	startWriter(t, policy.Checks{}).Kill(nil) // may skip the test
	a := &app{dir: t.TempDir()}
	leftover.RemoveAfter(t)
	node := exec.CommandContext(t.Context(), os.Args[0])
	node.Env = append(os.Environ(), nodeDir+"="+a.dir)
	out, err := node.StdoutPipe()
	if err = errors.Join(err, node.Start()); err != nil {
		t.Fatal(err)
	}
	line, _ := bufio.NewReader(out).ReadString('\n')
	if !strings.HasPrefix(line, "/") {
		t.Fatal(line, node.Wait())
	}
	a.cgroup = cgroup.Dir(strings.TrimSpace(line))
	t.Cleanup(func() {
		_ = node.Wait()
		wait.For(t, "the app is gone", a.cgroup.Empty)
	})
	return a, node.Process
}

func TestAppThawsWhileItsNodeHangs(t *testing.T) {
	a, node := hungNode(t)
	began := time.Now()
	a.runs(t)
	t.Log("a pause of 2s has ended after", time.Since(began))
	if p, err := samehost.Find(node.Pid); err != nil || p.State != 'T' {
		t.Errorf("the node has not stood still: %+v, %v", p, err)
	}
}

func TestKilledNodeLeavesNothingFrozen(t *testing.T) {
	a, node := hungNode(t)
	if err := node.Kill(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the cgroup is gone", func() bool {
		_, err := os.Stat(string(a.cgroup))
		return os.IsNotExist(err)
	})
}
