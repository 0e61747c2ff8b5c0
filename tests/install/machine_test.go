//go:build linux

package install

import (
	"context"
	"flag"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

var (
	enabled = flag.Bool("install", false, "test the packages in bin/packages; needs root")
	root    = flag.String("root", "/", "the files of each machine, such as a directory that mmdebstrap has made")
)

// machine runs systemd. It sees the repository at /src.
type machine struct {
	name, pid, cgroup string
	systemd           atomic.Pointer[exec.Cmd] // a reboot replaces it, and pid
}

// process returns pid. It is safe during a reboot.
func (m *machine) process() string { return strconv.Itoa(m.systemd.Load().Process.Pid) }

func (m *machine) signal(t *testing.T, s syscall.Signal) {
	rig.Check(t, m.systemd.Load().Process.Signal(s))
}

// boot starts a machine, and copies the packages for this processor into the home of its user.
func boot(t *testing.T, name string) *machine {
	t.Helper()
	if !*enabled {
		t.Skip("SKIPPED: needs root and the packages: make installation")
	}
	cgroups := "/sys/fs/cgroup/unified"
	if _, err := os.Stat(cgroups); err != nil {
		cgroups = filepath.Dir(cgroups)
	}
	cgroup, err := os.MkdirTemp(cgroups, "install-")
	rig.Check(t, err)
	t.Cleanup(func() { removeCgroup(t, cgroup) })
	rig.Check(t, os.Chmod(cgroup, 0o755))
	source, err := filepath.Abs("../..")
	rig.Check(t, err)
	cmd := exec.Command("unshare", "--cgroup", "--mount", "sh", "testdata/boot.sh", name, t.TempDir(), *root, source)
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC,
		Pdeathsig:  syscall.SIGKILL,
	}
	m := &machine{name: name, cgroup: cgroup}
	t.Cleanup(func() {
		if cmd := m.systemd.Load(); cmd != nil {
			_ = cmd.Process.Kill()
			_ = cmd.Wait() // returns when all processes of the machine are gone
		}
	})
	m.start(t, cmd)
	t.Cleanup(func() {
		if m.checkJournal(t); t.Failed() {
			log, _ := m.try("sudo journalctl | grep -v -e sudo -e 'stat device' | tail -n 40")
			t.Logf("the journal of %s:\n%s", name, log)
		}
	})
	m.awaits(t, "sudo systemctl is-system-running", "running")
	m.run(t, "sudo sh -c 'install -m 644 /src/bin/packages/*_"+runtime.GOARCH+".* .'")
	return m
}

// checkJournal looks for a crash of any process. It finds nothing if the machine is off.
func (m *machine) checkJournal(t *testing.T) {
	t.Helper()
	crashes, _ := m.tryAs("root", "journalctl -o cat | grep -aE -B 8 -A 30 'goroutine [0-9]+ '")
	promise.CheckOutput(t, "a process of "+m.name, crashes)
}

func (m *machine) start(t *testing.T, cmd *exec.Cmd) {
	t.Helper()
	cmd.Stderr = os.Stderr
	rig.Check(t, startIn(m.cgroup, cmd))
	m.systemd.Store(cmd)
	m.pid = m.process()
	// Until systemd runs, a command would still see the files of the real machine.
	wait.Seeing(t, "systemd runs on "+m.name, func() (string, bool) {
		_, err := os.Stat(filepath.Join(m.cgroup, "system.slice"))
		return fmt.Sprint(err), err == nil
	})
}

// reboot calls halt(), which must end the machine, and then whileOff(). The machine boots with its old files and its first address.
func (m *machine) reboot(t *testing.T, halt, whileOff func()) {
	t.Helper()
	address := m.run(t, "ip -o -4 address show eth0 | awk 'NR == 1 {print $4}'")
	args, files := []string{}, []*os.File{}
	for _, kind := range [][2]string{{"net", "net"}, {"mnt", "mount"}, {"uts", "uts"}, {"cgroup", "cgroup"}} {
		namespace, err := os.Open("/proc/" + m.pid + "/ns/" + kind[0])
		rig.Check(t, err)
		defer func() { _ = namespace.Close() }()
		args, files = append(args, fmt.Sprintf("--%s=/proc/self/fd/%d", kind[1], 3+len(files))), append(files, namespace)
	}
	inside := func(args []string, script string) *exec.Cmd {
		cmd := exec.Command("nsenter", slices.Concat(args, []string{"sh", "-ec", script})...)
		cmd.ExtraFiles = files
		return cmd
	}
	m.checkJournal(t) // it does not outlast the reboot
	halt()
	_ = m.systemd.Load().Wait()
	rig.Check(t, inside(args[:1], "ip link set eth0 down; ip address flush eth0; nft flush ruleset").Run())
	// The old mounts keep the namespaces of dead containers, which would answer for the addresses of the new ones.
	rig.Check(t, inside(args[:1], `for link in $(ip -br link | grep -oE '^(veth|br-|docker)\w+'); do ip link delete $link || ! ip link show $link; done`).Run())
	entries, err := os.ReadDir(m.cgroup)
	rig.Check(t, err)
	for _, e := range entries {
		if e.IsDir() {
			removeCgroup(t, filepath.Join(m.cgroup, e.Name()))
		}
	}
	whileOff()
	cmd := inside(args, "ip address add "+address+" dev eth0; ip link set eth0 up\n"+
		"mount -t proc none /proc; mount --bind -o ro /proc/sys /proc/sys; mount -t tmpfs -o mode=755 none /run\n"+
		"exec "+bootLine.FindString(read(t, "tests/install/testdata/boot.sh")))
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWPID | syscall.CLONE_NEWIPC, Pdeathsig: syscall.SIGKILL}
	m.start(t, cmd)
	m.awaits(t, "sudo systemctl is-system-running", "running")
}

