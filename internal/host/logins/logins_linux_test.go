package logins

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/procinfo"
)

// withLogind replaces the directories of systemd and of the marks with ordinary ones.
func withLogind(t *testing.T) {
	marks, booted, sessions, users := marksDir, systemdDir, sessionsDir, userSlices
	t.Cleanup(func() { marksDir, systemdDir, sessionsDir, userSlices = marks, booted, sessions, users })
	marksDir, systemdDir, sessionsDir, userSlices = filepath.Join(t.TempDir(), "marks"), t.TempDir(), t.TempDir(), []cgroup.Dir{cgroup.Dir(t.TempDir())}
	loginSearch.owners = nil
}

func put(t *testing.T, path, text string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
}

func loginOf(t *testing.T, id string, pids ...any) Login {
	l := filepath.Join(string(userSlices[0]), "user-1000.slice", "session-"+id+".scope")
	put(t, l+"/cgroup.procs", fmt.Sprintln(pids...))
	return Login(l)
}

// startMarked returns a process that has inherited the mark.
func startMarked(t *testing.T, m Mark, env ...string) int {
	cmd, started := exec.Command("sleep", "1000"), make(chan error)
	cmd.Env = env
	go func() {
		runtime.LockOSThread() // the thread ends with this goroutine, so no other one gets the mark
		m.Set()
		started <- cmd.Start()
	}()
	if err := <-started; err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	if _, known := markOn(cmd.Process.Pid); !known {
		t.Skip("SKIPPED: this needs CAP_SYS_NICE")
	}
	for procinfo.CommandLine(cmd.Process.Pid) == "" { // a new process gets its arguments a moment after its start
		time.Sleep(time.Millisecond)
	}
	time.Sleep(20 * time.Millisecond) // start times count in ticks of 10 ms
	return cmd.Process.Pid
}

func TestNoTwoAppsShareAMarkAndNoneDelaysATimer(t *testing.T) {
	withLogind(t)
	const usualSlack = 50_000
	seen := map[Mark]bool{}
	for n := range 1000 { // dozens of their hashes are equal
		app := cgroup.Dir(fmt.Sprint("/regent-run/", n))
		m := ClaimMark(app)
		if m == 0 || m >= usualSlack || seen[m] || ClaimMark(app) != m {
			t.Fatalf("%s has the mark %d", app, m)
		}
		seen[m] = true
	}
	other := ClaimMark("/regent-other/1")
	ReleaseMarksBelow("regent-run")
	if left := claimedMarks(); !slices.Equal(left, []Mark{other}) {
		t.Errorf("the marks %v are left, want only %d", left, other)
	}
	if last := Mark(usualSlack - 1); last.next() != firstMark {
		t.Errorf("%d follows the last mark", last.next())
	}
}

func TestOnlyANodeWithAMarkFollowsLogins(t *testing.T) {
	withLogind(t)
	if m := ClaimMark(""); m != 0 || !m.MissesLogins() {
		t.Errorf("a command without a cgroup has the mark %d, or its node is not warned", m)
	}
	systemdDir, sessionsDir = "/no/systemd", "/no/logind"
	if m := ClaimMark("/app"); m != 0 || m.MissesLogins() {
		t.Errorf("without systemd, a command has the mark %d, or its node is warned", m)
	}
}

// The node may die before it has moved the processes of a login back.
func TestAKillReachesOnlyTheLoginsOfItsApp(t *testing.T) {
	withLogind(t)
	app, other := cgroup.Dir(t.TempDir()), cgroup.Dir(t.TempDir())
	mustDie := map[Login]bool{
		loginOf(t, "own", startMarked(t, ClaimMark(app))):     true,
		loginOf(t, "other", startMarked(t, ClaimMark(other))): false,
		loginOf(t, "person", startMarked(t, 0)):               false,
	}
	for l := range mustDie {
		put(t, string(l)+"/cgroup.kill", "")
	}
	if !Kill(app) {
		t.Error("no login was found")
	}
	for l, want := range mustDie {
		order, err := os.ReadFile(string(l) + "/cgroup.kill")
		if isKilled := len(order) > 0; err != nil || isKilled != want {
			t.Errorf("%s is killed: %v, want %v (%v)", l, isKilled, want, err)
		}
	}
}

