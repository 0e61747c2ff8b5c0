package osproc

import (
	"bufio"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/internal/app/run"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/wait"
)

func TestCommandSeesOnlyItsOwnEnvironment(t *testing.T) {
	t.Setenv("REGENT_COOKIE", "secret")
	t.Setenv("REGENT_COOKIE_FILE", "/secret")
	t.Setenv("NATS_CREDS", "/secret")
	r := newRig("env")
	r.Command.Env = map[string]string{"KEY": "value"}
	s := run.Start{App: "a", Epoch: 12, StartType: policy.StartFailover, From: "n2@h"}
	i := r.Start(s)
	if e := i.Result(); !e.Started || !e.Normal || !strings.Contains(e.Reason, "s with status 0") {
		t.Fatalf("exit %+v", e)
	}
	got := slices.Sorted(strings.Lines(r.text()))
	want := r.Command.environment(os.Environ(), s, NATS{}).list()
	if text := strings.Join(got, ""); text != strings.Join(want, "\n")+"\n" {
		t.Errorf("got\n%s\nwant\n%s", text, strings.Join(want, "\n"))
	}
	if strings.Contains(r.text(), "secret") || !strings.Contains(r.text(), "REGENT_START_FROM=n2@h\n") {
		t.Errorf("got\n%s", r.text())
	}
}

func TestExitOfTheCommandIsReported(t *testing.T) {
	for script, want := range map[string]run.Result{
		"exit 0":      {Started: true, Normal: true, Cause: status.ExitCause{Kind: status.ExitStatus}, Reason: "s with status 0"},
		"exit 3":      {Started: true, Cause: status.ExitCause{Kind: status.ExitStatus}, Reason: "s with status 3"},
		"kill -9 $$":  {Started: true, Cause: status.ExitCause{Kind: status.ExitSignal}, Reason: "s by signal 9 (killed)"},
		"kill -15 $$": {Started: true, Cause: status.ExitCause{Kind: status.ExitSignal}, Reason: "s by signal 15 (terminated)"},
	} {
		r := shell(script)
		e := r.run(t).Result()
		if e.Started != want.Started || e.Normal != want.Normal || e.Cause != want.Cause || !strings.Contains(e.Reason, want.Reason) || e.Err != nil {
			t.Errorf("%s: exit %+v", script, e)
		}
		if len(r.groups.all) != 1 || !r.groups.empty() {
			t.Errorf("%s: groups %+v", script, r.groups.all)
		}
	}
}

func TestStdoutAndStderrAreCaptured(t *testing.T) {
	r := shell("echo out; echo err >&2; printf last")
	r.run(t).Result()
	got := map[bool][]string{}
	for _, l := range r.output.all() {
		got[l.stderr] = append(got[l.stderr], l.text)
	}
	if !slices.Equal(got[false], []string{"out", "last"}) || !slices.Equal(got[true], []string{"err"}) {
		t.Errorf("got %v", got)
	}
}

func TestSlowReaderGetsTheLastLine(t *testing.T) {
	r := shell("echo first; until [ -e read ]; do sleep 0.01; done; echo last")
	r.Command.Dir = t.TempDir()
	r.Output = func(text string, stderr bool) {
		r.output.add(text, stderr)
		if err := os.WriteFile(filepath.Join(r.Command.Dir, "read"), nil, 0o600); err != nil {
			t.Error(err)
		}
		time.Sleep(4 * drainGrace) // the reader stalls while the command ends
	}
	if r.run(t).Result(); r.text() != "first\nlast\n" {
		t.Errorf("got %q", r.text())
	}
}

