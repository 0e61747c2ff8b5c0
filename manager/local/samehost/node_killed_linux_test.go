package samehost

import (
	"bufio"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
	"github.com/regent/regent/tests/kit/wait"
)

// mark is an environment variable of every process that a test starts. TestMain uses it to find leaked
// processes.
const mark = "SAMEHOST_TEST_RUN"

func TestMain(m *testing.M) {
	if script := os.Getenv("SAMEHOST_TEST_AGENT"); script != "" {
		actAsNode(script)
	}
	value := strconv.Itoa(os.Getpid())
	_ = os.Setenv(mark, value)
	code := m.Run()
	if left := marked(value); len(left) > 0 {
		fmt.Fprintln(os.Stderr, "processes left behind:", left)
		code = 1
	}
	os.Exit(code)
}

// marked lists all other running processes of this test run.
func marked(value string) (left []Process) {
	entries, _ := os.ReadDir("/proc")
	for _, e := range entries {
		pid, err := strconv.Atoi(e.Name())
		if err != nil || pid == os.Getpid() {
			continue
		}
		if p, err := Find(pid); err == nil && !p.Gone() && hasEnv(pid, mark, value) {
			left = append(left, p)
		}
	}
	return left
}

// asWarden is an environment variable. It makes the test node record its process group as belonging to
// the warden.
const asWarden = "SAMEHOST_TEST_WARDEN"

// noSession is an environment variable. It keeps the app's process group in the node's Unix session,
// which a real node never does.
const noSession = "SAMEHOST_TEST_SETSID"

const (
	session = "11111111-2222-3333-4444-555555555555"
	nonce   = "life"
)

// actAsNode is the node process that the tests kill. It starts the script in a recorded process group,
// prints its session record, and waits until stdin is closed.
func actAsNode(script string) {
	rec, err := startGroup(script)
	if err == nil {
		err = json.NewEncoder(os.Stdout).Encode(rec)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	_, _ = os.Stdin.Read(make([]byte, 1))
	os.Exit(0)
}

func startGroup(script string) (rec policy.SessionRecord, err error) {
	rec = policy.SessionRecord{Node: "n1@h", Process: nonce, Session: session, State: policy.SessionLive, UID: os.Getuid()}
	self, err := Self()
	if err != nil {
		return rec, err
	}
	rec.PID, rec.StartTime = self.PID, self.StartTime
	if rec.Host, err = Host(); err != nil {
		return rec, err
	}
	list, err := CreateGroups(os.Getenv("SAMEHOST_TEST_LISTS"), nonce)
	if err != nil {
		return rec, err
	}
	rec.Groups = list.Path()
	cmd := exec.Command("/bin/sh", "-c", script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if os.Getenv(noSession) != "" {
		cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	}
	if err := cmd.Start(); err != nil {
		return rec, err
	}
	leader, err := Find(cmd.Process.Pid)
	if err != nil {
		return rec, err
	}
	if strings.HasSuffix(script, "&") {
		err = cmd.Wait() // reap the group's leader, so that not even a zombie remains
	}
	app := policy.App("a")
	if os.Getenv(asWarden) != "" {
		app = ""
	}
	return rec, errors.Join(err, list.Add(Group{App: app, PGID: leader.PID, StartTime: leader.StartTime}))
}

// testNode is a node process, with its session record and its single process group.
type testNode struct {
	policy.SessionRecord
	cmd   *exec.Cmd
	group Group
}

func startNode(t *testing.T, script string, env ...string) *testNode {
	t.Helper()
	l := &testNode{cmd: exec.Command(os.Args[0])}
	l.cmd.Env = append(os.Environ(), "SAMEHOST_TEST_AGENT="+script, "SAMEHOST_TEST_LISTS="+filepath.Join(t.TempDir(), "groups"))
	l.cmd.Env = append(l.cmd.Env, env...)
	l.cmd.Stderr = os.Stderr
	stdin, err := l.cmd.StdinPipe()
	if err != nil {
		t.Fatal(err)
	}
	stdout, err := l.cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := l.cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = stdin.Close(); l.end(t) })
	line, err := bufio.NewReader(stdout).ReadBytes('\n')
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(line, &l.SessionRecord); err != nil {
		t.Fatal(err)
	}
	list, err := readGroupsFile(l.Groups)
	if err != nil || len(list.groups) != 1 {
		t.Fatal(list, err)
	}
	l.group = list.groups[0]
	// Wait for the exec to finish. During an exec, the environment that identifies the process is
	// unreadable.
	wait.For(t, "the script has executed sleep", func() bool {
		members, _ := Members(l.group.PGID)
		return slices.ContainsFunc(members, func(p Process) bool {
			return strings.HasPrefix(readText(fmt.Sprintf("/proc/%d/cmdline", p.PID)), "sleep") && hasEnv(p.PID, mark, os.Getenv(mark))
		})
	})
	return l
}

