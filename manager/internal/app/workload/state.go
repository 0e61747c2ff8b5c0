package workload

// Where does an app keep state? This file looks at what it has open, where it works, and what its user owns. Package trap judges.

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	osuser "os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
)

// Traces are what a node knows of an app's life on its machine. The zero value allows only a look at what the unit declares.
type Traces struct {
	Thorough  bool      // also search the working directory, and what the app's user owns
	Since     time.Time // the app has run here from then on
	Processes []int
	Users     []int    // of its processes, also of those that have ended
	Dirs      []string // where its processes have worked
	Outputs   []string // the files that have got their errors, and so are logs
	Found     []string // where earlier looks have found state

	links []string // the symbolic links in its data
}

// workDirsMax leaves out the workers, which may visit any directory.
const workDirsMax = 4

// WithProcesses notes the present processes.
func (t Traces) WithProcesses(pids []int) Traces {
	t.Processes = slices.Sorted(slices.Values(pids))
	t.Processes = t.Processes[:min(len(pids), processesMax)]
	t.Users, t.Dirs = slices.Clone(t.Users), slices.Clone(t.Dirs)
	t.Outputs = slices.Clone(t.Outputs)
	inherited, _ := os.Getwd()
	for i, pid := range t.Processes {
		if uid := procinfo.User(pid); uid >= 0 && !slices.Contains(t.Users, uid) {
			t.Users = append(t.Users, uid)
		}
		if i >= workDirsMax || len(t.Dirs) >= processesMax {
			continue
		}
		if i == 0 { // a script may send the output of a later process to its state
			if file := procinfo.ErrorFile(pid); file != "" && !slices.Contains(t.Outputs, file) {
				t.Outputs = append(t.Outputs, file)
			}
		}
		if dir := procinfo.WorkDir(pid); dir != "" && dir != inherited && !slices.Contains(t.Dirs, dir) {
			t.Dirs = append(t.Dirs, dir)
		}
	}
	return t
}

// stateSearch is one look at an app.
type stateSearch struct {
	Definition
	traces  Traces
	outline systemdunit.Outline
	service trap.Service

	mounts  func() []procinfo.Mount // most looks find no file, and need none
	named   []string                // the data and the disks of the group
	covered []string                // the same with "disposable", and each path also without links
	doubted []string                // large places that had state, and in which a glance finds none
}

// MountTableOnce returns a value for Definition.MountTable.
func MountTableOnce() func() []procinfo.Mount {
	return sync.OnceValue(func() []procinfo.Mount { return procinfo.Mounts(procinfo.Self) })
}

func (d Definition) newStateSearch(t Traces, outline systemdunit.Outline) *stateSearch {
	s := &stateSearch{Definition: d, traces: t, outline: outline, service: trap.Find(append(slices.Clone(outline.Names), d.Unit)...)}
	if s.mounts = d.MountTable; s.mounts == nil {
		s.mounts = MountTableOnce()
	}
	paths := []string{d.NodeDir}
	for _, app := range d.mates() {
		s.named = append(s.named, dirsOf(app)...)
		paths = append(paths, dirsOf(config.App{Data: app.Disposable})...)
	}
	for _, each := range slices.Concat(s.named, paths, s.service.Scratch(), t.Outputs) {
		if each != "" {
			s.covered = append(s.covered, each, disk.WithoutLinks(each))
		}
	}
	return s
}

// mates returns the app and the rest of its group. A job may use the data of the app that it follows.
func (d Definition) mates() []config.App {
	all := []config.App{d.App}
	for _, name := range slices.Concat(d.Config.Together(d.Name), d.With, d.Beside) {
		if app, ok := d.Config.App(name); ok && name != d.Name {
			all = append(all, *app)
		}
	}
	return all
}

// stays reports whether a path without links would stay behind. It does not touch the path, which may be on a disk of the app.
func (s *stateSearch) stays(file string) bool {
	on := procinfo.MountAt(s.mounts(), file)
	mayBeAttached := on.Path != "/" && disks{s.Definition}.groupMayAttach()
	return !within(s.covered, file) && on.IsLocalDisk() && !mayBeAttached
}