func TestFailedStartHasAReadableError(t *testing.T) {
	dir := t.TempDir()
	write := func(name, content string, mode fs.FileMode) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content), mode); err != nil {
			t.Fatal(err)
		}
		return path
	}
	plain := write("plain", "text", 0o644)
	for _, c := range []struct {
		name string
		cmd  Command
		is   error
		says string
	}{
		{"empty", Command{}, ErrNoCommand, ""},
		{"empty name", Command{App: config.App{Command: []string{""}}}, ErrNoCommand, ""},
		{"missing", Command{App: config.App{Command: []string{dir + "/none"}}}, fs.ErrNotExist, dir + "/none"},
		{"not in PATH", Command{App: config.App{Command: []string{"no-such-command"}}}, fs.ErrNotExist, `"no-such-command" is not in PATH: file does not exist`},
		{"own PATH", Command{App: config.App{Command: []string{"sh"}, Env: map[string]string{"PATH": ".:" + dir}}}, fs.ErrNotExist, `"sh" is not in PATH`},
		{"not executable", Command{App: config.App{Command: []string{plain}}}, fs.ErrPermission, plain},
		{"not executable in PATH", Command{App: config.App{Command: []string{"plain"}, Env: map[string]string{"PATH": dir}}}, fs.ErrPermission, plain},
		{"directory", Command{App: config.App{Command: []string{dir}}}, syscall.EISDIR, dir},
		{"not a program", Command{App: config.App{Command: []string{write("data", "\x01\x02", 0o755)}}}, syscall.ENOEXEC, dir + "/data"},
		{"no interpreter", Command{App: config.App{Command: []string{write("script", "#!/no/such/shell\n", 0o755)}}}, fs.ErrNotExist, "interpreter"},
		{"directory missing", Command{App: config.App{Command: []string{"true"}, Dir: dir + "/none"}}, fs.ErrNotExist, dir + "/none"},
		{"directory is a file", Command{App: config.App{Command: []string{"true"}, Dir: plain}}, syscall.ENOTDIR, plain},
		{"a shell line", Command{App: config.App{Command: []string{"/no/tool --password=x"}}}, syscall.ENOENT, `command: "/no/tool…": no such file or directory. There`},
		{"NUL in an argument", Command{App: config.App{Command: []string{"true", "a\x00"}}}, syscall.EINVAL, "zero byte"},
		{"too long", Command{App: config.App{Command: []string{"true", strings.Repeat("x", 1<<18)}}}, syscall.E2BIG, "true"},
	} {
		r := newRig()
		r.Command = c.cmd
		i := r.run(t)
		err := i.Result().Err
		if !errors.Is(err, c.is) || !strings.Contains(fmt.Sprint(err), c.says) {
			t.Errorf("%s: got %v", c.name, err)
		}
		if e := i.Result(); e.Started || e.Normal || e.Reason != err.Error() || !r.groups.empty() {
			t.Errorf("%s: exit %+v", c.name, e)
		}
	}
}

func TestWorkingDirectory(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "here"), []byte("#!/bin/sh\npwd; echo $0 $PWD\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	r := newRig("./here")
	r.Command.Dir = dir
	if e := r.run(t).Result(); !e.Normal {
		t.Fatalf("exit %+v", e)
	}
	if want := fmt.Sprintf("%s\n%s %s\n", dir, filepath.Join(dir, "here"), dir); r.text() != want {
		t.Errorf("got %q, want %q", r.text(), want)
	}
}

func TestStartFailsUnlessMainWasCalled(t *testing.T) {
	mainCalled.Store(false)
	defer mainCalled.Store(true)
	if err := shell("exit 0").run(t).Result().Err; !errors.Is(err, ErrNoMain) {
		t.Errorf("got %v", err)
	}
}

