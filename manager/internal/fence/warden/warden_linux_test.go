package warden

import (
	"bufio"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/tests/kit/leftover"
	"github.com/regent/regent/tests/kit/wait"
)

// The test binary also acts as the node and as the warden.
const nodeRole = "WARDEN_TEST_AGENT"

// nodeLease is the environment variable that gives the node another lease.
const nodeLease = "WARDEN_TEST_LEASE"

// nodeLogStuck is the environment variable that makes the warden's standard error a full pipe.
const nodeLogStuck = "WARDEN_TEST_LOG_STUCK"

// testID returns an ID that is unique to the process, because the ID becomes the name of a cgroup.
func testID(pid int) policy.Nonce { return policy.Nonce(fmt.Sprint("test-", pid)) }

func TestMain(m *testing.M) {
	Main(func(r Node, _ *slog.Logger) (Certifier, error) {
		return fileCertifier(strings.Trim(string(r.Credentials), `"`)), nil
	})
	if dir := os.Getenv(nodeRole); dir != "" {
		actAsNode(dir)
	}
	os.Exit(m.Run())
}

// fileCertifier writes the proof of death to a file.
type fileCertifier string

func (f fileCertifier) Certify(context.Context) error {
	return os.WriteFile(string(f), []byte("dead"), 0o600)
}
func (f fileCertifier) Prepare()                    {}
func (f fileCertifier) Renew(json.RawMessage) error { return nil }

// actAsNode acts as a node with one process group: a shell with a child. It reads one command per line
// from stdin.
func actAsNode(dir string) {
	must := func(err error) {
		if err != nil {
			fmt.Println("error", err)
			os.Exit(1)
		}
	}
	groups, err := samehost.CreateGroups(filepath.Join(dir, "groups"), "a")
	must(err)
	lease, err := time.ParseDuration(cmp.Or(os.Getenv(nodeLease), "10s"))
	must(err)
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	if path := filepath.Join(dir, "log"); os.Getenv(nodeLogStuck) != "" {
		must(syscall.Mkfifo(path, 0o600))
		os.Stderr, err = os.OpenFile(path, os.O_RDWR, 0) // so the pipe keeps a reader
		must(errors.Join(err, os.Stderr.SetWriteDeadline(time.Now().Add(time.Second))))
		_, _ = os.Stderr.Write(make([]byte, 2<<20))
	}
	c, err := Start(Options{
		Node:   Node{Cluster: "c", NodeRun: proof.NodeRun{Node: "n@h", Process: testID(os.Getpid()), TTL: lease}, Credentials: []byte(`"` + filepath.Join(dir, "proof") + `"`)},
		Groups: groups, Renew: 10 * time.Second, Late: 100 * time.Millisecond, Log: log, Required: true,
	})
	must(err)
	app := exec.Command("sh", "-c", "sleep 1000 & wait")
	app.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	must(app.Start())
	p, err := samehost.Find(app.Process.Pid)
	must(err)
	g := samehost.Group{App: "app", PGID: p.PID, StartTime: p.StartTime}
	c.Arm(samehost.Boottime() + time.Hour)
	must(c.Add(g))
	fmt.Printf("group %d %q\n", p.PID, c.opts.Node.Cgroup)
	for lines := bufio.NewScanner(os.Stdin); lines.Scan(); {
		switch lines.Text() {
		case "arm", "hang":
			c.Arm(samehost.Boottime() + armed)
			// Add a dummy group (its ID is above pid_max). Once Add returns, the warden has also
			// received the deadline.
			must(c.Add(samehost.Group{App: "other", PGID: 5_000_000, StartTime: 7}))
			if lines.Text() == "hang" {
				must(syscall.Kill(os.Getpid(), syscall.SIGSTOP))
			}
		case "close":
			_ = syscall.Kill(-p.PID, syscall.SIGKILL)
			_ = app.Wait()
			c.Remove(g)
			c.Close()
			os.Exit(0)
		}
	}
	os.Exit(0)
}

// armed is how long the node may hang before it is killed.
const armed = 2 * time.Second

// testNode controls a process that runs actAsNode.
type testNode struct {
	t      *testing.T
	dir    string
	cmd    *exec.Cmd
	in     *os.File
	out    *bufio.Reader
	group  int
	cgroup cgroup.Dir
}

