package samehost

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/regent/regent/manager/run/private"
	"github.com/regent/regent/policy"
)

// The groups file: the first line names the agent, then comes one line per event.
const (
	headerFormat      = "regent groups 2 %d %d\n" // pid and start time of the agent
	lineAdd      byte = '+'
	lineGone     byte = '-'

	// compactAbove limits the file's size if apps restart again and again. About a thousand
	// restarts reach it. sizeMax is far larger and limits what a reader accepts.
	compactAbove = 64 << 10
	sizeMax      = 16 << 20
)

// Groups is the list of process groups of one run of an agent, in a file that other regent
// processes of this host can read. Its methods are safe for concurrent use.
type Groups struct {
	path   string
	header string // the first line

	mu        sync.Mutex
	file      *os.File // under mu
	size      int64    // under mu: of the complete lines
	next      int64    // under mu: compact the file when size is above next
	live      []Group  // under mu: groups that were added and are not gone
	unwritten string   // under mu: lines about dead groups that could not be written yet
}

// CreateGroups creates the groups file for a new run of this process. The file's name is the
// agent's nonce, because the files of earlier runs must stay readable until their groups are gone.
// CreateGroups also creates dir. Use dir for nothing else: readers trust only a directory that is
// closed to other users.
func CreateGroups(dir string, agent policy.Nonce) (*Groups, error) {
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
	g := &Groups{path: filepath.Join(dir, string(agent)), header: fmt.Sprintf(headerFormat, self.PID, self.StartTime), next: compactAbove}
	file, err := os.OpenFile(g.path, os.O_CREATE|os.O_EXCL|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create groups file: %w", err)
	}
	g.file = file
	if err := g.appendLocked(g.header); err != nil {
		return nil, errors.Join(fmt.Errorf("create groups file: %w", err), file.Close())
	}
	return g, nil
}

// Path returns the path of the groups file.
func (g *Groups) Path() string { return g.path }

// Add records a group. Its command may be executed only after Add has returned nil. Add does not
// call fsync, because the list matters only until the next boot.
func (g *Groups) Add(group Group) error {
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
func (g *Groups) Remove(group Group) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.live = slices.DeleteFunc(g.live, func(o Group) bool { return o == group })
	line := group.line(lineGone)
	if g.appendLocked(line) != nil {
		g.unwritten += line
	} else if g.size > g.next {
		g.compactLocked()
	}
}

// Close closes the file. The list stays readable.
func (g *Groups) Close() error {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.file.Close()
}

// appendLocked appends whole lines, after the lines in unwritten. If a full disk cuts a line, it
// truncates the file to the last complete line, because a partial line would make the file
// unreadable.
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
// the new file. If it fails, the old file stays in use.
func (g *Groups) compactLocked() {
	g.next *= 2
	var b strings.Builder
	b.WriteString(g.header)
	for _, group := range g.live {
		b.WriteString(group.line(lineAdd))
	}
	file, err := replace(g.path, b.String())
	if err != nil {
		return
	}
	_ = g.file.Close()
	g.file, g.size = file, int64(b.Len())
	g.next = max(compactAbove, 2*g.size)
}

// replace replaces the file at path by one with this content, and returns it open for appending.
func replace(path, content string) (*os.File, error) {
	next := path + ".next"
	file, err := os.OpenFile(next, os.O_CREATE|os.O_TRUNC|os.O_WRONLY|os.O_APPEND, 0o600)
	if err != nil {
		return nil, err
	}
	_, err = io.WriteString(file, content)
	if err == nil {
		err = os.Rename(next, path)
	}
	if err != nil {
		return nil, errors.Join(err, file.Close(), os.Remove(next))
	}
	return file, nil
}

// groupsFile is the content of a groups file.
type groupsFile struct {
	pid    int    // of the agent
	start  uint64 // start time of the agent
	groups []Group
}

// readGroupsFile reads a groups file and returns the groups that are not known to be gone. Any
// problem with the file gives an error that wraps ErrNoProof.
func readGroupsFile(path string) (groupsFile, error) {
	l, err := tryReadGroupsFile(path)
	if err != nil {
		return groupsFile{}, fmt.Errorf("%w: groups file %q: %w", ErrNoProof, path, err)
	}
	return l, nil
}

func tryReadGroupsFile(path string) (groupsFile, error) {
	f, err := private.Open(path)
	if err != nil {
		return groupsFile{}, err
	}
	defer func() { _ = f.Close() }()
	content, err := io.ReadAll(io.LimitReader(f, sizeMax+1))
	if err == nil && len(content) > sizeMax {
		err = fmt.Errorf("larger than %d bytes", sizeMax)
	}
	if err != nil {
		return groupsFile{}, err
	}
	l, err := parseGroupsFile(string(content))
	if err != nil {
		return groupsFile{}, err
	}
	for _, g := range l.groups {
		if err := g.Cgroup.check(policy.Nonce(filepath.Base(path))); err != nil {
			return groupsFile{}, err
		}
	}
	return l, nil
}

func parseGroupsFile(content string) (l groupsFile, err error) {
	first, body, _ := strings.Cut(content, "\n")
	if _, err := fmt.Sscanf(first+"\n", headerFormat, &l.pid, &l.start); err != nil || fmt.Sprintf(headerFormat, l.pid, l.start) != first+"\n" {
		return groupsFile{}, fmt.Errorf("the first line is %q", first)
	}
	if len(first) == len(content) || body != "" && !strings.HasSuffix(body, "\n") {
		return groupsFile{}, errors.New("the last line is cut")
	}
	for line := range strings.Lines(body) {
		verb, group, err := parseLine(strings.TrimSuffix(line, "\n"))
		if err != nil {
			return groupsFile{}, err
		}
		if verb == lineAdd {
			l.groups = append(l.groups, group)
			continue
		}
		l.groups = slices.DeleteFunc(l.groups, func(o Group) bool { return o == group })
	}
	return l, nil
}