func TestProcessGroupIsRecordedBeforeExec(t *testing.T) {
	self, err := os.Readlink("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	r := shell("touch executed; exec sleep 1000")
	r.Command.Dir = t.TempDir()
	r.groups.onAdd = func(g samehost.Group) error {
		p, err := samehost.Find(g.PGID)
		if err != nil || p.PGID != p.PID || p.StartTime != g.StartTime || g.App != "a" {
			t.Errorf("recorded %+v, found %+v, %v", g, p, err)
		}
		if exe, err := os.Readlink(fmt.Sprintf("/proc/%d/exe", g.PGID)); exe != self {
			t.Errorf("the child is already %q, %v", exe, err)
		}
		return nil
	}
	i := r.run(t)
	if err := started(i); err != nil {
		t.Fatal(err)
	}
	g := r.groups.all[0]
	if p, err := samehost.Find(g.PGID); err != nil || p.StartTime != g.StartTime {
		t.Errorf("the exec has changed the start time: %+v, %v; recorded %+v", p, err, g)
	}
	wait.For(t, "executed", func() bool { _, err := os.Stat(filepath.Join(r.Command.Dir, "executed")); return err == nil })
}

func TestNoExecIfRecordingTheGroupFails(t *testing.T) {
	full := errors.New("disk full")
	r := shell("touch executed")
	r.Command.Dir = t.TempDir()
	var pid int
	r.groups.onAdd = func(g samehost.Group) error { pid = g.PGID; return full }
	if err := started(r.run(t)); !errors.Is(err, full) {
		t.Errorf("got %v", err)
	}
	if entries, err := os.ReadDir(r.Command.Dir); len(entries) != 0 || err != nil || !gone(pid) {
		t.Errorf("it was executed: %v, %v", entries, err)
	}
}

func TestStopOrKillDuringStartExecutesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		end func(*run.Instance, samehost.Group)
		is  error
	}{
		"kill":            {func(i *run.Instance, _ samehost.Group) { i.Kill(nil); i.Kill(errors.New("second")) }, run.ErrFenced},
		"stop":            {func(i *run.Instance, _ samehost.Group) { i.Stop(); i.Stop() }, run.ErrStopped},
		"killed by other": {func(_ *run.Instance, g samehost.Group) { _ = unix.Kill(g.PGID, unix.SIGKILL) }, errHelperDied},
	} {
		t.Run(name, func(t *testing.T) {
			r := shell("touch executed")
			r.Command.Dir = t.TempDir()
			recorded, resume := make(chan samehost.Group), make(chan struct{})
			r.groups.onAdd = func(g samehost.Group) error { recorded <- g; <-resume; return nil }
			i := r.run(t)
			g := <-recorded
			c.end(i, g)
			close(resume)
			if e := i.Result(); e.Started || !errors.Is(e.Err, c.is) || e.Reason != e.Err.Error() {
				t.Errorf("exit %+v", e)
			}
			if entries, err := os.ReadDir(r.Command.Dir); len(entries) != 0 || err != nil || !gone(g.PGID) {
				t.Errorf("it was executed: %v, %v", entries, err)
			}
		})
	}
}

func TestStopSendsTheSignalToTheGroup(t *testing.T) {
	for name, sig := range map[string]string{"TERM": "", "USR1": "USR1"} {
		r := shell(`trap "echo bye; exit 7" ` + name + `; echo up; while :; do sleep 0.01; done`)
		r.Command.Stop.Signal = sig
		i := r.up(t)
		i.Stop()
		i.Stop()
		if e := i.Result(); !e.Started || !e.Normal || e.Reason != "stopped: exit status 7" {
			t.Errorf("%s: exit %+v", name, e)
		}
		if !strings.Contains(r.text(), "bye\n") {
			t.Errorf("%s: output %q", name, r.text())
		}
	}
}

