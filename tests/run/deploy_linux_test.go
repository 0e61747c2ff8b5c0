package run

import (
	"fmt"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// supervised runs three peers. Like systemd with Restart=always, a loop starts the line in the file unitN again and again.
type supervised struct {
	*world
	line  string
	loops []*process
}

func supervise(t *testing.T, args string) *supervised {
	s := &supervised{world: newWorld(t)}
	s.withCookie()
	s.line = s.run + "--peers " + s.peers()
	for i := range 3 {
		s.install(i, args)
		s.loops = append(s.loops, s.start(fmt.Sprintf("sh -c 'while :; do sh unit%d; sleep 0.2; done'", i)))
	}
	s.started(1)
	s.shows("regent status", "regent run, 2 standbys")
	return s
}

func (s *supervised) install(i int, args string) {
	s.write(fmt.Sprint("unit", i), fmt.Sprintf("echo $$ >pid%d; echo >>lives; exec %s %s\n", i, s.line, args))
}

func (s *supervised) pid(i int) (pid int) {
	_, _ = fmt.Sscan(s.read(fmt.Sprint("pid", i)), &pid)
	return pid
}

// roles returns the numbers of the peers at the first start.
func (s *supervised) roles() (owner, first, second int) {
	owner = slices.IndexFunc([]int{0, 1, 2}, func(i int) bool { return strings.HasPrefix(s.started(1).node, fmt.Sprintf("pid%d@", s.pid(i))) })
	return owner, (owner + 1) % 3, (owner + 2) % 3
}

// deploy restarts one peer, and waits as docs/run.md says.
func (s *supervised) deploy(i int, args, standing string) {
	s.Helper()
	old := s.pid(i)
	s.install(i, args)
	s.signal(syscall.SIGTERM, old)
	wait.For(s.T, "the supervisor starts the peer again", func() bool { return !slices.Contains([]int{0, old}, s.pid(i)) })
	s.shows("regent why solo", fmt.Sprintf(`pid%d@\S+ +(%s)`, s.pid(i), standing))
	s.shows("regent doctor --measure 10ms", "every voter has a complete replica")
}

// wantOneRestart also checks that no peer has ended by itself.
func (s *supervised) wantOneRestart(deployments int) {
	s.Helper()
	s.shows("regent status", "regent run, 2 standbys .* program \\./app\n*$")
	s.started(2)
	if versions, lives := s.read("versions"), len(s.read("lives")); versions != "v1\nv2\n" || lives != 3+deployments {
		s.Errorf("the peers have started %d times, and have run %q", lives, versions)
	}
	s.shows("regent verify", "no violation")
}

const v1, v2 = "-- ./app 'echo v1 >>versions'", "-- ./app 'echo v2 >>versions'"

func TestDeploymentRestartsTheWorkerOnce(t *testing.T) {
	rig.Slow(t)
	s := supervise(t, v1)
	for _, p := range s.loops {
		if said := p.Stderr(); strings.Contains(said, "err_code") {
			t.Errorf("a good first start has printed:\n%s", said)
		}
	}
	s.shows("regent doctor", "(?s)ok +singleton solo: runs on .*ok +warden: regent run")
	owner, first, second := s.roles()
	s.deploy(first, "--new-command "+v2, "stands by")
	s.shows("regent status", fmt.Sprintf(`(?s)pid%d@\S+ has the command ./app 'echo v1.*pid%d@\S+ has the command ./app 'echo v2`, s.pid(owner), s.pid(first)))
	s.deploy(second, v1, "stands by") // a reboot in the middle of the deployment
	s.deploy(second, "--new-command "+v2, "stands by")
	s.started(1)
	s.deploy(owner, "--new-command "+v2, "stands by|runs it")
	s.wantOneRestart(4)
}

func TestRefusedPeersKeepVoting(t *testing.T) {
	rig.Slow(t)
	s := supervise(t, v1)
	owner, first, second := s.roles()
	for _, i := range []int{first, second} {
		s.deploy(i, v2, "refused")
		s.loops[i].says("has another command.*only votes.*\nhint: .*--new-command")
	}
	s.shows("regent status", "regent run, 0 standbys")
	s.started(1)
	s.deploy(owner, v2, "stands by|runs it")
	s.wantOneRestart(3)
}

func TestPeerWithoutItsProgramKeepsVoting(t *testing.T) {
	rig.Slow(t)
	s := supervise(t, v1)
	_, standby, _ := s.roles()
	s.install(standby, "--new-command -- ./late")
	s.signal(syscall.SIGTERM, s.pid(standby))
	s.loops[standby].says("late: command not found. This process only votes")
	s.shows("regent doctor --measure 10ms", "(?s)with 1 standby.*every voter has a complete replica")
	s.write("late", app)
	s.shows("regent status", "(?s)2 standbys.*has the command ./late")
	s.started(1)
}

func TestRollbackNeedsOnlyTheOldLine(t *testing.T) {
	w := newWorld(t)
	owner := w.start(w.run + "--new-command " + v2)
	w.started(1)
	old := w.start(w.run + v1).says("stands by")
	w.shows("regent why $NAME", old.name()+`\S+ has the command ./app 'echo v1`)
	owner.Signal(syscall.SIGTERM)
	if w.started(2); w.read("versions") != "v2\nv1\n" {
		t.Errorf("these have run: %q", w.read("versions"))
	}
}

func TestNewCommandIsTheSameJob(t *testing.T) {
	w := newWorld(t)
	w.must(w.run + "--or-skip --window 1h -- true v1")
	w.start(w.run+"--or-skip -- true v2").exits(125, "--new-command")
	w.start(w.run+"--or-skip --new-command -- true v2").exits(75, "skipped")
	awaitNextTick()
	w.must(w.run + "--or-skip --new-command --window 0 -- true v2")
	w.start(w.run+"--or-skip --window 1h -- true v1").exits(75, "skipped")
}