var bootLine = regexp.MustCompile(`(?s)setpriv .*`)

func startIn(cgroup string, cmd *exec.Cmd) error {
	dir, err := os.Open(cgroup)
	if err != nil {
		return err
	}
	defer func() { _ = dir.Close() }()
	cmd.SysProcAttr.UseCgroupFD, cmd.SysProcAttr.CgroupFD = true, int(dir.Fd())
	return cmd.Start()
}

func removeCgroup(t *testing.T, cgroup string) {
	var dirs []string
	rig.Check(t, filepath.WalkDir(cgroup, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			dirs = append(dirs, path)
		}
		return err
	}))
	for _, dir := range slices.Backward(dirs) {
		rig.Check(t, os.Remove(dir))
	}
}

// connect gives the machines the addresses 10.0.0.1, 10.0.0.2 and so on. The hub gets 10.0.0.99.
func connect(t *testing.T, hub *machine, machines ...*machine) {
	t.Helper()
	hub.run(t, "sudo ip link add br0 up type bridge; sudo ip address add 10.0.0.99/24 dev br0")
	for i, m := range machines {
		out, err := exec.Command("ip", "link", "add", "eth0", "netns", m.pid, "type", "veth", "peer", "name", "to-"+m.name, "netns", hub.pid).CombinedOutput()
		if err != nil {
			t.Fatalf("%v: %s", err, out)
		}
		hub.run(t, "sudo ip link set to-"+m.name+" master br0 up")
		m.run(t, fmt.Sprintf("sudo ip address add 10.0.0.%d/24 dev eth0; sudo ip link set eth0 up", i+1))
	}
}

// try runs a shell script as an ordinary user who may use sudo.
func (m *machine) try(script string, input ...string) (string, error) {
	return m.tryAs("tester", script, input...)
}

func (m *machine) tryAs(user, script string, input ...string) (string, error) {
	return m.tryFor(wait.Patience, user, script, input...)
}

func (m *machine) tryFor(limit time.Duration, user, script string, input ...string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--target", m.pid,
		"setpriv", "--reuid="+user, "--regid="+user, "--init-groups", "--reset-env", "sh", "-ec", "cd /home/tester\n"+script)
	var out strings.Builder
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader(strings.Join(input, "")), &out, &out
	cmd.SysProcAttr, cmd.WaitDelay = &syscall.SysProcAttr{Setsid: true}, time.Second
	err := startIn(filepath.Join(m.cgroup, "init.scope"), cmd)
	if err == nil {
		err = cmd.Wait()
	}
	return strings.TrimSpace(out.String()), err
}

func (m *machine) run(t *testing.T, script string, input ...string) string {
	t.Helper()
	out, err := m.try(script, input...)
	promise.CheckOutput(t, script, out)
	if err != nil {
		t.Fatalf("%s$ %s\n%s\n%v", m.name, script, out, err)
	}
	return out
}

// asRoot runs a whole script as root. Unlike sudo, it works while systemd hangs.
func (m *machine) asRoot(t *testing.T, script string) string {
	t.Helper()
	out, err := m.tryAs("root", script)
	promise.CheckOutput(t, script, out)
	if err != nil {
		t.Fatalf("%s# %s\n%s\n%v", m.name, script, out, err)
	}
	return out
}

// fails runs a script that must fail, and must print a text.
func (m *machine) fails(t *testing.T, script, text string) {
	t.Helper()
	out, err := m.try(script)
	if promise.CheckOutput(t, script, out); err == nil || !strings.Contains(out, text) {
		t.Fatalf("%s$ %s\n%s\nended with %v, want a failure with %q", m.name, script, out, err, text)
	}
}

// awaits repeats a script until it succeeds and prints a text.
func (m *machine) awaits(t *testing.T, script, text string) {
	t.Helper()
	wait.Seeing(t, fmt.Sprintf("%s$ %s prints %q", m.name, script, text), func() (string, bool) {
		out, err := m.try(script)
		promise.CheckOutput(t, script, out)
		return out, err == nil && strings.Contains(out, text)
	})
}

// electing matches the refusal of a command while the store elects a leader.
const electing = "no leader answers yet"

// despite runs a command that changes something, and returns its output. It repeats the command only after a refusal that
// matches the pattern.
func (m *machine) despite(t *testing.T, refusal, script string) (out string) {
	t.Helper()
	var err error
	wait.Seeing(t, m.name+" accepts "+script, func() (string, bool) {
		out, err = m.try(script)
		return out, err == nil || !regexp.MustCompile(refusal).MatchString(out)
	})
	if err != nil {
		t.Fatalf("%s$ %s\n%s\n%v", m.name, script, out, err)
	}
	return out
}

func equal(t *testing.T, what, got, want string) {
	t.Helper()
	if got != want {
		t.Fatalf("%s: got %q, want %q", what, got, want)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(filepath.Join("../..", name))
	rig.Check(t, err)
	return string(text)
}