func TestStopReachesASuspendedProcessGroup(t *testing.T) {
	r := shell("echo up; exec sleep 1000")
	i := r.up(t)
	if err := unix.Kill(r.groups.all[0].PGID, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	i.Stop()
	if e := i.Result(); !e.Normal || e.Reason != "stopped: signal: terminated" {
		t.Errorf("exit %+v", e)
	}
}

func TestCommandThatIgnoresTheStopIsKilledAfterTheTimeout(t *testing.T) {
	r := shell(`trap "" TERM; echo up; sleep 1000`)
	r.Command.Stop.Timeout = 50 * time.Millisecond
	i := r.up(t)
	asked := time.Now()
	i.Stop()
	e := i.Result()
	if e.Normal || !strings.Contains(e.Reason, run.ErrStopTimeout.Error()) || time.Since(asked) < r.Command.Stop.Timeout {
		t.Errorf("exit %+v after %v", e, time.Since(asked))
	}
}

func TestKillEndsTheCommandAtOnce(t *testing.T) {
	r := shell(`trap "" TERM; echo up; sleep 1000`)
	r.Command.Stop.Timeout = time.Hour
	i := r.up(t)
	i.Stop()
	var wg sync.WaitGroup
	for range 8 {
		wg.Go(func() { i.Kill(run.ErrFenced) })
	}
	e := i.Result()
	wg.Wait()
	if e.Normal || !e.Started || e.Reason != "killed: "+run.ErrFenced.Error() {
		t.Errorf("exit %+v", e)
	}
	i.Kill(nil)
	i.Stop()
}

func TestProcessGroupHasEndedWhenDoneCloses(t *testing.T) {
	r := shell(`trap "" TERM HUP; sleep 1000 & echo $!; (sleep 1000 & echo $!); exit 3`)
	e := r.run(t).Result()
	if !strings.Contains(e.Reason, "s with status 3") {
		t.Errorf("exit %+v", e)
	}
	pids := strings.Fields(r.text())
	if len(pids) != 2 {
		t.Fatalf("output %q", r.text())
	}
	for _, pid := range pids {
		if !gone(atoi(t, pid)) {
			t.Errorf("grandchild %s outlived its instance", pid)
		}
	}
}

func TestStopWaitsForTheWholeGroup(t *testing.T) {
	r := shell(`(trap "sleep 0.05; echo late; exit" TERM; echo up; while :; do sleep 0.01; done) & wait`)
	i := r.up(t)
	i.Stop()
	if e := i.Result(); !e.Normal || e.Reason != "stopped: signal: terminated" {
		t.Errorf("exit %+v", e)
	}
	if !strings.Contains(r.text(), "late\n") {
		t.Errorf("the rest of the group was cut short: %q", r.text())
	}
}

func TestStopTimeoutCoversTheWholeGroup(t *testing.T) {
	r := shell(`sh -c 'trap "" TERM; echo $$; echo up; exec sleep 1000' & wait`)
	r.Command.Stop.Timeout = 50 * time.Millisecond
	i := r.up(t)
	i.Stop()
	<-i.Done()
	if pid := strings.Fields(r.text())[0]; !gone(atoi(t, pid)) {
		t.Errorf("grandchild %s outlived its instance", pid)
	}
}

// A daemon that has left the process group survives the kill of that group. The instance must still
// report Done without delay.
func TestEscapedDaemonDoesNotDelayDone(t *testing.T) {
	r := shell(`setsid sh -c 'echo $$ > pid; exec sleep 1000' & while ! [ -s pid ]; do sleep 0.01; done; cat pid`)
	r.Command.Dir = t.TempDir()
	i := r.run(t)
	select {
	case <-i.Done():
	case <-time.After(time.Minute):
		t.Error("not done within a minute")
	}
	pid := atoi(t, r.text())
	if err := unix.Kill(pid, unix.SIGKILL); err != nil {
		t.Error(err)
	}
	wait.For(t, "daemon gone", func() bool { return gone(pid) })
}

func TestRunnerCanBeReused(t *testing.T) {
	r := shell("echo $$")
	for range 3 {
		if e := r.run(t).Result(); !e.Normal {
			t.Fatalf("exit %+v", e)
		}
	}
	if n := len(strings.Fields(r.text())); n != 3 || len(r.groups.all) != 3 {
		t.Errorf("output %q", r.text())
	}
}

func TestAppSurvivesExitOfTheStartingThread(t *testing.T) {
	r := shell("echo up; exec sleep 1000")
	tid := onDyingThread(t, func() { <-r.run(t).Started() })
	thread := fmt.Sprintf("/proc/self/task/%d", tid)
	wait.For(t, "thread gone", func() bool { _, err := os.Stat(thread); return err != nil })
	if gone(r.groups.all[0].PGID) {
		t.Error("the app ended with the thread")
	}
}

// onDyingThread runs f on a thread that ends afterwards. When a locked goroutine returns, Go ends its
// thread, unless that is the main thread.
func onDyingThread(t *testing.T, f func()) (tid int) {
	t.Helper()
	result, end := make(chan int), make(chan struct{})
	defer close(end)
	for {
		go func() {
			runtime.LockOSThread()
			if unix.Gettid() == os.Getpid() {
				result <- 0
				<-end // keep this thread occupied, so that the next goroutine gets another thread
				return
			}
			f()
			result <- unix.Gettid()
		}()
		if tid := <-result; tid != 0 {
			return tid
		}
	}
}

// startNode starts a node process. It returns that process, the app's PID, and a reader for the
// remaining output.
func startNode(t *testing.T, script string, env ...string) (node *exec.Cmd, pid int, output *bufio.Reader) {
	t.Helper()
	node = exec.Command(os.Args[0])
	node.Env = append(append(os.Environ(), nodeScript+"="+script), env...)
	node.Stderr = os.Stderr
	stdout, err := node.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := node.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = node.Process.Kill(); _ = node.Wait() })
	output = bufio.NewReader(stdout)
	var start uint64
	if _, err := fmt.Fscanln(output, &pid, &start); err != nil {
		t.Fatal(err)
	}
	return node, pid, output
}

