//go:build linux

package security

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// dead returns a process that has ended.
func dead(t *testing.T) samehost.Process {
	t.Helper()
	cmd := exec.Command("true")
	rig.Check(t, cmd.Run())
	return samehost.Process{PID: cmd.Process.Pid, StartTime: 1}
}

// groupsOf builds a groups file (a node's list of its processes) with a warden
// and one app.
func groupsOf(nodeProcess, warden, app samehost.Process) []byte {
	return fmt.Appendf(nil, "regent groups 2 %d %d\n+ %d %d -\n+ %d %d web\n",
		nodeProcess.PID, nodeProcess.StartTime, warden.PID, warden.StartTime, app.PID, app.StartTime)
}

// forge writes the record of a node that seems to have died on this host and left this groups file.
func forge(t *testing.T, s *kv.Store, name node.Name, nodeProcess samehost.Process, groups string) {
	t.Helper()
	host, err := samehost.Host()
	rig.Check(t, err)
	_, outcome, err := s.CAS(t.Context(), policy.Write{ID: uuid.NewString(), Record: policy.Record{Key: policy.NodeKey(name), Node: &policy.SessionRecord{
		Node: name, Session: policy.Session(uuid.NewString()), Process: policy.Nonce(filepath.Base(groups)), State: policy.SessionLive,
		Host: host, PID: nodeProcess.PID, StartTime: nodeProcess.StartTime, UID: os.Getuid(), Groups: groups, TTL: policy.Duration(time.Minute), Since: policy.Time(time.Now().UnixMilli()),
	}}})
	if outcome != policy.OutcomeOK {
		t.Fatalf("write the record of %s: %v, %v", name, outcome, err)
	}
}

// A node's record names a file that lists processes to kill when that node
// dies. An attacker who can write records must not be able to choose those
// processes.
func TestRecordKillsNobody(t *testing.T) {
	t.Parallel()
	needRoot(t)
	n := newTarget(t, "{command: [sleep, 1000]}")
	n.start()
	store, nodeProcess := n.records(), dead(t)

	// This file belongs to another user.
	byOther := bystander(t)
	foreign := filepath.Join(t.TempDir(), "foreign", "run")
	rig.Check(t, os.Mkdir(filepath.Dir(foreign), 0o700), os.WriteFile(foreign, groupsOf(nodeProcess, nodeProcess, byOther), 0o600),
		os.Chown(foreign, nobody, nobody), os.Chown(filepath.Dir(foreign), nobody, nobody))
	forge(t, store, "foreign@lxw", nodeProcess, foreign)

	// This file is genuine, but its node (the test process) is still alive.
	app := bystander(t)
	living, err := samehost.CreateGroups(filepath.Join(t.TempDir(), "groups"), "living")
	rig.Check(t, err, living.Add(samehost.Group{App: "web", PGID: app.PID, StartTime: app.StartTime}))
	defer func() { _ = living.Close() }()
	forge(t, store, "living@lxw", nodeProcess, living.Path())

	// This file belongs to a dead node, so its processes must be killed. The
	// paused warden is killed last, after a delay. By then the node has checked
	// the other records several times.
	warden, left := bystander(t), bystander(t)
	rig.Check(t, syscall.Kill(warden.PID, syscall.SIGSTOP))
	genuine := filepath.Join(t.TempDir(), "groups", "run")
	rig.Check(t, os.Mkdir(filepath.Dir(genuine), 0o700), os.WriteFile(genuine, groupsOf(nodeProcess, warden, left), 0o600))
	forge(t, store, "dead@lxw", nodeProcess, genuine)
	wait.For(t, "the death of dead@lxw is certified", func() bool {
		c, err := store.Read(t.Context(), policy.NodeKey("dead@lxw"))
		return err == nil && c.Node != nil && c.Node.State == policy.SessionDead
	})
	if alive(left.PID) {
		t.Error("the app of a dead node is alive")
	}
	wait.For(t, "its warden is killed", func() bool { return !alive(warden.PID) })
	if !alive(byOther.PID) {
		t.Error("a process was killed because a file of another user names it")
	}
	if !alive(app.PID) {
		t.Error("an app of a living node was killed because a record says that its node is dead")
	}
	for _, name := range []node.Name{"foreign@lxw", "living@lxw"} {
		if c, err := store.Read(t.Context(), policy.NodeKey(name)); err != nil || c.Node == nil || c.Node.State != policy.SessionLive {
			t.Errorf("%s: %+v, %v; its death can't be proved", name, c.Node, err)
		}
	}
}
