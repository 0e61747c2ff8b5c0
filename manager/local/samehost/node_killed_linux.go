package samehost

import (
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/leaseclock"
	"github.com/regent/regent/internal/host/logins"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/fence/proof"
)

// What ends an app's processes when the node is killed? An app in Go ends with the node's process.
// For a command there are six defences, in this order. Each works even if all earlier ones fail.
//
//  1. The kernel kills the command's first process: DieWithParent.
//  2. The warden, a second process of the node, kills all other processes: KillNodeAndApps.
//  3. If the warden was killed too, a spare helper process (regent-exec) kills them. The node starts
//     that helper in advance, to launch the next app: KillAppsOfDeadParent.
//  4. If all processes of regent were killed, systemd starts a new one that kills them: SweepService.
//  5. Another node on the same host kills them: Prover.Prove.
//  6. The node kills them when it starts again: KillEarlierRuns.
//
// A node that hangs is killed before its lease ends: by the warden, or else by the kernel:
// see leaseclock.NewKill. Then the same six defences apply.
//
// Before the node executes a command, it writes the process group or its cgroup to the groups file, and sends
// it to the warden. Defences 3 to 6 read that file. Defences 2 and 5 also prove the node's death, so that
// other nodes can take over at once. Without a proof, the other nodes wait for the end of the lease.
//
// A proof also waits for the cleanups of the apps (cleanup_linux.go), and for their systemd units (slice.go).
//
// Two cases are not covered: a process that has left its group (setsid) on a host without cgroups,
// and two copies of a virtual machine that were resumed from the same memory image.

// DieWithParent makes the kernel kill this process when the thread that started it ends. It returns
// false if the parent has ended already. The setting belongs to the calling thread and survives its
// exec. It does not survive a change of user, and children don't inherit it.
func DieWithParent(parent int) bool {
	err := unix.Prctl(unix.PR_SET_PDEATHSIG, uintptr(unix.SIGKILL), 0, 0, 0)
	return err == nil && os.Getppid() == parent
}

// KillNodeAndApps runs in the warden, when the node's socket has closed or its deadline has passed. It
// kills the node and all known groups, and waits until they are gone. It needs no network. pidfd
// comes from OpenParent, and the cgroup holds all apps of the node.
func KillNodeAndApps(pidfd int, apps cgroup.Dir, known *proof.Warden[Group], log *slog.Logger) proof.Verdict {
	// One write kills all cgroups. Do it before any other kill: a thousand dying processes would take
	// the CPU from the warden for longer than the lease allows.
	if apps != "" {
		signalNode(pidfd, unix.SIGSTOP) // otherwise the node mistakes the kills for crashes
		apps.Kill()
	}
	kill := func(targets []proof.Target[Group]) {
		var killed []cgroup.Dir
		for _, t := range targets {
			if t.IsNode {
				signalNode(pidfd, unix.SIGKILL)
			} else {
				t.Group.kill()
				killed = append(killed, t.Group.Cgroup)
			}
		}
		logins.Kill(killed...)
	}
	kill(known.BeginKill(Boottime()))
	defer time.AfterFunc(time.Second, func() { log.Error("a process survives SIGKILL") }).Stop()
	endsWithin(pidfd, known.Patience())
	for pause := 200 * time.Microsecond; ; pause = min(2*pause, 20*time.Millisecond) {
		var t table
		left, verdict := known.Check(Boottime(), endsWithin(pidfd, 0), func(g Group) bool {
			// A process may have moved to another cgroup. The slow search of the process table comes last.
			return !t.hasLogin(g.Cgroup) && g.Cgroup.Empty() && (errors.Is(unix.Kill(-g.PGID, 0), unix.ESRCH) && g.Unit.Gone() || g.gone(&t))
		})
		if verdict != proof.Wait {
			return verdict
		}
		Pause(pause)
		kill(left)
	}
}

// OpenParent returns a pidfd of this process's parent. Linux before 5.3 has none, and a seccomp filter may forbid it. The
// result is then the negated pid. That pid means the same process for as long as getppid returns it.
func OpenParent(pid int) (pidfd int) {
	if fd, err := unix.PidfdOpen(pid, 0); err == nil && unix.PidfdSendSignal(fd, 0, nil, 0) == nil {
		return fd
	}
	return -pid
}

func signalNode(pidfd int, s unix.Signal) {
	if pidfd >= 0 {
		_ = unix.PidfdSendSignal(pidfd, s, nil, 0)
	} else if os.Getppid() == -pidfd {
		_ = unix.Kill(-pidfd, s)
	}
}

