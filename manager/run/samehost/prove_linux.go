package samehost

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/policy"
)

// Prove reports whether a node's run is over: its agent and the process groups of its apps are
// gone. Once true, the answer stays true. False without an error means that something is alive. An
// error wraps ErrNoProof and says why this process can't find out.
func Prove(rec policy.SessionRecord) (gone bool, err error) {
	groups, gone, err := leftovers(rec)
	if err != nil || !gone {
		return false, err
	}
	alive, err := living(slices.DeleteFunc(groups, Group.isWarden))
	if err != nil {
		return false, fmt.Errorf("%w: %w", ErrNoProof, err)
	}
	return len(alive) == 0, nil
}

// AgentGone reports whether the agent itself is gone. Its apps may still run.
func AgentGone(rec policy.SessionRecord) (bool, error) {
	if err := checkVisible(rec); err != nil {
		return false, err
	}
	alive, err := agentAlive(rec)
	return err == nil && !alive, err
}

// KillLeftovers sends SIGKILL to the process groups that a dead agent has left, and returns how
// many living processes they had. It kills nothing while the agent lives, and no group that it
// can't recognize; then it returns an error. Call Prove to learn whether the groups are gone.
//
// The agent's warden kills the groups too. It is faster, unless it hangs or is dead.
func KillLeftovers(rec policy.SessionRecord, scope KillScope) (killed int, err error) {
	groups, _, err := leftovers(rec)
	if err != nil {
		return 0, err
	}
	warden, alive := findWarden(groups)
	if scope == AppsIfNoWarden && alive {
		return 0, nil
	}
	var table Table
	var errs []error
	for _, g := range groups {
		if g.isWarden() && (scope != AppsAndStoppedWarden || !warden.stopped()) {
			continue
		}
		n, err := g.kill(&table, byEnv("REGENT_SESSION", string(rec.Session)))
		killed += n
		errs = append(errs, err)
	}
	return killed, errors.Join(errs...)
}

// KillPreviousRun kills what an earlier run of a node has left, according to the groups file of
// that run. It returns how many living processes there were. Nil means that nothing on the list is
// alive any more. An error means that something is alive or was not recognized ([ErrUnrecognized]),
// or that the list can't be read.
//
// Only a process that has locked the node's data directory and starts a new run may call
// KillPreviousRun. It needs no session record, because the old agent is gone even if its lease
// still runs.
func KillPreviousRun(path, node string, limit time.Duration) (killed int, err error) {
	l, err := readGroupsFile(path)
	if err != nil {
		return 0, err
	}
	if alive, err := agentAlive(policy.SessionRecord{PID: l.pid, StartTime: l.start}); err != nil || alive {
		return 0, fmt.Errorf("%w: agent %d is alive: this is a copy of its list (%v)", ErrNoProof, l.pid, err)
	}
	killed, err = killAndWait(l.groups, byEnv("REGENT_NODE", node), limit)
	if errors.Is(err, ErrUnrecognized) && beforeBoot(path) {
		err = nil // a reboot has ended all processes of that run
	}
	return killed, err
}

// beforeBoot reports whether a file was last written before this host booted.
func beforeBoot(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.ModTime().Before(time.Now().Add(-Boottime()))
}

// KillAppsOfDeadParent waits until the agent of a groups file is gone, then sends SIGKILL to the
// apps that it has left. It is for a child of this agent that is still running. If the agent is
// alive after limit, KillAppsOfDeadParent kills nothing.
//
// If the first process of a group is gone, KillAppsOfDeadParent recognizes the group by its process
// session. The environment is no reliable sign, because an app may have changed it.
func KillAppsOfDeadParent(path string, limit time.Duration) error {
	l, err := readGroupsFile(path)
	if err != nil {
		return err
	}
	agent := policy.SessionRecord{PID: l.pid, StartTime: l.start}
	for deadline := time.Now().Add(limit); ; time.Sleep(time.Millisecond) {
		alive, err := agentAlive(agent)
		if err == nil && alive && time.Now().After(deadline) {
			err = fmt.Errorf("%w: agent %d is alive", ErrNoProof, l.pid)
		}
		if err != nil {
			return err
		}
		if !alive {
			break
		}
	}
	if l, err = readGroupsFile(path); err != nil { // read it again: now that the agent is dead, the list can't grow
		return err
	}
	_, err = killAndWait(l.groups, Group.bySession, limit)
	return err
}