// kill kills the node without reaping it, so the node stays a zombie.
func (l *testNode) kill(t *testing.T) {
	t.Helper()
	if err := l.cmd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "node a zombie", func() bool { p, err := Find(l.PID); return err == nil && p.Gone() })
}

// end kills the node and its app's process group.
func (l *testNode) end(t *testing.T) {
	_ = l.cmd.Process.Kill()
	_ = l.cmd.Wait()
	_ = unix.Kill(-l.group.PGID, unix.SIGKILL)
	wait.For(t, "group gone", func() bool { return !l.group.alive() })
}

var quiet = slog.New(slog.DiscardHandler)

func prove(rec policy.SessionRecord) bool { return (&Prover{Log: quiet}).Prove(rec) }

func expectProof(t *testing.T, rec policy.SessionRecord, want bool) {
	t.Helper()
	if got := prove(rec); got != want {
		t.Errorf("proof of death: %t, want %t", got, want)
	}
}

func (l *testNode) expectGroupAlive(t *testing.T, want bool) {
	t.Helper()
	if want {
		time.Sleep(20 * time.Millisecond) // if something was killed by mistake, give the signal time to take effect
	}
	if got := l.group.alive(); got != want {
		t.Errorf("the group is alive: %t, want %t", got, want)
	}
}

func TestProofOfDeathRequiresDeadNodeAndApps(t *testing.T) {
	l := startNode(t, "exec sleep 1000")
	expectProof(t, l.SessionRecord, false)
	l.expectGroupAlive(t, true)
	l.kill(t)
	l.expectGroupAlive(t, true)
	wait.For(t, "proof while the node is a zombie", func() bool { return prove(l.SessionRecord) })
	l.expectGroupAlive(t, false)
	_ = l.cmd.Wait()
	expectProof(t, l.SessionRecord, true)
}