// endsWithin waits until a process is gone or the limit has passed. It reports whether the process is gone.
func endsWithin(pidfd int, limit time.Duration) bool {
	until := time.Now().Add(limit)
	for ; pidfd < 0; time.Sleep(time.Millisecond) { // a child gets another parent when the last thread of its parent ends
		if gone := os.Getppid() != -pidfd; gone || !time.Now().Before(until) {
			return gone
		}
	}
	for {
		fds := []unix.PollFd{{Fd: int32(pidfd), Events: unix.POLLIN}}
		n, err := unix.Poll(fds, int(max(time.Until(until), 0).Milliseconds()))
		if !errors.Is(err, unix.EINTR) {
			return err == nil && n == 1 && fds[0].Revents&unix.POLLIN != 0
		}
	}
}

// KillAppsOfDeadParent runs in a child of the node. It waits until the node of this groups file is
// gone, and kills its apps. If the node is still alive after the limit, nothing is killed.
func KillAppsOfDeadParent(path string, limit time.Duration) error {
	f, err := readGroupsFile(path)
	if err != nil {
		return err
	}
	for deadline := time.Now().Add(limit); mayBeAlive(f.pid, f.start) && time.Now().Before(deadline); {
		time.Sleep(time.Millisecond)
	}
	if f, err = readFileOfDeadNode(path, f.pid, f.start); err != nil {
		return err
	}
	_, err = killAndWait(f.apps(), bySession, limit)
	return err
}

// Prover proves the death of other nodes on this host.
type Prover struct {
	Patience time.Duration // how long a living warden may take to write the proof itself
	Log      *slog.Logger

	mu        sync.Mutex
	deadSince map[policy.Nonce]time.Time // when Prove first found the node dead
}

// Prove kills the apps of a dead node, and reports whether the node and all its apps are gone. It
// does not wait: the caller asks again, at least 50 ms later.
func (p *Prover) Prove(rec policy.SessionRecord) bool {
	f, err := readFileOfRecord(rec)
	if err != nil {
		p.Log.Debug("no proof of death", "node", string(rec.Node), "err", err)
		return false
	}
	since, askedBefore := p.noteDeath(rec.Process)
	warden, wardenAlive := f.warden()
	if wardenAlive && !askedBefore {
		return false // leave the work to the warden, which needs only ten milliseconds
	}
	_, _, err = killRecognized(f.apps(), byEnv("REGENT_SESSION", string(rec.Session)))
	if err != nil && !errors.Is(err, ErrNoProof) {
		p.Log.Warn("can't kill the apps of a dead node", "node", string(rec.Node), "err", err)
	}
	if wardenAlive && time.Since(since) <= p.Patience {
		return false
	}
	// Kill the warden only if a signal has stopped it. A running warden may be writing to the history.
	if warden.State == 'T' || warden.State == 't' {
		Group{PGID: warden.PID, StartTime: warden.StartTime}.kill()
	}
	if f.hasCleanups && !cleanedUp(rec.Groups) {
		return false
	}
	return len(living(f.apps())) == 0
}

func (p *Prover) noteDeath(id policy.Nonce) (since time.Time, known bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known = p.deadSince[id]; !known {
		if p.deadSince == nil || len(p.deadSince) >= 1000 { // only the last few matter
			p.deadSince = map[policy.Nonce]time.Time{}
		}
		p.deadSince[id] = time.Now()
	}
	return p.deadSince[id], known
}

// KillEarlierRuns kills the apps of all groups files in a directory. The caller must have locked the
// node's data directory. If it is unclear whether some processes belong to an app, the error wraps
// ErrUnrecognized. Then the node must not start: it could run the app a second time.
func KillEarlierRuns(dir, node string, log *slog.Logger) error {
	files, _ := os.ReadDir(dir) // the directory is missing at the first boot
	for _, file := range files {
		path := filepath.Join(dir, file.Name())
		f, err := readGroupsFile(path)
		if err != nil || mayBeAlive(f.pid, f.start) { // the data directory may be a copy of a running node's
			continue
		}
		killed, err := killAndWait(f.apps(), byEnv("REGENT_NODE", node), 2*time.Second)
		if killed > 0 {
			log.Warn("killed processes that were left from before the restart", "processes", killed)
		}
		switch {
		case errors.Is(err, ErrUnrecognized) && !writtenBeforeBoot(path):
			return fmt.Errorf("processes are left from before the restart of this node; %s lists them: %w", path, err)
		case err != nil && !errors.Is(err, ErrNoProof):
			log.Error("processes are left from before the restart of this node, and can't be killed", "err", err)
		}
	}
	return nil
}

func writtenBeforeBoot(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.ModTime().Before(time.Now().Add(-leaseclock.Slewed()))
}

// readFileOfRecord reads the groups file of a node that has died on this host.
func readFileOfRecord(rec policy.SessionRecord) (groupsFile, error) {
	here, err := Host()
	switch {
	case err != nil:
	case rec.Host != here:
		err = fmt.Errorf("%w: the node ran on another host or in another PID namespace", ErrNoProof)
	case rec.UID != os.Getuid():
		err = fmt.Errorf("%w: the node ran as user %d", ErrNoProof, rec.UID)
	case rec.PID <= 0 || rec.StartTime == 0 || filepath.Base(rec.Groups) != string(rec.Process):
		err = fmt.Errorf("%w: the session record does not identify the node's process, or the file that lists its process groups", ErrNoProof)
	default:
		return readFileOfDeadNode(rec.Groups, rec.PID, rec.StartTime)
	}
	return groupsFile{}, err
}