func within(dirs []string, file string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return appdata.Contains(dir, file) })
}

// find returns trap.App.State, without that of the table of services. A place that had state keeps it until a look has seen all of it.
func (s *stateSearch) find(ctx context.Context) []string {
	seen, kept := s.look(ctx)
	for _, place := range kept {
		if target := disk.WithoutLinks(place); !overlaps(seen, target) && storage.IsLocalDir(target) {
			s.doubted = append(s.doubted, target)
		}
	}
	if len(s.doubted) > 0 && !s.OnlyGlances && ctx.Err() == nil {
		var seenFar []string
		seenFar, kept = s.look(ctx)
		seen = append(seen, seenFar...) // the second look may run out of time
	}
	for _, dir := range seen {
		kept = append(kept, strings.Replace(dir, "/var/lib/private/", "/var/lib/", 1)) // the key names the link of DynamicUser=
	}
	return kept
}

func overlaps(dirs []string, dir string) bool {
	return slices.ContainsFunc(dirs, func(each string) bool { return appdata.Contains(each, dir) || appdata.Contains(dir, each) })
}

// look returns where it sees state, and the earlier places that it can't clear.
func (s *stateSearch) look(ctx context.Context) (seen, kept []string) {
	sight := trap.Sight{Since: s.traces.Since, Named: s.named, Open: s.openFiles()}
	for _, dir := range s.outline.StateDirs {
		if target := disk.WithoutLinks(dir); !within(s.covered, dir) && !within(s.covered, target) && storage.IsLocalDir(dir) {
			sight.Trees = append(sight.Trees, s.read(ctx, trap.Tree{Dir: dir, Claim: trap.Declared}, nil, nil))
		}
	}
	if s.traces.Thorough {
		sight.Trees = append(sight.Trees, s.linkedTrees(ctx)...)
		sight.Trees = append(sight.Trees, s.otherTrees(ctx)...)
	}
	for _, place := range s.traces.Found { // a file need not be open at each look
		target := disk.WithoutLinks(place)
		if !filepath.IsAbs(place) || within(s.covered, place) || !s.stays(target) {
			continue
		}
		tree, isKept := s.lookAgain(ctx, target)
		sight.Trees = append(sight.Trees, tree)
		if isKept {
			kept = append(kept, place)
		}
	}
	return sight.State(), kept
}

// lookAgain reads a place that had state. A partial look keeps it.
func (s *stateSearch) lookAgain(ctx context.Context, place string) (_ trap.Tree, isKept bool) {
	info, err := os.Stat(place)
	switch {
	case errors.Is(err, fs.ErrNotExist), errors.Is(err, syscall.ENOTDIR):
		return trap.Tree{}, false
	case err != nil:
		return trap.Tree{}, true
	case !info.IsDir():
		return trap.Tree{}, hasContent(info)
	}
	tree := s.read(ctx, trap.Tree{Dir: place}, nil, nil)
	return tree, tree.IsPartial
}

// HasOpenState reports whether the app writes to state outside these directories. It asks neither systemd nor Docker.
func (w Workload) HasOpenState(pids []int, known []string) bool {
	var tables procinfo.MountTables
	writes := func(pid int) bool { return len(procinfo.WrittenFiles(pid, &tables, map[string]bool{})) > 0 }
	if !slices.ContainsFunc(pids, writes) { // most commands end here
		return false
	}
	s := w.def.newStateSearch(Traces{Processes: pids}, systemdunit.Outline{})
	for _, dir := range known {
		s.covered = append(s.covered, disk.WithoutLinks(dir))
	}
	return len(trap.Sight{Open: s.openFiles()}.State()) > 0
}

func (s *stateSearch) openFiles() (all []trap.File) {
	var tables procinfo.MountTables
	seen := map[string]bool{}
	for _, pid := range s.traces.Processes {
		for _, f := range procinfo.WrittenFiles(pid, &tables, seen) {
			paths := f.PathsIn(s.mounts())
			isCovered := slices.ContainsFunc(paths, func(file string) bool { return within(s.covered, file) })
			if f.IsOutput || len(paths) == 0 || isCovered || !s.stays(paths[0]) {
				continue
			}
			if info, err := os.Lstat(paths[0]); err == nil && hasContent(info) {
				all = append(all, trap.File{Path: paths[0]})
			}
		}
	}
	return all
}

