package run

import (
	"cmp"
	"flag"
	"fmt"
	"log"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/wait"
)

const lease = 8 * time.Second // outlasts the pauses of a busy machine, as rig.ShortLease does

var (
	long = flag.Bool("long", false, "run the long forms of the tests, which take minutes")

	// sharedURL is the NATS of all tests that don't need their own. On a new server, the first
	// candidate waits for a lease.
	sharedURL string
)

func TestMain(m *testing.M) {
	for _, s := range []os.Signal{syscall.SIGINT, syscall.SIGHUP} {
		if signal.Ignored(s) { // children would inherit that
			signal.Notify(make(chan os.Signal, 1), s)
		}
	}
	// The kernel may share the processor between sessions first. The candidates and their NATS servers would starve
	// in the session of the other tests, so they get one together. Ctrl-C then does not end these tests.
	_, _ = syscall.Setsid()
	samehost.ProtectSession()
	rig.KeepUpWithNodes()
	dir, err := os.MkdirTemp("", "regent-run-")
	check(err)
	defer func() { _ = os.RemoveAll(dir) }()
	shared, err := natstest.Serve(&server.Options{Port: server.RANDOM_PORT, JetStream: true, StoreDir: dir})
	check(err)
	defer shared.Shutdown()
	sharedURL = shared.ClientURL()
	m.Run()
}

func check(err error) {
	if err != nil {
		log.Panic(err)
	}
}

// world is the directory and the environment of one test. $NAME is the name of its singleton.
type world struct {
	*testing.T
	*rig.Host
	run       string // the beginning of a candidate's command line
	processes []*process
}

// app records its start, and runs its arguments as shell code. All its processes hold one lock. So the kernel
// tells the next copy whether a process of an earlier copy is left.
const app = `#!/bin/sh
exec 9>>lock
flock -n 9 || echo "epoch $REGENT_EPOCH on $REGENT_NODE" >>overlaps
eval "$1"
echo "$REGENT_EPOCH $$ $PPID $REGENT_NODE $REGENT_START_TYPE" >>starts
eval "${2:-exec sleep 1000}"
`

// runLine returns the beginning of the command line of a candidate for this name.
func runLine(name string) string { return fmt.Sprintf("regent run %s --lease %v ", name, lease) }

// newWorld makes the test parallel. The end of the test kills all its processes, and fails if two copies have run at once.
func newWorld(t *testing.T) *world {
	t.Parallel()
	w := &world{T: t, Host: rig.NewHost(t), run: runLine("$NAME")}
	w.Env = []string{"HOME=" + w.Dir, "TMPDIR=" + w.Dir, "PATH=" + filepath.Dir(w.Program) + ":" + os.Getenv("PATH"), "NATS_URL=" + sharedURL, fmt.Sprint("NAME=s", time.Now().UnixNano())}
	w.write("app", app)
	t.Cleanup(func() {
		rig.NoOverlaps(t, w.File("overlaps"))
		if t.Failed() {
			t.Logf("starts:\n%s", w.read("starts"))
		}
		wait.For(w.T, "all processes are gone", func() bool {
			pids := w.living()
			for _, pid := range pids {
				_ = syscall.Kill(pid, syscall.SIGKILL)
			}
			return len(pids) == 0
		})
	})
	return w
}

// favorCommands is for commands and checks that must be quicker than a timer. As root, they get the priority of the test.
func (w *world) favorCommands() {
	if os.Getuid() == 0 {
		w.run = "nice -n -10 " + w.run
	}
}

// living returns all processes of this world.
func (w *world) living() (pids []int) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			if dir, _ := os.Readlink("/proc/" + e.Name() + "/cwd"); dir == w.Dir {
				pids = append(pids, pid)
			}
		}
	}
	return pids
}

// ownNATS gives the world a new server. It also returns the options for a restart.
func (w *world) ownNATS(o server.Options) (*server.Server, server.Options) {
	s := natstest.Start(w.T, &o)
	w.Env = append(w.Env, "NATS_URL="+s.ClientURL())
	return s, o
}

func (w *world) write(name, text string) {
	syscall.ForkLock.RLock() // a child that inherits the open file would make it "busy" for exec
	defer syscall.ForkLock.RUnlock()
	check(os.MkdirAll(filepath.Dir(filepath.Join(w.Dir, name)), 0o700))
	check(os.WriteFile(filepath.Join(w.Dir, name), []byte(text), 0o700))
}

func (w *world) read(name string) string {
	text, _ := os.ReadFile(filepath.Join(w.Dir, name))
	return string(text)
}

func (w *world) awaitText(text func() string, pattern string) {
	w.Helper()
	re := regexp.MustCompile(pattern)
	wait.For(w.T, "the output has "+pattern, func() bool { return re.MatchString(text()) })
}