func TestLoginBelongsToTheAppThatHasOpenedIt(t *testing.T) {
	withLogind(t)
	app := cgroup.Dir(t.TempDir()).Child("app")
	mark := ClaimMark(app)
	su, plain := startMarked(t, mark), startMarked(t, 0)
	loginOf(t, "person", plain)
	loginOf(t, "node", su, os.Getpid())
	loginOf(t, "c1")
	if found := All(); len(found) > 0 {
		t.Fatalf("found %v", found)
	}

	t.Log("a person's login is not examined again, but an empty one is")
	loginOf(t, "person", plain, su)
	own := loginOf(t, "c1", su)
	if found := All(); len(found) != 1 || !slices.Equal(found[app], []Login{own}) {
		t.Fatalf("found %v, want only %s", found, own)
	}

	t.Log("su stays in the login until that is open")
	put(t, string(app)+"/cgroup.procs", "")
	put(t, filepath.Join(sessionsDir, "c1"), fmt.Sprintf("UID=1000\nLEADER=%d\n", su))
	if !Fetch(app) || len(app.Members()) > 0 {
		t.Error("su was not found, or was moved")
	}

	t.Log("the work is fetched, even if it has changed its slack")
	put(t, string(app)+"/cgroup.procs", "")
	loginOf(t, "c1", plain)
	if !Fetch(app) || !slices.Equal(app.Members(), []int{plain}) {
		t.Error("the work was not moved")
	}
	loginOf(t, "c1")
	if Fetch(app) {
		t.Error("an empty login counts")
	}
}

func TestALoginThatHasLostItsSlackIsKnownByItsLabel(t *testing.T) {
	withLogind(t)
	app := cgroup.Dir(t.TempDir()).Child("app")
	mark := ClaimMark(app)
	inEnvironment := loginOf(t, "c1", startMarked(t, 1, mark.Label(nil)...))
	inLogind := loginOf(t, "c2", startMarked(t, 1))
	put(t, filepath.Join(sessionsDir, "c2"), fmt.Sprintf("UID=1000\nDESKTOP=regent-%d\n", mark))
	loginOf(t, "person", startMarked(t, 1, "XDG_SESSION_DESKTOP=gnome"))
	put(t, filepath.Join(sessionsDir, "person"), "UID=1000\nDESKTOP=gnome\n")
	if found := All(); len(found) != 1 || !slices.Equal(found[app], []Login{inEnvironment, inLogind}) {
		t.Errorf("found %v, want only c1 and c2", found)
	}
	own := []string{"XDG_SESSION_DESKTOP=kiosk"}
	if got := mark.Label(own); !slices.Equal(got, own) {
		t.Errorf("an app's own value has become %v", got)
	}
}

func TestAScopeOfTheUsersSystemdBelongsToTheAppOfItsOldestProcess(t *testing.T) {
	withLogind(t)
	app := cgroup.Dir(t.TempDir()).Child("app")
	person := startMarked(t, 0)
	marked := startMarked(t, ClaimMark(app))
	scope := func(path string, pids ...any) Login {
		l := filepath.Join(string(userSlices[0]), "user-1000.slice/user@1000.service", path)
		put(t, l+"/cgroup.procs", fmt.Sprintln(pids...))
		return Login(l)
	}
	pane := scope("app.slice/app-tmux.slice/tmux-spawn-1.scope", marked)
	scope("app.slice/visited.scope", marked, person)
	scope("init.scope", marked)
	if found := All(); len(found) != 1 || !slices.Equal(found[app], []Login{pane}) {
		t.Fatalf("found %v, want only %s", found, pane)
	}
	put(t, string(app)+"/cgroup.procs", "")
	if !Fetch(app) || !slices.Equal(app.Members(), []int{marked}) {
		t.Error("the pane was not moved")
	}
}

func TestAMarkHoldsInSpiteOfARealTimePolicy(t *testing.T) {
	const mark = Mark(firstMark)
	var refusal error
	var wasRealTime bool
	var slack int
	done := make(chan struct{})
	go func() {
		defer close(done)
		runtime.LockOSThread() // the thread ends with this goroutine
		refusal = unix.SchedSetAttr(0, &unix.SchedAttr{Size: unix.SizeofSchedAttr, Policy: unix.SCHED_RR, Priority: 1}, 0)
		wasRealTime = IsRealTime()
		mark.Set()
		slack, _ = unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
	}()
	<-done
	if refusal != nil {
		t.Skip("SKIPPED: this needs a real-time policy:", refusal)
	}
	if !wasRealTime || Mark(slack) != mark {
		t.Errorf("real-time: %v; the slack is %d, want %d", wasRealTime, slack, mark)
	}
}