func TestCommandDiesWithItsNode(t *testing.T) {
	node, pid, output := startNode(t, `trap "" HUP TERM; echo up; while :; do sleep 0.01; done`)
	if line, err := output.ReadString('\n'); line != "up\n" {
		t.Fatal(line, err)
	}
	if gone(pid) {
		t.Fatal("not running")
	}
	if err := node.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "app gone", func() bool { return gone(pid) })
}

// When the node dies, the kernel kills the command but not the command's children. The groups file
// lets another process find and kill those children.
func TestGroupsFileFindsLeftoversOfAKilledNode(t *testing.T) {
	lists := filepath.Join(t.TempDir(), "groups")
	node, pid, output := startNode(t, `sleep 1000 & echo up; wait`, nodeLists+"="+lists)
	if line, err := output.ReadString('\n'); line != "up\n" {
		t.Fatal(line, err)
	}
	self, err := samehost.Find(node.Process.Pid)
	if err != nil {
		t.Fatal(err)
	}
	rec := policy.SessionRecord{
		Node: "n1@h", Process: nodeNonce, Session: nodeSession, UID: os.Getuid(), PID: self.PID, StartTime: self.StartTime,
		Groups: filepath.Join(lists, nodeNonce),
	}
	if rec.Host, err = samehost.Host(); err != nil {
		t.Fatal(err)
	}
	if err := node.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "app gone", func() bool { return gone(pid) })
	wait.For(t, "node gone", func() bool { return gone(rec.PID) })
	if members, err := samehost.Members(pid); len(members) != 1 || err != nil {
		t.Errorf("want one grandchild, got %v, %v", members, err)
	}
	prover := samehost.Prover{Log: slog.New(slog.DiscardHandler)}
	wait.For(t, "proof", func() bool { return prover.Prove(rec) })
	if members, err := samehost.Members(pid); len(members) != 0 || err != nil {
		t.Errorf("proof beside a living grandchild: %v, %v", members, err)
	}
}

func TestArgumentsArriveByteForByte(t *testing.T) {
	const odd = "\xff \"quoted\" \\ %q\nä"
	r := newRig("printf", "%s|", "", odd, "")
	if r.run(t).Result(); r.text() != "|"+odd+"||\n" {
		t.Errorf("got %q", r.text())
	}
}

func TestCommandIsNotExecutedIfTheNodeDiesFirst(t *testing.T) {
	executed := filepath.Join(t.TempDir(), "executed")
	node, pid, _ := startNode(t, "touch "+executed, nodeHang+"=1")
	if gone(pid) {
		t.Fatal("no child")
	}
	if err := node.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "child gone", func() bool { return gone(pid) })
	if _, err := os.Stat(executed); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("the command was executed: %v", err)
	}
}

