// Package samehost (not for users) knows the processes of this host. It records the process groups that a node
// starts, kills them when the node is killed (node_killed_linux.go), and proves that they are gone.
// With such a proof, other nodes need not wait for the end of the node's lease.
//
// Only Linux has this proof. On other systems the lease alone decides.
package samehost

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/regent/regent/internal/host/cgroup"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/private"
	"github.com/regent/regent/policy"
)

// ErrNoProof is wrapped when this process can't find out whether other processes are dead.
var ErrNoProof = errors.New("this machine can't prove that the old processes are dead")

// ErrUnrecognized is wrapped when a group is alive, but its processes may belong to somebody else
// who got the same number later.
var ErrUnrecognized = errors.New("can't be recognized")

// Group is one process group that a node has started. Its number is the pid of its first process,
// the leader. Pids are reused, so only number and start time together identify a group.
type Group struct {
	App       policy.App // empty: the warden's group
	PGID      int
	StartTime uint64     // start time of the leader, in clock ticks after boot
	Cgroup    cgroup.Dir // holds everything that the group has started; empty: no cgroup
	Unit      Unit       // lives and dies with the group; empty: none
	Local     bool       // the app is not distributed
}

// NoPGID is the number of a Group that is only a cgroup. It is above every pid, so all versions of regent find no process group.
const NoPGID = 1 << 30

// The first line of a groups file names the node's process. Each further line says that a group
// has started or is gone: + 4711 98765 web "/sys/fs/cgroup/regent-…/3".
const (
	headerFormat      = "regent groups 2 %d %d\n" // pid and start time
	cleanupsLine      = "cleanups\n"              // may follow the first line: see EnableCleanups
	lineAdd      byte = '+'
	lineGone     byte = '-'
	noApp             = "-" // stands for the warden
	unitMark          = " unit="
	localMark         = " (local)" // may end a line

	compactAbove = 64 << 10 // bytes; about a thousand restarts of an app write this much
	sizeMax      = 16 << 20 // bytes that a reader accepts
)

func (g Group) line(verb byte) string {
	line := fmt.Sprintf("%c %d %d %s", verb, g.PGID, g.StartTime, cmp.Or(g.App, noApp))
	if g.Cgroup != "" {
		line += " " + strconv.Quote(string(g.Cgroup))
	}
	if g.Unit != "" {
		line += unitMark + string(g.Unit)
	}
	if g.Local {
		line += localMark
	}
	return line + "\n"
}

// parseLine accepts only what Group.line writes, byte for byte.
func parseLine(line string) (verb byte, g Group, err error) {
	var app string
	_, _ = fmt.Sscanf(line, "%c %d %d %s %q", &verb, &g.PGID, &g.StartTime, &app, &g.Cgroup) // the cgroup may be missing
	g.Local = strings.HasSuffix(line, localMark+"\n")
	if _, unit, ok := strings.Cut(line[strings.LastIndex(line, `"`)+1:], unitMark); ok {
		_, _ = fmt.Sscan(unit, &g.Unit)
	}
	if app != noApp {
		g.App, err = policy.ParseApp(app)
	}
	// Groups 0 and 1 are invalid: killing them would hit the caller's own group, or every process.
	if err != nil || verb != lineAdd && verb != lineGone || g.PGID <= 1 || g.line(verb) != line {
		return 0, Group{}, fmt.Errorf("invalid line %q", line)
	}
	return verb, g, nil
}

// Groups writes the groups file of this run of a node. Other processes of this host read the file
// when the node is dead. The methods are safe for concurrent use.
type Groups struct {
	path   string
	header string

	mu        sync.Mutex
	file      *os.File
	size      int64   // bytes of complete lines in the file
	compactAt int64   // size at which the file is written anew
	live      []Group // added, and not gone
	unwritten string  // lines about dead groups that could not be written yet
}

// CreateGroups creates dir and a groups file in it. The file is named after this run, because the
// files of earlier runs must stay until their groups are gone. Use dir for nothing else: readers
// trust only a directory that is closed to other users.
func CreateGroups(dir string, id policy.Nonce) (*Groups, error) {
	self, err := Self()
	if err == nil {
		dir, err = filepath.Abs(dir) // readers may have another working directory
	}
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return nil, fmt.Errorf("create groups file: %w", err)
	}
	g := &Groups{path: filepath.Join(dir, string(id)), header: fmt.Sprintf(headerFormat, self.PID, self.StartTime), compactAt: compactAbove}
	if g.file, err = os.OpenFile(g.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY|os.O_APPEND, 0o600); err != nil {
		return nil, fmt.Errorf("create groups file: %w", err)
	}
	if err := g.appendLocked(g.header); err != nil {
		return nil, errors.Join(fmt.Errorf("create groups file: %w", err), g.file.Close())
	}
	return g, nil
}

// Path returns the path of the groups file.
func (g *Groups) Path() string { return g.path }

// Add records a group. Its command may be executed only after Add has returned nil. Add does not
// call fsync, because the file matters only until the next boot.
func (g *Groups) Add(group Group) error {
	return AwaitDiskOrUndo(context.Background(), 5*time.Second, func() error { return g.add(group) }, func() { g.remove(group) })
}