func hasContent(info fs.FileInfo) bool { return info.Mode().IsRegular() && info.Size() > 0 }

// linkedTrees reads the directories to which the data has links, such as PostgreSQL's tablespaces. They must belong to
// the user that has the link's own directory. A link of root usually leads to the files of a package.
func (s *stateSearch) linkedTrees(ctx context.Context) (all []trap.Tree) {
	for _, link := range s.traces.links {
		dir := disk.WithoutLinks(link)
		if !s.maySearch(dir) {
			continue
		}
		target, err := os.Stat(dir)
		parent, parentErr := os.Stat(filepath.Dir(link))
		if err != nil || parentErr != nil || !target.IsDir() {
			continue
		}
		if uid := disk.Owner(target); uid == disk.Owner(parent) && trap.MayBeOwnUser(uid) {
			all = append(all, s.read(ctx, trap.Tree{Dir: dir, Claim: trap.Owned}, []int{uid}, nil))
		}
	}
	return all
}

// otherTrees reads the directories that the app's user owns, and those in which it works.
func (s *stateSearch) otherTrees(ctx context.Context) (all []trap.Tree) {
	if s.service.KnowsState() { // its user may have more instances, and its workers visit the directories of people
		return nil
	}
	users, owned := s.users()
	used := slices.Concat([]string{s.Dir, s.outline.WorkDir}, s.traces.Dirs, s.dirsInArguments(), s.dirsOfScripts())
	if len(owned) == 0 && !slices.ContainsFunc(used, s.maySearch) {
		return nil
	}
	ofJobs, ofOthers := s.pathsOfJobs(), s.namedByOthers()
	for _, dir := range slices.Concat(trap.Outermost(owned), used) {
		if !s.maySearch(dir) {
			continue
		}
		t := trap.Tree{Dir: disk.WithoutLinks(dir)}
		isRead := slices.ContainsFunc(all, func(earlier trap.Tree) bool { return appdata.Contains(earlier.Dir, t.Dir) })
		isOfOther := within(ofOthers, t.Dir) && !slices.Contains(used, dir)
		if isRead || isOfOther || isHomeOfPerson(t.Dir) {
			continue
		}
		if slices.Contains(owned, dir) {
			t.Claim = trap.Owned
		}
		all = append(all, s.read(ctx, t, users, ofJobs))
	}
	return all
}

// dirsInArguments returns the directories that the app's arguments and variables name, and those of such databases.
func (s *stateSearch) dirsInArguments() (dirs []string) {
	words := slices.Concat(s.Command, slices.Concat(s.outline.Commands...), s.outline.Env, slices.Sorted(maps.Values(s.Env)))
	for _, word := range words {
		path := filepath.Clean(word[strings.LastIndex(word, "=")+1:])
		if trap.IsDatabase(path) {
			path = filepath.Dir(strings.TrimPrefix(path, "sqlite:"))
		} else if trap.IsInstalledDir(path) {
			continue
		}
		if s.maySearch(path) && storage.IsLocalDir(path) {
			dirs = append(dirs, path)
		}
	}
	return dirs
}

// dirsOfScripts returns where the app's scripts write. A command of root may also have a directory with the app's name.
func (s *stateSearch) dirsOfScripts() (dirs []string) {
	scripts := slices.Concat(s.Scripts(s.Dir, s.Command), s.Scripts(s.outline.WorkDir, s.outline.Commands...))
	for _, script := range slices.Concat(scripts, s.Command, slices.Concat(s.outline.Commands...)) { // an argument may be a script
		dirs = append(dirs, config.DirsWrittenBy(script)...)
	}
	if len(s.Command) > 0 {
		dirs = append(dirs, filepath.Join("/var/lib", string(s.Name)))
	}
	return slices.DeleteFunc(dirs, func(dir string) bool {
		return trap.IsInstalledDir(dir) || !s.maySearch(dir) || !storage.IsLocalDir(dir)
	})
}