// killAndWait sends SIGKILL to the apps among the groups and waits until they are gone.
func killAndWait(groups []Group, isMember func(g Group, pid int) bool, limit time.Duration) (killed int, err error) {
	// The warden and the caller end by themselves.
	groups = slices.DeleteFunc(groups, func(g Group) bool { return g.isWarden() || g.PGID == os.Getpid() })
	var table Table
	var left []Group
	var errs []error
	for _, g := range groups {
		n, err := g.kill(&table, isMember)
		killed += n
		if err != nil {
			errs = append(errs, err)
			continue
		}
		left = append(left, g)
	}
	for deadline := time.Now().Add(limit); ; {
		left, err = living(left)
		if len(left) > 0 && time.Now().After(deadline) {
			err = fmt.Errorf("process group %d of app %q is alive %v after SIGKILL", left[0].PGID, left[0].App, limit)
		}
		if err != nil || len(left) == 0 {
			return killed, errors.Join(append(errs, err)...)
		}
		time.Sleep(time.Millisecond)
		table = Table{}
		for _, g := range left {
			_, _ = g.kill(&table, isMember) // the first kill may have missed a process that was just forked
		}
	}
}

// WardenAlive reports whether the warden of a dead agent is alive.
func WardenAlive(rec policy.SessionRecord) bool {
	groups, _, _ := leftovers(rec)
	_, alive := findWarden(groups)
	return alive
}

func findWarden(groups []Group) (warden Process, alive bool) {
	for _, g := range groups {
		if !g.isWarden() {
			continue
		}
		if p, err := Find(g.PGID); err == nil && p.StartTime == g.StartTime && !p.Gone() {
			return p, true
		}
	}
	return Process{}, false
}

func (g Group) isWarden() bool { return g.App == "" }

func (p Process) stopped() bool { return p.State == 'T' || p.State == 't' }

// leftovers returns the groups of a dead agent that are not known to be gone. It checks the agent
// before it reads the list, because the list can't grow once the agent is dead.
func leftovers(rec policy.SessionRecord) (groups []Group, dead bool, err error) {
	if err := checkVisible(rec); err != nil {
		return nil, false, err
	}
	alive, err := agentAlive(rec)
	if err != nil || alive {
		return nil, false, err
	}
	l, err := readGroupsFile(rec.Groups)
	if err != nil {
		return nil, false, err
	}
	// A forged record could name the list of an agent that is alive.
	if l.pid != rec.PID || l.start != rec.StartTime {
		return nil, false, fmt.Errorf("%w: the record of node %q names process %d, its groups file names %d", ErrNoProof, rec.Node, rec.PID, l.pid)
	}
	return l.groups, true, nil
}

// checkVisible returns an error if this process could not see the record's processes.
func checkVisible(rec policy.SessionRecord) error {
	here, err := Host()
	switch {
	case err != nil:
		return err
	case rec.Host != here:
		return fmt.Errorf("%w: node %q lived on another host or in another PID namespace", ErrNoProof, rec.Node)
	case rec.UID != os.Getuid():
		return fmt.Errorf("%w: node %q ran as user %d", ErrNoProof, rec.Node, rec.UID)
	case rec.PID <= 0 || rec.StartTime == 0 || rec.Groups == "":
		return fmt.Errorf("%w: the record of node %q names no process", ErrNoProof, rec.Node)
	case filepath.Base(rec.Groups) != string(rec.Agent):
		return fmt.Errorf("%w: the record of node %q names the groups file of another agent", ErrNoProof, rec.Node)
	}
	return nil
}

func agentAlive(rec policy.SessionRecord) (bool, error) {
	p, err := Find(rec.PID)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return false, nil
	case err != nil:
		return true, fmt.Errorf("%w: %w", ErrNoProof, err)
	}
	return p.StartTime == rec.StartTime && !p.Gone(), nil
}