// shows repeats a command until it succeeds and its output matches. Candidates write their events in the background.
func (w *world) shows(line, pattern string) {
	w.Helper()
	re := regexp.MustCompile(pattern)
	wait.Seeing(w.T, line+" shows "+pattern, func() (string, bool) {
		r := rig.Run(w.T, w.shell(line))
		return r.Out + r.ErrOut, r.Code == 0 && re.MatchString(r.Out)
	})
}

// must runs a command that must succeed.
func (w *world) must(line string) *process {
	w.Helper()
	p := w.start(line)
	p.exits(0, "")
	return p
}

// process is a shell that has replaced itself by the first command of a line.
type process struct {
	*rig.Process
	w *world
}

func (w *world) shell(line string) *exec.Cmd { return w.Command("sh", "-c", "exec "+line) }

func (w *world) start(line string) *process {
	p := &process{rig.Start(w.T, w.shell(line)), w}
	w.processes = append(w.processes, p)
	return p
}

// name returns the beginning of a candidate's name.
func (p *process) name() string { return fmt.Sprintf("pid%d@", p.PID) }

func (w *world) signal(s syscall.Signal, pids ...int) {
	w.Helper()
	for _, pid := range pids {
		if err := syscall.Kill(pid, s); err != nil {
			w.Fatalf("%v to %d: %v", s, pid, err)
		}
	}
}

func (p *process) says(pattern string) *process {
	p.w.Helper()
	p.w.awaitText(p.Stderr, pattern)
	return p
}

// exits checks the exit code and the standard error.
func (p *process) exits(code int, pattern string) {
	p.w.Helper()
	want := regexp.MustCompile(pattern)
	if got := p.Wait(); got != code || !want.MatchString(p.Stderr()) && !want.MatchString(rig.WithoutSlowNotices(p.Stderr())) {
		p.w.Fatalf("%s\nhas ended with %d, want %d and %q:\n%s", p, got, code, pattern, p.Stderr())
	}
}

// instance is one start of app.
type instance struct {
	epoch, pid, warden int
	node, startType    string
}

func (w *world) starts() (all []instance) {
	for line := range strings.Lines(w.read("starts")) {
		var i instance
		if _, err := fmt.Sscan(line, &i.epoch, &i.pid, &i.warden, &i.node, &i.startType); err == nil {
			all = append(all, i)
		}
	}
	return all
}

// started waits for the nth start of app, and returns it. There must be no later start, and epochs must rise.
func (w *world) started(n int) instance {
	w.Helper()
	wait.Seeing(w.T, fmt.Sprint("start number ", n), func() (string, bool) { return w.lastWords(), len(w.starts()) >= n })
	all := w.starts()
	if len(all) > n || n > 1 && all[n-1].epoch <= all[n-2].epoch {
		w.Fatalf("want %d starts with rising epochs: %v", n, all)
	}
	return all[n-1]
}

// lastWords returns the state and the end of the standard error of each process.
func (w *world) lastWords() (text string) {
	for _, p := range w.processes {
		lines := strings.SplitAfter(p.Stderr(), "\n")
		text += fmt.Sprintf("pid %d (%s): %s\n", p.PID, cmp.Or(state(p.PID), "ended"), strings.Join(lines[max(0, len(lines)-4):], ""))
	}
	return text
}

// keepsRunning checks that the nth start is still the last one, and runs, after more than a lease.
func (w *world) keepsRunning(n int) {
	w.Helper()
	time.Sleep(lease + lease/4)
	if i := w.started(n); state(i.pid) == "" {
		w.Fatalf("the command has ended: %v", i)
	}
}

// ownerOf returns the candidate that has started an instance.
func (w *world) ownerOf(i instance) *process {
	return w.processes[slices.IndexFunc(w.processes, func(p *process) bool { return strings.HasPrefix(i.node, p.name()) })]
}

// pair starts an owner and a standby with the same arguments.
func (w *world) pair(args string) (owner, standby *process, first instance) {
	w.Helper()
	owner = w.start(w.run + args)
	first = w.started(1)
	return owner, w.start(w.run + args).says("runs on " + owner.name() + ".* stands by"), first
}

// stat returns the fields of /proc/PID/stat that follow the name.
func stat(pid int) []string {
	text, _ := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	return strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
}

// state returns the state of a process as ps shows it, or "" if the process has ended.
func state(pid int) string {
	if fields := stat(pid); len(fields) > 0 && fields[0] != "Z" {
		return fields[0]
	}
	return ""
}

func (w *world) awaitEnd(pid int) {
	w.Helper()
	wait.For(w.T, fmt.Sprint("the end of process ", pid), func() bool { return state(pid) == "" })
}