func (s *stateSearch) maySearch(dir string) bool {
	if !filepath.IsAbs(dir) || trap.IsSystemDir(dir) || trap.IsScratch(dir) || !s.stays(dir) {
		return false
	}
	target := disk.WithoutLinks(dir)
	return !trap.IsSystemDir(target) && !trap.IsScratch(target) && s.stays(target)
}

func isHomeOfPerson(dir string) bool {
	return filepath.Dir(dir) == "/home" && slices.ContainsFunc(trap.Histories(), func(name string) bool { return !disk.Missing(filepath.Join(dir, name)) })
}

// read adds the files of these users to a tree. Without users, it takes all files.
func (s *stateSearch) read(ctx context.Context, t trap.Tree, users []int, ofJobs []string) trap.Tree {
	target := disk.WithoutLinks(t.Dir)
	isMount := func(dir string) bool {
		return slices.ContainsFunc(s.mounts(), func(m procinfo.Mount) bool { return m.Path == dir })
	}
	reach := storage.Near()
	if overlaps(s.doubted, target) {
		reach = storage.Far()
	}
	t.IsPartial = !storage.Explore(ctx, []string{t.Dir}, reach, func(file string, entry fs.DirEntry) (enter bool) {
		real := target + strings.TrimPrefix(file, t.Dir)
		if within(s.covered, file) || within(s.covered, real) || isMount(real) && !s.stays(real) {
			return false
		}
		if entry.IsDir() {
			t.HasProgram = t.HasProgram || trap.IsProgramDir(entry.Name())
			return !trap.MaySkip(entry.Name())
		}
		info, err := entry.Info()
		if err == nil && hasContent(info) {
			isForeign := users != nil && !slices.Contains(users, disk.Owner(info))
			if within(ofJobs, real) && !trap.IsDatabase(file) { // a backup may have the app's directory as its own
				isForeign = true
			}
			t.Files = append(t.Files, trap.File{Path: file, Mode: info.Mode(), Changed: info.ModTime(), IsForeign: isForeign})
		}
		return false
	})
	return t
}

// users returns the users under whom the app runs, and the directories of those that it has for itself.
func (s *stateSearch) users() (all []int, owned []string) {
	all = slices.Clone(s.traces.Users)
	own := slices.DeleteFunc(slices.Clone(all), func(uid int) bool { return !trap.IsServiceUser(uid) })
	if uid := uidOf(s.userName()); uid >= 0 {
		all = append(all, uid)
		if trap.MayBeOwnUser(uid) {
			own = append(own, uid)
		}
	} else {
		all = append(all, os.Geteuid())
	}
	if uid := uidOf(s.serviceName()); trap.IsServiceUser(uid) { // a service that root starts may become that user later
		all = append(all, uid)
		own = append(own, uid)
	}
	for _, uid := range slices.Compact(slices.Sorted(slices.Values(own))) {
		if uid != os.Geteuid() { // the node's user has all apps, and may be a person
			owned = append(owned, s.ownedBy(uid)...)
		}
	}
	return all, owned
}

// userName returns the user that the app's settings name, or "". In a unit, the key "user" is only for the checks.
func (s *stateSearch) userName() string {
	if s.Unit != "" {
		return s.outline.User
	}
	return s.User
}

func (s *stateSearch) serviceName() string {
	name, _, _ := strings.Cut(strings.TrimSuffix(s.Unit, ".service"), "@")
	return name
}

// uidOf takes a name or a number. It returns -1 if there is no such user.
func uidOf(name string) int {
	if name == "" {
		return -1
	}
	if u, err := osuser.Lookup(name); err == nil {
		name = u.Uid
	}
	uid, err := strconv.Atoi(name)
	if err != nil {
		return -1
	}
	return uid
}