func startNode(t *testing.T, env ...string) *testNode {
	t.Helper()
	a := &testNode{t: t, dir: t.TempDir()}
	leftover.RemoveAfter(t)
	a.cmd = exec.Command(os.Args[0])
	a.cmd.Env = append(append(os.Environ(), env...), nodeRole+"="+a.dir)
	a.cmd.Stderr = os.Stderr
	r, w, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	a.cmd.Stdin, a.in = r, w
	out, err := a.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	a.out = bufio.NewReader(out)
	if err := a.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	_ = r.Close()
	t.Cleanup(func() {
		_ = w.Close()
		_ = a.cmd.Process.Kill()
		_ = a.cmd.Wait()
		_ = syscall.Kill(-a.group, syscall.SIGKILL)
		a.cgroup.Remove()
	})
	if line, err := a.out.ReadString('\n'); err != nil || !strings.HasPrefix(line, "group ") {
		t.Fatalf("node: %q, %v", line, err)
	} else if _, err := fmt.Sscanf(line, "group %d %q", &a.group, &a.cgroup); err != nil {
		t.Fatal(err)
	}
	return a
}

func (a *testNode) say(command string) {
	a.t.Helper()
	if _, err := fmt.Fprintln(a.in, command); err != nil {
		a.t.Fatal(err)
	}
}

func (a *testNode) certified() bool {
	_, err := os.Stat(filepath.Join(a.dir, "proof"))
	return err == nil
}

// groupGone reports whether all processes in the app's process group have ended.
func (a *testNode) groupGone() bool {
	members, err := samehost.Members(a.group)
	return err == nil && len(members) == 0
}

// ends waits for the warden's proof of death, and checks that the process group has ended by then.
func (a *testNode) ends() {
	a.t.Helper()
	wait.Seeing(a.t, "a proof of death", func() (string, bool) { return fmt.Sprint("the group is gone: ", a.groupGone()), a.certified() })
	if !a.groupGone() {
		a.t.Error("certified before the group was gone")
	}
	err := a.cmd.Wait()
	if status, ok := a.cmd.ProcessState.Sys().(syscall.WaitStatus); !ok || status.Signal() != syscall.SIGKILL {
		a.t.Errorf("the node ended with %v, want SIGKILL", err)
	}
}

func TestWardenKillsTheAppsOfAKilledNode(t *testing.T) {
	a := startNode(t)
	if err := a.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	a.ends()
}

func TestWardenCertifiesAlthoughNobodyReadsItsLog(t *testing.T) {
	t.Parallel()
	a := startNode(t, nodeLogStuck+"=yes")
	if err := a.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	a.ends()
}

func TestWardenEndsEvenIfItHangs(t *testing.T) {
	t.Parallel()
	a := startNode(t, nodeLease+"=300ms")
	if len(leftover.Wardens(a.dir)) != 1 {
		t.Fatal("the node has no warden")
	}
	// Nobody reads the pipe, so the write of the proof never returns.
	if err := errors.Join(syscall.Mkfifo(filepath.Join(a.dir, "proof"), 0o600), a.cmd.Process.Kill()); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the warden ends", func() bool { return len(leftover.Wardens(a.dir)) == 0 })
}

func TestWardenKillsANodeThatHangs(t *testing.T) {
	t.Parallel()
	a := startNode(t)
	a.say("hang")
	a.ends()
}

// The warden kills all cgroups with a single write. To prove that, the test creates cgroups that the
// warden doesn't know about.
func TestAllCgroupsAreKilledAtOnce(t *testing.T) {
	t.Parallel()
	a := startNode(t)
	if a.cgroup == "" {
		t.Skip("SKIPPED: no cgroups to put apps in")
	}
	var apps []*exec.Cmd
	for range 3 {
		cgroup, err := samehost.CreateInstanceCgroup(a.cgroup)
		if err != nil {
			t.Fatal(err)
		}
		dir, err := os.Open(string(cgroup))
		if err != nil {
			t.Fatal(err)
		}
		app := exec.CommandContext(t.Context(), "sleep", "1000")
		app.SysProcAttr = &syscall.SysProcAttr{Setsid: true, UseCgroupFD: true, CgroupFD: int(dir.Fd())}
		if err := errors.Join(app.Start(), dir.Close()); err != nil {
			t.Fatal(err)
		}
		apps = append(apps, app)
	}
	a.say("arm")
	a.ends() // the warden acts at its deadline
	for _, app := range apps {
		_ = app.Process.Signal(syscall.SIGTERM) // has no effect after SIGKILL
		if err := app.Wait(); app.ProcessState.Sys().(syscall.WaitStatus).Signal() != syscall.SIGKILL {
			t.Errorf("an app ended with %v, want SIGKILL", err)
		}
	}
}