func (g *Groups) add(group Group) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if err := g.appendLocked(group.line(lineAdd)); err != nil {
		return fmt.Errorf("record process group %d of app %q: %w", group.PGID, group.App, err)
	}
	g.live = append(g.live, group)
	return nil
}

// Remove records that a group is confirmed gone. If the write fails, the next Add or Remove repeats
// it. Otherwise the group's number could later mean somebody else's processes.
func (g *Groups) Remove(group Group) { Tidying.Do(func() { g.remove(group) }) }

func (g *Groups) remove(group Group) {
	g.mu.Lock()
	defer g.mu.Unlock()
	i := slices.Index(g.live, group)
	if i < 0 {
		return // Add has failed
	}
	g.live = slices.Delete(g.live, i, i+1)
	line := group.line(lineGone)
	if g.appendLocked(line) != nil {
		g.unwritten += line
	} else if g.size > g.compactAt {
		g.compactLocked()
	}
}

// Close closes the file, but does not remove it.
func (g *Groups) Close() error {
	Tidying.Flush()
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.file.Close()
}

// appendLocked appends g.unwritten and then the given lines. If the disk is full, it cuts the file
// back to the last complete line, because readers refuse a file with a partial line.
func (g *Groups) appendLocked(lines string) error {
	lines = g.unwritten + lines
	if _, err := io.WriteString(g.file, lines); err != nil {
		return errors.Join(err, g.file.Truncate(g.size))
	}
	g.size += int64(len(lines))
	g.unwritten = ""
	return nil
}

// compactLocked replaces the file by one with only the live groups. Readers see either the old or
// the new file. After a failure the old file stays in use.
func (g *Groups) compactLocked() {
	g.compactAt *= 2
	content := []byte(g.header)
	for _, group := range g.live {
		content = append(content, group.line(lineAdd)...)
	}
	draft, err := disk.NewDraft(g.path, content, disk.Options{Temporary: g.path + ".next", NoSync: true})
	if err != nil {
		return
	}
	// Open it first. If that failed after the commit, new groups would go to a file that nobody reads.
	file, err := os.OpenFile(draft.Name(), os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		_ = draft.Discard()
		return
	}
	if draft.Commit() != nil {
		_ = file.Close()
		return
	}
	_ = g.file.Close()
	g.file, g.size = file, int64(len(content))
	g.compactAt = max(compactAbove, 2*g.size)
}

// RemoveEarlierRuns removes the groups files and the empty cgroups of the node's earlier runs. They
// prove that those runs have ended. Nobody needs that proof once this run has a session.
func (g *Groups) RemoveEarlierRuns() {
	paths, _ := filepath.Glob(filepath.Join(filepath.Dir(g.path), "*"))
	for _, path := range paths {
		if path != g.path && !awaitsCleanup(path) {
			RemoveCgroups(policy.Nonce(filepath.Base(path)))
			_ = os.Remove(path)
		}
	}
}

// groupsFile is the content of a groups file.
type groupsFile struct {
	pid    int     // the node's process ID
	start  uint64  // start time of the node
	groups []Group // not known to be gone

	hasCleanups bool
}

// readGroupsFile reads a file that names processes to kill. So it refuses a file that another user
// can have written, that is damaged, or that names somebody else's cgroup. Errors wrap ErrNoProof.
func readGroupsFile(path string) (groupsFile, error) {
	fail := func(err error) (groupsFile, error) {
		return groupsFile{}, fmt.Errorf("%w: groups file %q: %w", ErrNoProof, path, err)
	}
	file, err := private.Open(path)
	if err != nil {
		return fail(err)
	}
	defer func() { _ = file.Close() }()
	content, err := io.ReadAll(io.LimitReader(file, sizeMax+1))
	f, damaged := parseGroupsFile(string(content))
	if err := cmp.Or(err, damaged); err != nil {
		return fail(err)
	}
	for _, g := range f.groups {
		if !isCgroupOf(policy.Nonce(filepath.Base(path)), g.Cgroup) {
			return fail(fmt.Errorf("%q is not a cgroup of this node", g.Cgroup))
		}
	}
	return f, nil
}

func parseGroupsFile(content string) (f groupsFile, err error) {
	_, _ = fmt.Sscanf(content, headerFormat, &f.pid, &f.start) // the next line checks the result
	body, ok := strings.CutPrefix(content, fmt.Sprintf(headerFormat, f.pid, f.start))
	if !ok || len(content) > sizeMax {
		return groupsFile{}, errors.New("the first line is invalid, or the file is too large")
	}
	body, f.hasCleanups = strings.CutPrefix(body, cleanupsLine)
	for line := range strings.Lines(body) {
		switch verb, group, err := parseLine(line); {
		case err != nil:
			return groupsFile{}, err
		case verb == lineAdd:
			f.groups = append(f.groups, group)
		default:
			f.groups = slices.DeleteFunc(f.groups, func(o Group) bool { return o == group })
		}
	}
	return f, nil
}
