package samehost

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/regent/regent/policy"
)

// ErrNoProof is wrapped by every error that means: this process can't find out.
var ErrNoProof = errors.New("no same-host proof")

// ErrUnrecognized is wrapped when a group is alive, but its processes may belong to somebody else
// who got the same number later.
var ErrUnrecognized = errors.New("can't be recognized")

// Group is one process group that a node has started. Its number is the pid of its first process,
// the leader. Its JSON form is part of the messages between agent and warden.
type Group struct {
	App       policy.App `json:"app,omitempty"` // empty: the warden's group
	PGID      int        `json:"pgid"`
	StartTime uint64     `json:"start"`            // of the leader, in clock ticks after boot
	Cgroup    Cgroup     `json:"cgroup,omitempty"` // holds everything that the group has started; empty: no cgroup
}

// KillScope says which processes of a dead agent KillLeftovers kills.
type KillScope int

// The values of KillScope. The agent's warden kills the apps too. The longer they survive, the less
// a node relies on the warden.
const (
	AppsIfNoWarden       KillScope = iota // the apps, but only if the warden is dead
	AppsOnly                              // the apps, although the warden is alive: it may hang
	AppsAndStoppedWarden                  // also the warden, if a signal has stopped it; one that runs may be writing to the history
)

// Cgroup is the directory of a cgroup (version 2). It holds only one process group, and the
// processes that have left that group for another process session.
type Cgroup string

// CgroupName returns the name of the directory that holds all cgroups of an agent. The names of
// those cgroups are numbers.
func CgroupName(agent policy.Nonce) string { return "regent-" + string(agent) }

// check returns an error if a path from a file is not a cgroup that this agent has made. Everything
// in the cgroup may be killed.
func (c Cgroup) check(agent policy.Nonce) error {
	if c == "" {
		return nil
	}
	parent, name := filepath.Dir(string(c)), filepath.Base(string(c))
	_, err := strconv.ParseUint(name, 10, 64)
	if err != nil || !filepath.IsAbs(parent) || filepath.Join(parent, name) != string(c) || filepath.Base(parent) != CgroupName(agent) {
		return fmt.Errorf("%q is not a cgroup of agent %q", string(c), agent)
	}
	return checkCgroup(parent)
}

// noApp stands for an empty app name. It is not a valid name, because names begin with a letter.
const noApp = "-"

func (g Group) line(verb byte) string {
	app := string(g.App)
	if app == "" {
		app = noApp
	}
	line := fmt.Sprintf("%c %d %d %s", verb, g.PGID, g.StartTime, app)
	if g.Cgroup != "" {
		line += " " + strconv.Quote(string(g.Cgroup))
	}
	return line + "\n"
}

var errLine = errors.New("not a line of a groups file")

// parseLine is the inverse of line, without the newline.
func parseLine(s string) (verb byte, g Group, err error) {
	f := strings.SplitN(s, " ", 5)
	if len(f) < 4 || f[0] != string(lineAdd) && f[0] != string(lineGone) {
		return 0, Group{}, fmt.Errorf("%w: %q", errLine, s)
	}
	pgid, errPGID := strconv.Atoi(f[1])
	start, errStart := strconv.ParseUint(f[2], 10, 64)
	g = Group{App: policy.App(f[3]), PGID: pgid, StartTime: start}
	if len(f) == 5 {
		dir, err := strconv.Unquote(f[4])
		if err != nil {
			return 0, Group{}, fmt.Errorf("%w: %q", errLine, s)
		}
		g.Cgroup = Cgroup(dir)
	}
	if f[3] == noApp {
		g.App = ""
	} else if _, err := policy.ParseApp(f[3]); err != nil {
		return 0, Group{}, fmt.Errorf("%w: %q: %w", errLine, s, err)
	}
	// 0 would mean the caller's own group, and 1 is init. No node has started them, and they must
	// never be killed.
	if errPGID != nil || errStart != nil || pgid <= 1 || g.line(f[0][0]) != s+"\n" {
		return 0, Group{}, fmt.Errorf("%w: %q", errLine, s)
	}
	return f[0][0], g, nil
}