// readFileOfDeadNode reads a node's groups file. It fails if the node may be alive, because a living
// node could still add process groups.
func readFileOfDeadNode(path string, pid int, start uint64) (groupsFile, error) {
	if mayBeAlive(pid, start) {
		return groupsFile{}, fmt.Errorf("%w: process %d is alive", ErrNoProof, pid)
	}
	f, err := readGroupsFile(path)
	if err == nil && (f.pid != pid || f.start != start) { // a forged record could name the file of a living node
		return groupsFile{}, fmt.Errorf("%w: the groups file belongs to process %d, not %d", ErrNoProof, f.pid, pid)
	}
	return f, err
}

// apps returns the groups, except the warden's and that of the calling exec helper. Both end by
// themselves.
func (f groupsFile) apps() []Group {
	self, _ := Self()
	return slices.DeleteFunc(slices.Clone(f.groups), func(g Group) bool {
		return g.App == "" || g.PGID == self.PID && g.StartTime == self.StartTime
	})
}

func (f groupsFile) warden() (warden Process, alive bool) {
	for _, g := range f.groups {
		if g.App != "" {
			continue
		}
		if p, err := Find(g.PGID); err == nil && p.StartTime == g.StartTime && !p.Gone() {
			return p, true
		}
	}
	return Process{}, false
}

// recognizer reports whether a process belongs to a recorded group whose leader is gone. A groups
// file may be old, and somebody else's group may have the number by now.
type recognizer func(g Group, pid int) bool

func byEnv(name, value string) recognizer {
	return func(_ Group, pid int) bool { return hasEnv(pid, name, value) }
}

// bySession recognizes a process by its process session, even if the app has changed its environment.
// Use it only right after the node's death: later, any daemon may have a session with that number.
func bySession(g Group, pid int) bool {
	session, err := unix.Getsid(pid)
	return err == nil && session == g.PGID
}

// killAndWait kills the groups that it recognizes, and waits until they are gone.
func killAndWait(groups []Group, recognize recognizer, limit time.Duration) (processes int, err error) {
	groups, processes, err = killRecognized(groups, recognize)
	deadline := time.Now().Add(limit)
	for left := living(groups); len(left) > 0; left = living(left) {
		if time.Now().After(deadline) {
			return processes, errors.Join(err, fmt.Errorf("process groups are alive %v after SIGKILL: %+v", limit, left))
		}
		time.Sleep(time.Millisecond)
		_, _, _ = killRecognized(left, recognize) // a kill may miss a process that was just forked
	}
	return processes, err
}

// killRecognized kills the groups that are certainly the recorded ones. It returns those groups, the
// number of their processes, and an error for each of the other groups.
func killRecognized(groups []Group, recognize recognizer) (killed []Group, processes int, _ error) {
	var t table
	var errs []error
	var cgroups []cgroup.Dir
	for _, g := range groups {
		g.Cgroup.Kill() // the name of a cgroup is never reused
		cgroups = append(cgroups, g.Cgroup)
		g.Unit.Seal()
		members, err := g.members(&t)
		if len(members) > 0 {
			err = g.killMembers(members, recognize)
		}
		if err != nil {
			errs = append(errs, err)
			continue
		}
		killed = append(killed, g)
		processes += len(members)
	}
	logins.Kill(cgroups...)
	return killed, processes, errors.Join(errs...)
}

func (g Group) killMembers(members []Process, recognize recognizer) error {
	leader, err := Find(g.PGID)
	switch {
	case err == nil && leader.StartTime == g.StartTime,
		err != nil && slices.ContainsFunc(members, func(p Process) bool { return recognize(g, p.PID) }):
		if err := unix.Kill(-g.PGID, unix.SIGKILL); err != nil && !errors.Is(err, unix.ESRCH) {
			return fmt.Errorf("kill process group %d of app %q: %w", g.PGID, g.App, err)
		}
	case slices.ContainsFunc(members, func(p Process) bool { return mayBeAlive(p.PID, p.StartTime) }):
		return fmt.Errorf("%w: process group %d has %d processes that %w as those of app %q",
			ErrNoProof, g.PGID, len(members), ErrUnrecognized, g.App)
	}
	return nil
}

// kill sends SIGKILL to a group that was alive a moment ago, and to its cgroup.
func (g Group) kill() {
	leader, err := Find(g.PGID)
	if err == nil && leader.StartTime == g.StartTime || errors.Is(err, fs.ErrNotExist) {
		_ = unix.Kill(-g.PGID, unix.SIGKILL)
	}
	g.Cgroup.Kill()
	g.Unit.Seal()
}