func TestParseAnswerOfTheExecHelper(t *testing.T) {
	p := execCall{Path: "/p", Dir: "/d"}
	for text, want := range map[string]error{
		"x": nil, "": errHelperDied, "d": errHelperDied, "xy": errHelperDied,
		"d2": syscall.ENOENT, "x13": syscall.EACCES,
	} {
		if err := parseAnswer(text, p); !errors.Is(err, want) {
			t.Errorf("%q: got %v", text, err)
		}
	}
}

func BenchmarkStart(b *testing.B) {
	r := newRig("/bin/true")
	for b.Loop() {
		i := r.Start(run.Start{App: "a"})
		if err := started(i); err != nil {
			b.Fatal(err)
		}
		<-i.Done()
	}
}

func TestSignalNames(t *testing.T) {
	for name, want := range map[string]syscall.Signal{"TERM": syscall.SIGTERM, "WINCH": syscall.SIGWINCH, "KILL": syscall.SIGKILL, "": 0, "SIGTERM": 0, "9": 0} {
		if got := signalNamed(name); got != want {
			t.Errorf("%q: %v", name, got)
		}
	}
}

func TestStopWithoutATimeoutKills(t *testing.T) {
	r := shell(`trap "" TERM; echo up; sleep 1000`)
	r.Command.Stop.Timeout = 0
	i := r.up(t)
	i.Stop()
	if e := i.Result(); e.Normal {
		t.Errorf("exit %+v", e)
	}
}