// ownedBy returns the user's home, and its directories in the usual places. If other programs have that user too,
// it returns only those with the app's name.
func (s *stateSearch) ownedBy(uid int) (dirs []string) {
	note := func(dir string) (isOwned bool) {
		if !s.maySearch(dir) {
			return false
		}
		info, err := os.Stat(dir)
		if err != nil || !info.IsDir() || disk.Owner(info) != uid {
			return false
		}
		dirs = append(dirs, dir)
		return true
	}
	if u, err := osuser.LookupId(strconv.Itoa(uid)); err == nil {
		note(u.HomeDir)
	}
	for _, parent := range trap.OwnedBelow() {
		for _, dir := range s.dirsIn(parent) {
			if !note(dir) && parent != "/" && !trap.IsSystemDir(dir) { // root often owns the first level, as in /opt/shop/data
				for _, inner := range s.dirsIn(dir) {
					note(inner)
				}
			}
		}
	}
	if len(dirs) > 0 && s.sharesUser(uid) {
		names := []string{string(s.Name), s.serviceName()}
		dirs = slices.DeleteFunc(dirs, func(dir string) bool { return !slices.Contains(names, filepath.Base(dir)) })
	}
	return dirs
}

// dirsMax keeps a search short. A directory with more names than this is no list of services.
const dirsMax = 256

func (s *stateSearch) dirsIn(parent string) (dirs []string) {
	if trap.IsScratch(parent) || !s.stays(disk.WithoutLinks(parent)) {
		return nil
	}
	for _, entry := range storage.FirstEntries(parent) {
		if entry.IsDir() && appdata.IsData(entry.Name()) && !strings.Contains(entry.Name(), ".set-aside-") && len(dirs) < dirsMax {
			dirs = append(dirs, filepath.Join(parent, entry.Name()))
		}
	}
	return dirs
}

// sharesUser reports whether another app, or another service that runs, has the same user.
func (s *stateSearch) sharesUser(uid int) bool {
	for _, app := range s.Config.Apps {
		if app.Name == s.Name || len(app.Command) == 0 && !app.Schedule.IsSet() {
			continue
		}
		name := app.User
		if app.Unit != "" {
			outline, _ := systemdunit.ReadOutline(app.Unit)
			name = outline.User
		}
		if uidOf(name) == uid {
			return true
		}
	}
	pids, _ := procinfo.All()
	return slices.ContainsFunc(pids, func(pid int) bool {
		if procinfo.User(pid) != uid {
			return false
		}
		cgroups, _ := procinfo.Cgroups(pid)
		unit := filepath.Base(cgroups[""])
		isOwn := unit == s.Unit || slices.Contains(s.outline.Names, unit) || slices.Contains(s.traces.Processes, pid)
		return !isOwn && strings.HasSuffix(unit, ".service") && !strings.HasPrefix(cgroups[""], "/user.slice/")
	})
}

// namedByOthers returns the data of the other apps, which may have the same user.
func (s *stateSearch) namedByOthers() (all []string) {
	for _, app := range s.Config.Apps {
		all = append(all, dirsOf(app)...)
		all = append(all, dirsOf(config.App{Data: app.Disposable})...)
	}
	return all
}

// output matches a path to which a command writes. Any other may be what a backup reads.
var output = regexp.MustCompile(`(?:>|\s-o|\s--output[= ])\s*["']?(/[\w.@/-]+)`)

// pathsOfJobs returns where jobs may write.
func (s *stateSearch) pathsOfJobs() (all []string) {
	for _, app := range s.Config.Apps {
		if !app.Schedule.IsSet() {
			continue
		}
		var outline systemdunit.Outline
		if app.Unit != "" && app.Compose == "" {
			outline, _ = systemdunit.ReadOutline(app.Unit)
		}
		all = append(all, app.Dir, outline.WorkDir)
		all = append(all, outline.StateDirs...)
		line := strings.Join(slices.Concat(app.Command, slices.Concat(outline.Commands...)), " ")
		for _, found := range output.FindAllStringSubmatch(line, -1) {
			all = append(all, filepath.Clean(found[1]))
		}
	}
	return slices.DeleteFunc(all, func(dir string) bool { return dir == "" || trap.IsSystemDir(dir) })
}