// A running warden must not be killed. It may have written the proof of death but not yet the history
// event.
func TestOnlyASuspendedWardenIsKilled(t *testing.T) {
	l := startNode(t, "exec sleep 1000", asWarden+"=1")
	l.kill(t)
	p := &Prover{Patience: time.Hour, Log: quiet}
	for range 2 {
		if p.Prove(l.SessionRecord) {
			t.Error("the warden got no time to write the proof")
		}
	}
	p.Patience = 0
	if !p.Prove(l.SessionRecord) {
		t.Error("no proof after the warden's time")
	}
	l.expectGroupAlive(t, true)
	if err := unix.Kill(l.group.PGID, unix.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	wait.For(t, "the stopped warden is killed", func() bool { return p.Prove(l.SessionRecord) && !l.group.alive() })
}

func TestOrphansAreRecognizedByTheirSession(t *testing.T) {
	l := startNode(t, "sleep 1000 &", "REGENT_SESSION="+session)
	l.kill(t)
	l.expectGroupAlive(t, true)
	wait.For(t, "proof", func() bool { return prove(l.SessionRecord) })
	l.expectGroupAlive(t, false)
}

func TestUnrecognizedMembersAreNeitherKilledNorGone(t *testing.T) {
	l := startNode(t, "sleep 1000 &", "REGENT_SESSION=another")
	l.kill(t)
	expectProof(t, l.SessionRecord, false)
	l.expectGroupAlive(t, true)
}

// A restarted node kills the apps left over from its previous run, and nothing else.
func TestRestartKillsAppsOfThePreviousRun(t *testing.T) {
	l := startNode(t, "sleep 1000 &", "REGENT_NODE=n1@h")
	var log strings.Builder
	restart := func(path, name string, want error) {
		t.Helper()
		if err := KillEarlierRuns(filepath.Dir(path), name, slog.New(slog.NewTextHandler(&log, nil))); !errors.Is(err, want) {
			t.Errorf("got %v, want %v", err, want)
		}
	}
	restart(l.Groups, "n1@h", nil) // the node is still alive
	l.kill(t)
	restart(l.Groups, "n2@h", ErrUnrecognized)
	beforeBoot := time.Now().Add(-Boottime() - time.Hour)
	if err := os.Chtimes(l.Groups, beforeBoot, beforeBoot); err != nil {
		t.Fatal(err)
	}
	restart(l.Groups, "n2@h", nil)
	l.expectGroupAlive(t, true)
	restart(l.Groups, "n1@h", nil)
	l.expectGroupAlive(t, false)
	restart(l.Groups, "n1@h", nil)
	restart(garbage(t), "n1@h", nil)
	if got := log.String(); strings.Count(got, "\n") != 1 || !strings.Contains(got, "processes=1") {
		t.Errorf("want one killed process, but the log is: %s", got)
	}
}

// A child of the dead node recognizes the app's orphans by their Unix session, and kills them. Nothing
// else identifies the orphans, because the group's leader has exited and their environment has no
// marker.
func TestChildOfADeadNodeKillsTheOrphans(t *testing.T) {
	l := startNode(t, "sleep 1000 &")
	if err := KillAppsOfDeadParent(l.Groups, 100*time.Millisecond); !errors.Is(err, ErrNoProof) {
		t.Errorf("KillAppsOfDeadParent beside a living node: %v", err)
	}
	l.expectGroupAlive(t, true)
	l.kill(t)
	if err := KillAppsOfDeadParent(l.Groups, time.Minute); err != nil {
		t.Error(err)
	}
	l.expectGroupAlive(t, false)

	other := startNode(t, "sleep 1000 &", noSession+"=1")
	other.kill(t)
	if err := KillAppsOfDeadParent(other.Groups, time.Second); !errors.Is(err, ErrNoProof) {
		t.Errorf("KillAppsOfDeadParent by a group of another session: %v", err)
	}
	other.expectGroupAlive(t, true)
}

// A process group ends while the disk is full. It must be removed from the groups file as soon as
// there is space. Otherwise KillAppsOfDeadParent could kill another group that reuses the ID.
func TestEndedGroupIsUnlistedOnceDiskHasSpace(t *testing.T) {
	g := newGroups(t)
	ended, next := Group{App: "web", PGID: 100, StartTime: 7}, Group{App: "db", PGID: 101, StartTime: 8}
	if err := g.Add(ended); err != nil {
		t.Fatal(err)
	}
	file := g.file
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	g.file = full
	g.Remove(ended)
	Tidying.Flush()
	if err := g.Add(next); !errors.Is(err, unix.ENOSPC) {
		t.Errorf("Add on a full disk: %v", err)
	}
	g.file = file
	if err := errors.Join(full.Close(), g.Add(next)); err != nil {
		t.Fatal(err)
	}
	if l, err := readGroupsFile(g.Path()); err != nil || !slices.Equal(l.groups, []Group{next}) {
		t.Errorf("the list has %+v, %v", l.groups, err)
	}
}

func TestReusedGroupIDIsNotMistakenForTheApp(t *testing.T) {
	l := startNode(t, "exec sleep 1000")
	old := l.group
	old.StartTime--
	if old.alive() {
		t.Error("the old group is alive")
	}
	if _, n, err := killRecognized([]Group{old}, byEnv("REGENT_SESSION", session)); n != 0 || err != nil {
		t.Errorf("Kill: %d, %v", n, err)
	}
	l.expectGroupAlive(t, true)
}

func TestReusedPidIsNotMistakenForTheNode(t *testing.T) {
	l := startNode(t, "exec sleep 1000")
	l.group.StartTime-- // pretend that the process group ID was reused too
	l.StartTime--
	if err := os.WriteFile(l.Groups, []byte(fmt.Sprintf(headerFormat, l.PID, l.StartTime)+l.group.line(lineAdd)), 0o600); err != nil {
		t.Fatal(err)
	}
	expectProof(t, l.SessionRecord, true)
	l.group.StartTime++
}

func TestNoProof(t *testing.T) {
	l := startNode(t, "exec sleep 1000")
	l.end(t)
	expectProof(t, l.SessionRecord, true)
	for name, change := range map[string]func(*policy.SessionRecord){
		"other machine":       func(r *policy.SessionRecord) { r.Host.MachineID = "x" },
		"other boot":          func(r *policy.SessionRecord) { r.Host.BootID = "x" },
		"other PID namespace": func(r *policy.SessionRecord) { r.Host.PIDNamespace++ },
		"no host":             func(r *policy.SessionRecord) { r.Host = policy.Host{} },
		"other user":          func(r *policy.SessionRecord) { r.UID++ },
		"no pid":              func(r *policy.SessionRecord) { r.PID = 0 },
		"no start time":       func(r *policy.SessionRecord) { r.StartTime = 0 },
		"no list":             func(r *policy.SessionRecord) { r.Groups = "" },
		"list missing":        func(r *policy.SessionRecord) { r.Groups = filepath.Join(t.TempDir(), nonce) },
		"list is garbage":     func(r *policy.SessionRecord) { r.Groups = garbage(t) },
		"list is a FIFO":      func(r *policy.SessionRecord) { r.Groups = fifo(t) },
	} {
		rec := l.SessionRecord
		change(&rec)
		if _, err := readFileOfRecord(rec); prove(rec) || !errors.Is(err, ErrNoProof) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// A groups file is refused if it names an ordinary directory as a cgroup.
func TestOrdinaryDirectoryIsRefusedAsACgroup(t *testing.T) {
	dir := filepath.Join(t.TempDir(), cgroupPrefix+nonce)
	line := Group{App: "a", PGID: 100, StartTime: 7, Cgroup: cgroup.Dir(filepath.Join(dir, "3"))}.line(lineAdd)
	path := written(t, fmt.Sprintf(headerFormat, 77, 5)+line)
	if _, err := readGroupsFile(path); err != nil {
		t.Errorf("a cgroup that is gone: %v", err)
	}
	if err := os.Mkdir(dir, 0o700); err != nil {
		t.Fatal(err)
	}
	if l, err := readGroupsFile(path); !errors.Is(err, ErrNoProof) {
		t.Errorf("no cgroup: %+v, %v", l, err)
	}
}

func garbage(t *testing.T) string { return written(t, "regent groups 2 77 5\n+ 1") }

func fifo(t *testing.T) string {
	path := newGroups(t).Path()
	if err := errors.Join(os.Remove(path), unix.Mkfifo(path, 0o600)); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestZombieIsTreatedAsDead(t *testing.T) {
	cmd := exec.Command("/bin/sh", "-c", "exit 0")
	cmd.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	var p Process
	wait.For(t, "zombie", func() (ok bool) { p, _ = Find(cmd.Process.Pid); return p.Gone() })
	if err := unix.Kill(-p.PGID, 0); err != nil {
		t.Errorf("a signal reaches a group of zombies: %v", err)
	}
	if alive := (Group{App: "a", PGID: p.PGID, StartTime: p.StartTime}).alive(); !p.Gone() || alive {
		t.Errorf("gone %t, group alive %t", p.Gone(), alive)
	}
	if err := cmd.Wait(); err != nil {
		t.Fatal(err)
	}
	if _, err := Find(p.PID); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("Find of no process: %v", err)
	}
}

func TestHostAndSelfReturnValidIdentities(t *testing.T) {
	h, err := Host()
	if err != nil || h.BootID == "" || h.PIDNamespace == 0 || strings.ContainsAny(h.MachineID+h.BootID, "\n ") {
		t.Errorf("%+v, %v", h, err)
	}
	p, err := Self()
	if err != nil || p.PID != os.Getpid() || p.StartTime == 0 || p.Gone() {
		t.Errorf("%+v, %v", p, err)
	}
}

func (g Group) alive() bool { return len(living([]Group{g})) > 0 }

// manyGroups starts n process groups. They stay zombies after they exit, as if their parent were slow
// to reap them.
func manyGroups(t *testing.T, n int) (groups []Group) {
	t.Helper()
	for range n {
		cmd := exec.Command("sleep", "1000")
		cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = cmd.Process.Kill(); _ = cmd.Wait() })
		p, err := Find(cmd.Process.Pid)
		if err != nil {
			t.Fatal(err)
		}
		groups = append(groups, Group{App: "a", PGID: p.PID, StartTime: p.StartTime})
	}
	return groups
}

func TestManyGroupsNeedFewProcessTableScans(t *testing.T) {
	const n = 200
	groups, before := manyGroups(t, n), searches.begun.Load()
	if killed, err := killAndWait(groups, bySession, time.Minute); killed != n || err != nil {
		t.Errorf("killed %d, %v", killed, err)
	}
	if count := searches.begun.Load() - before; count >= n {
		t.Errorf("%d searches for %d groups", count, n)
	}
}

// Callers share scans of the process table. A caller must not use a scan that began before its call,
// because that scan could miss a new process.
func TestSharedSearchBeginsAfterTheCall(t *testing.T) {
	for range 20 {
		t.Run("", func(t *testing.T) {
			t.Parallel()
			if members, err := Members(manyGroups(t, 1)[0].PGID); len(members) != 1 || err != nil {
				t.Errorf("members %v, %v", members, err)
			}
		})
	}
}

// Once a process group has ended, an unrelated group may reuse its ID.
func TestEndedGroupIsNotKilledAgain(t *testing.T) {
	// Nothing real can be killed here: the group IDs are above pid_max, and the cgroups are ordinary
	// directories.
	stuck := Group{App: "a", PGID: 5_000_000, Cgroup: cgroup.Dir(t.TempDir())}
	gone := Group{App: "b", PGID: 5_000_001, Cgroup: cgroup.Dir(t.TempDir())}
	events, killFile := filepath.Join(string(stuck.Cgroup), "cgroup.events"), filepath.Join(string(gone.Cgroup), "cgroup.kill")
	if err := errors.Join(os.WriteFile(events, []byte("populated 1"), 0o600), unix.Mkfifo(killFile, 0o600)); err != nil {
		t.Fatal(err)
	}
	fifo, err := unix.Open(killFile, unix.O_RDONLY|unix.O_NONBLOCK|unix.O_CLOEXEC, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(fifo) }()
	if _, err := killAndWait([]Group{stuck, gone}, bySession, 50*time.Millisecond); err == nil {
		t.Error("no error although a group is alive")
	}
	if kills, err := unix.Read(fifo, make([]byte, 100)); kills != 1 {
		t.Errorf("%d kills, want 1: %v", kills, err)
	}
}

// With systemd-run or cgexec, a process leaves the app's cgroup but stays in its process group.
func TestNoProofWhileAProcessLivesInAnotherCgroup(t *testing.T) {
	node, app := exec.Command("sleep", "1000"), exec.Command("sleep", "1000")
	app.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	if err := errors.Join(node.Start(), app.Start()); err != nil {
		t.Fatal(err)
	}
	defer func() { _, _, _, _ = node.Process.Kill(), app.Process.Kill(), node.Wait(), app.Wait() }()
	leader, notFound := Find(app.Process.Pid)
	pidfd, err := unix.PidfdOpen(node.Process.Pid, 0)
	if err := errors.Join(notFound, err); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Close(pidfd) }()
	freezer, err := os.MkdirTemp("/sys/fs/cgroup/freezer", "regent-test-") // a frozen process survives SIGKILL
	if err != nil {
		t.Skipf("SKIPPED: needs cgroups of version 1: %v", err)
	}
	write := func(file, text string) error { return os.WriteFile(filepath.Join(freezer, file), []byte(text), 0) }
	defer func() {
		_ = write("../cgroup.procs", fmt.Sprint(leader.PID)) // thaws the process
		wait.For(t, "the freezer is removed", func() bool { return os.Remove(freezer) == nil })
	}()
	wait.For(t, "the process is frozen", func() bool {
		_, _ = write("cgroup.procs", fmt.Sprint(leader.PID)), write("freezer.state", "FROZEN")
		return readText(filepath.Join(freezer, "freezer.state")) == "FROZEN"
	})

	known := proof.Warden[Group]{NodeRun: proof.NodeRun{TTL: 100 * time.Millisecond}}
	known.Add(Group{App: "app", PGID: leader.PID, StartTime: leader.StartTime, Cgroup: cgroup.Dir(filepath.Join(t.TempDir(), "empty"))})
	known.MarkComplete()
	if verdict := KillNodeAndApps(pidfd, "", &known, quiet); verdict != proof.GiveUp {
		t.Errorf("the verdict is %v, but the process lives", verdict)
	}
}