// If the node announces a clean shutdown, the warden exits without writing a proof of death.
func TestCleanShutdownWritesNoProofOfDeath(t *testing.T) {
	a := startNode(t)
	a.say("close")
	if err := a.cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if a.certified() {
		t.Error("a node that said goodbye was certified dead")
	}
}

// The warden is the same binary, started again. If the program does not call Main, that process would
// become a second node.
func TestNoWardenStartsUnlessMainWasCalled(t *testing.T) {
	mainCalled.Store(false)
	defer mainCalled.Store(true)
	o := Options{Log: slog.New(slog.DiscardHandler)}
	if c, err := Start(o); c != nil || err != nil {
		t.Errorf("%v, %v", c, err)
	}
	o.Required = true
	if _, err := Start(o); !errors.Is(err, ErrNone) {
		t.Errorf("%v, want ErrNone", err)
	}
	var none *Client
	none.Arm(time.Hour)
	none.Close()
}

func firstUpdate(text string) (update, bool) {
	updates := make(chan update, len(text))
	readUpdates(json.NewDecoder(strings.NewReader(text)), updates)
	u, ok := <-updates
	return u, ok
}

func TestUpdatesArriveUnchanged(t *testing.T) {
	groups := []samehost.Group{{App: "myapp", PGID: 77, StartTime: 12345, Cgroup: "/sys/fs/cgroup/x"}}
	for _, want := range []update{{}, {Bye: true}, {Added: groups, Gone: groups, Credentials: []byte(`{"a":1}`), KillNodeAt: 5, KillWardenAt: 6}} {
		text, err := json.Marshal(want)
		if got, ok := firstUpdate(string(text)); err != nil || !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %+v, %v", text, got, err)
		}
	}
}

// The warden must refuse a malformed update, or it might kill the wrong processes.
func TestInvalidUpdatesAreRefused(t *testing.T) {
	for _, text := range []string{
		"", "\x00", "[]", `{"Bye":true`, `{"Bye":true,"more":1}`, `{"KillNodeAt":-1}`, `{"KillWardenAt":-1}`,
		`{"Added":[{"PGID":1}]}`, `{"Added":[{"PGID":0}]}`, `{"Added":[{"PGID":9},{"PGID":-7}]}`,
	} {
		if u, ok := firstUpdate(text); ok {
			t.Errorf("%q: %+v", text, u)
		}
	}
}

// The node matches the warden's replies to its updates by counting them. If one reply were lost, every
// later app start would wait for the reply to the next update.
func TestAnswerThatTimedOutIsSentLater(t *testing.T) {
	node, socket, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = node.Close() }()
	_ = socket.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
	full, _ := socket.Write(make([]byte, 4<<20))
	w := &warden{log: slog.New(slog.DiscardHandler), alarmFD: -1, socket: socket}
	w.apply(update{})
	if _, err := io.CopyN(io.Discard, node, int64(full)); err != nil {
		t.Fatal(err)
	}
	w.apply(update{})
	w.apply(update{})
	_ = socket.Close()
	if answers, err := io.ReadAll(node); string(answers) != "\n\n\n" {
		t.Errorf("answers to three updates: %q, %v", answers, err)
	}
}

// A warden that sends more replies than it got updates is replaced. The node must not crash.
func TestWardenThatAnswersTooOftenIsReplaced(t *testing.T) {
	fds, err := syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM|syscall.SOCK_CLOEXEC|syscall.SOCK_NONBLOCK, 0)
	if err != nil {
		t.Fatal(err)
	}
	ours, theirs := os.NewFile(uintptr(fds[0]), "warden"), os.NewFile(uintptr(fds[1]), "node")
	defer func() { _, _ = ours.Close(), theirs.Close() }()
	if _, err := theirs.WriteString("\n"); err != nil {
		t.Fatal(err)
	}
	if new(Client).talk(ours, Node{}, 0) == nil {
		t.Error("the node has accepted the answer")
	}
}
