package unit

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// parts are the programs, accounts and files without which systemd can't start a service. A false alarm would keep the app
// from a node that can run it, so the check leaves out whatever the start itself may bring.
type parts struct {
	before, start []program // of ExecStartPre and ExecStart
	searchPath    []string
	ownRoot       bool // the service sees other files than the node, as with RootDirectory or BindPaths
	user, group   string
	envFiles      []string // without the optional ones; may have wildcards
	pulls         []string // the units that start with it
	needs         []string // the units without which it does not start
}

// program is one command line of a unit.
type program struct {
	path     string
	args     []string
	optional bool // the line begins with "-"
}

var defaultSearchPath = []string{"/usr/local/sbin", "/usr/local/bin", "/usr/sbin", "/usr/bin", "/sbin", "/bin"}

// find returns the file that systemd would execute.
func (p parts) find(name string) (path string, _ error) {
	if filepath.IsAbs(name) {
		return name, executable(name)
	}
	for _, dir := range p.searchPath {
		if path = filepath.Join(dir, name); executable(path) == nil {
			return path, nil
		}
	}
	return "", fmt.Errorf("%s is not in systemd's search path", name)
}

// executable names the target of a link that leads nowhere, because that may lie on a disk of the app.
func executable(path string) error {
	info, err := os.Stat(path)
	if target, noLink := os.Readlink(path); errors.Is(err, fs.ErrNotExist) && noLink == nil && filepath.IsAbs(target) {
		return &fs.PathError{Op: "stat", Path: target, Err: errors.Unwrap(err)}
	} else if err == nil && (!info.Mode().IsRegular() || info.Mode()&0o111 == 0) {
		return fmt.Errorf("%s is not executable", path)
	}
	return err
}

// mainProgram returns the file of ExecStart, or "".
func (p parts) mainProgram() string {
	if len(p.start) == 0 || p.ownRoot {
		return ""
	}
	path, _ := p.find(p.start[0].path)
	return path
}

// environment answers what the files can't tell.
type environment struct {
	hasAccount    func(database, name string) bool // the database is passwd or group
	mountedLater  func(file string) bool
	loadState     func(unit string) string // empty if the unit is active, or systemd does not tell
	startsService func() bool              // the unit pulls a service that does not run, and that may write its EnvironmentFile
}

// missing returns an error for each part that the machine lacks.
func (p parts) missing(unit string, env environment) (all []error) {
	comesLater := func(file string) bool {
		return strings.HasPrefix(file, "/run/") || strings.HasPrefix(file, "/var/run/") || env.mountedLater(file)
	}
	lines, seen := slices.Concat(p.before, p.start), map[string]bool{}
	for i, line := range lines {
		if p.ownRoot || line.optional || seen[line.path] || mayMake(lines[:i], line.path) {
			continue
		}
		seen[line.path] = true
		if _, err := p.find(line.path); err != nil && !comesLater(line.path) {
			all = append(all, fmt.Errorf("%s lacks its program: %w. Install it", unit, err))
		}
	}
	noUser := p.user != "" && !env.hasAccount("passwd", p.user)
	if noUser {
		all = append(all, fmt.Errorf("%s lacks its user %s. Run: useradd --system %[2]s", unit, p.user))
	}
	comesWithUser := noUser && p.group == p.user
	if p.group != "" && !comesWithUser && !env.hasAccount("group", p.group) {
		all = append(all, fmt.Errorf("%s lacks its group %s. Run: groupadd --system %[2]s", unit, p.group))
	}
	for _, file := range p.envFiles {
		matches, _ := filepath.Glob(file)
		if _, err := os.Stat(file); errors.Is(err, fs.ErrNotExist) && !slices.ContainsFunc(matches, func(m string) bool { return m != file }) && !comesLater(file) && !env.startsService() {
			all = append(all, fmt.Errorf("%s lacks its EnvironmentFile: %w. Copy it to this machine. If the start makes it, write EnvironmentFile=-FILE", unit, err))
		}
	}
	for _, needed := range p.needs {
		switch env.loadState(needed) {
		case "masked":
			all = append(all, fmt.Errorf("%s needs %s, which is masked. Run: systemctl unmask %[2]s", unit, needed))
		case "not-found":
			all = append(all, fmt.Errorf("%s needs %s, which does not exist. Install it", unit, needed))
		}
	}
	return all
}

// MissingParts is the error of Check for a unit that exists. The start of another app may still bring its parts.
type MissingParts struct{ Joined error }

func (m MissingParts) Error() string { return m.Joined.Error() }
func (m MissingParts) Unwrap() error { return m.Joined }

// mayMake reports whether an earlier line names the file or its own directory, as a download or a build does.
func mayMake(earlier []program, file string) bool {
	dir := filepath.Dir(file)
	names := func(arg string) bool {
		return strings.Contains(arg, file) || filepath.IsAbs(file) && !slices.Contains(defaultSearchPath, dir) && strings.Contains(arg, dir)
	}
	return slices.ContainsFunc(earlier, func(line program) bool { return len(line.args) > 1 && slices.ContainsFunc(line.args[1:], names) })
}