// Each start uses an idle helper process from the pool. Close ends the idle helpers.
func TestStartsUseHelpersFromThePool(t *testing.T) {
	n := NewPool(2, "", noCgroup)
	waiting := func(want int) []int {
		t.Helper()
		var pids []int
		wait.Seeing(t, fmt.Sprint(want, " children wait"), func() (string, bool) {
			pids = children(t)
			return fmt.Sprintf("%d wait, and %d are on offer", len(pids), onOffer()), len(pids) == want && onOffer() == want
		})
		return pids
	}
	first := waiting(2)
	r := shell("echo $$; exit 3")
	r.Pool = n
	seen := map[string]bool{}
	for range 4 {
		if e := r.run(t).Result(); !strings.Contains(e.Reason, "s with status 3") {
			t.Errorf("exit %+v", e)
		}
		waiting(2)
	}
	for l := range strings.Lines(r.text()) {
		seen[strings.TrimSpace(l)] = true
	}
	if len(seen) != 4 {
		t.Errorf("four starts were %v", seen)
	}
	for _, pid := range first {
		if !seen[strconv.Itoa(pid)] {
			t.Errorf("child %d, which was ready, was never used", pid)
		}
	}
	one := waiting(2)[0] // a start skips a helper that has died in the pool
	if err := syscall.Kill(one, syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	for range 2 {
		if e := r.run(t).Result(); !strings.Contains(e.Reason, "s with status 3") {
			t.Errorf("exit %+v", e)
		}
	}
	n.Close()
	waiting(0)
}

// onOffer counts the helpers of all pools that a start can take at once. Pool.waiting counts a helper
// a moment earlier. A start in that moment makes its own.
func onOffer() (n int) {
	stacks := make([]byte, 4<<20)
	for stack := range strings.SplitSeq(string(stacks[:runtime.Stack(stacks, true)]), "\n\n") {
		if strings.Contains(stack, " [select") && strings.Contains(stack, ".(*Pool).offer(") {
			n++
		}
	}
	return n
}

// While an app runs, an idle helper process must be ready to kill the app if the node dies. This
// applies even when a start has just taken the pool's last helper.
func TestPoolKeepsAnIdleHelperWhileAnAppRuns(t *testing.T) {
	n := NewPool(1, "", noCgroup)
	defer n.Close()
	for range 5 {
		wait.For(t, "a child waits", func() bool { return n.waiting.Load() == 1 })
		r := shell("exec sleep 1000")
		r.Pool = n
		if err := started(r.run(t)); err != nil {
			t.Fatal(err)
		}
		if n.waiting.Load() == 0 {
			t.Error("an app runs and no child waits")
		}
		// A new process has no command line until the kernel has finished its exec.
		wait.For(t, "the helper is in the process table", func() bool { return len(children(t)) > 0 })
	}
}

// The app starts even if no new helper can be started. The pool refills as soon as it can.
func TestAppStartsEvenIfThePoolCannotRefill(t *testing.T) {
	n := NewPool(1, "", noCgroup)
	defer n.Close()
	waits := func() bool { return n.waiting.Load() == 1 }
	wait.For(t, "a child is on offer", func() bool { return onOffer() == 1 })
	mainCalled.Store(false) // so that every start of a process fails
	defer mainCalled.Store(true)
	r := shell("exec sleep 1000")
	r.Pool = n
	if err := started(r.run(t)); err != nil {
		t.Fatal(err)
	}
	if waits() {
		t.Error("a child waits that can't have been started")
	}
	mainCalled.Store(true)
	wait.For(t, "a child waits again", waits)
}

// stallingCgroups blocks the replacement of the pool's last helper, until the channel "resume" is
// closed.
type stallingCgroups struct {
	pool   atomic.Pointer[Pool]
	resume chan struct{}
}

func (c *stallingCgroups) create() cgroup.Dir {
	if n := c.pool.Load(); n != nil && n.waiting.Load() == 0 {
		<-c.resume
	}
	return ""
}

// newStalledPool returns a pool with one idle helper process. The pool can't start another helper
// until the test ends.
func newStalledPool(t *testing.T) *Pool {
	t.Helper()
	c := &stallingCgroups{resume: make(chan struct{})}
	n := NewPool(1, "", c.create)
	t.Cleanup(func() { close(c.resume); n.Close() })
	wait.For(t, "a child is on offer", func() bool { return onOffer() == 1 })
	c.pool.Store(n)
	return n
}

func TestStartDoesNotWaitLongForPoolRefill(t *testing.T) {
	r := shell("exec sleep 1000")
	r.Pool = newStalledPool(t)
	i := r.run(t)
	select {
	case <-i.Started():
	case <-time.After(time.Minute):
		t.Error("a child was ready, and after a minute the app has not started")
	}
}

func TestKillInterruptsTheWaitForPoolRefill(t *testing.T) {
	// Without the interruption no start could end before replacementMax. A late end proves nothing on a busy machine.
	for range 20 {
		r := shell("exec sleep 1000")
		r.Pool = newStalledPool(t)
		begin := time.Now()
		i := r.run(t)
		wait.For(t, "the start has taken the helper", func() bool { return r.Pool.waiting.Load() == 0 })
		i.Kill(errors.New("fenced"))
		select {
		case <-i.Done():
		case <-time.After(time.Minute):
			t.Fatal("a killed start has not ended after a minute")
		}
		if time.Since(begin) < replacementMax {
			return
		}
	}
	t.Error("each killed start has waited for the pool")
}

// children returns the PIDs of the running exec helpers that this process started.
func children(t *testing.T) (pids []int) {
	t.Helper()
	files, err := filepath.Glob("/proc/[0-9]*/cmdline")
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range files {
		line, err := os.ReadFile(f)
		if err != nil || string(line) != helperName+"\x00" {
			continue
		}
		stat, err := os.ReadFile(filepath.Join(filepath.Dir(f), "stat"))
		if err != nil {
			continue
		}
		_, after, _ := strings.Cut(string(stat), ") ") // the fields after the command name are the state, the parent's PID, and so on
		pid, errPID := strconv.Atoi(filepath.Base(filepath.Dir(f)))
		parent, errParent := strconv.Atoi(strings.Fields(after)[1])
		if err := errors.Join(errPID, errParent); err != nil {
			t.Fatal(err)
		}
		if parent == os.Getpid() && after[0] != 'Z' {
			pids = append(pids, pid)
		}
	}
	return pids
}
