package workload

// Which files of an app would stay behind in a move? This file reads what it has open, and its trees. Package trap judges.

import (
	"context"
	"errors"
	"io/fs"
	"os"
	osuser "os/user"
	"path/filepath"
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
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
)

// Depth says how much a look for state reads.
type Depth int

// The depths.
const (
	Glance     Depth = iota // the top of each tree
	WholeTrees              // all of each tree
	BeforeMove              // also the whole machine, for the trees of the app's users
	ForApply                // also the size of each file
)

// userSearchMax is how long a look waits for UserDirs. The command for a move waits 2 s in all, and "regent apply" 5 s.
func (d Depth) userSearchMax() time.Duration {
	if d == ForApply {
		return 3 * time.Second
	}
	return time.Second
}

// Traces are what a node knows of an app's life on its machine. The zero value allows only a look at the table of services.
type Traces struct {
	Thorough  bool      // also read the app's trees
	Since     time.Time // the app has run here from then on
	Processes []int
	Users     []int          // of its processes, also of those that have ended
	Dirs      []string       // where its processes have worked
	Outputs   []string       // the files that have got their errors, and so are logs
	Found     policy.Unfiled // by the last look
	NamesRead *int           // gets the number of names that the look has read; may be nil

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
		// In a container, the number of a user means somebody else.
		hasOwn := func(kind string) bool {
			return procinfo.Namespace(pid, kind) != procinfo.Namespace(procinfo.Self, kind)
		}
		isContained := hasOwn("pid") && hasOwn("mnt")
		if uid := procinfo.User(pid); uid >= 0 && !isContained && !slices.Contains(t.Users, uid) {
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

	mounts    func() []procinfo.Mount // most looks find no file, and need none
	packages  func() *storage.PackageFiles
	ofJobs    func() []string
	covered   []string // what the keys of the group name, and each path also without links
	ofAllApps []string // the data and the disks of all apps, and the node's own directory

	sight  trap.Sight
	unread []string // the trees in which a limit has ended the search, or a directory can't be read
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
	s.packages = sync.OnceValue(storage.ReadPackageFiles)
	s.ofJobs = sync.OnceValue(s.dirsOfJobs)
	s.covered = withTargets(slices.Concat(d.FiledDirs(), []string{d.NodeDir}, s.service.Scratch(), t.Outputs))
	// What another service may lose, this one may need: nginx is also asked about the files of PHP. A job is never asked.
	s.ofAllApps = []string{d.NodeDir}
	for _, app := range d.Config.Apps {
		s.ofAllApps = append(s.ofAllApps, dirsOf(app)...)
		if app.Schedule.IsSet() {
			s.ofAllApps = append(s.ofAllApps, filedBy(app)...)
		}
	}
	s.ofAllApps = slices.DeleteFunc(s.ofAllApps, func(dir string) bool { return dir == "" })
	if d.UserDirs != nil && t.Thorough {
		s.ofAllApps = append(s.ofAllApps, d.UserDirs.targets(s.ofAllApps, s.isOnLocalDisk)...)
	}
	own := withTargets(dirsOf(config.App{Data: d.Data}))
	other := slices.DeleteFunc(slices.Clone(s.ofAllApps), func(dir string) bool { return slices.Contains(own, dir) })
	s.sight = trap.Sight{Since: t.Since, Users: s.users(), Own: own, Other: other}
	return s
}

func withTargets(paths []string) (all []string) {
	for _, each := range paths {
		if each != "" {
			all = append(all, each, disk.WithoutLinks(each))
		}
	}
	return slices.Compact(all)
}

// filedBy returns the paths in the keys data, mount and disposable.
func filedBy(app config.App) []string {
	return slices.Concat(dirsOf(app), dirsOf(config.App{Data: app.Disposable}))
}

// FiledDirs is filedBy for the app's group.
func (d Definition) FiledDirs() (all []string) {
	for _, app := range d.mates() {
		all = append(all, filedBy(app)...)
	}
	return all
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
	mayBeAttached := procinfo.MountAt(s.mounts(), file).Path != "/" && disks{s.Definition}.groupMayAttach()
	return !within(s.covered, file) && s.isOnLocalDisk(file) && !mayBeAttached
}

func (s *stateSearch) isOnLocalDisk(file string) bool {
	return procinfo.MountAt(s.mounts(), file).IsLocalDisk()
}

func within(dirs []string, file string) bool {
	return slices.ContainsFunc(dirs, func(dir string) bool { return appdata.Contains(dir, file) })
}

// find returns the places of the app. known has those of the table of services.
func (s *stateSearch) find(ctx context.Context, known []string) []trap.Place {
	var more []trap.Place
	var trees []trap.Tree
	for _, dir := range known {
		more = append(more, trap.Place{Path: dir, IsProven: true})
		if s.Depth == ForApply {
			trees = append(trees, trap.Tree{Dir: dir, Claim: trap.Declared})
		}
	}
	if s.traces.Thorough {
		trees = append(trees, s.trees(ctx)...)
	}
	doubted := s.addEarlier()
	for _, f := range s.openFiles() {
		s.sight.AddOpen(trees, f)
	}
	for _, p := range doubted {
		trees = append(trees, trap.Tree{Dir: disk.WithoutLinks(p.Dir), Claim: trap.Used})
	}
	for i, t := range trees {
		isDoubted := func(p policy.Place) bool { return appdata.Overlap(disk.WithoutLinks(p.Dir), t.Dir) }
		share, cancel := shareOf(ctx, len(trees)-i)
		isWhole := s.read(share, t, trees[:i], s.Depth > Glance || slices.ContainsFunc(doubted, isDoubted))
		cancel()
		if !isWhole {
			s.unread = append(s.unread, t.Dir)
		}
		for _, p := range doubted {
			if !isWhole && isDoubted(p) { // only a whole look forgets a place
				more = append(more, trap.Place{Path: disk.WithoutLinks(p.Dir), IsProven: p.IsProven})
			}
		}
	}
	places := s.sight.Places(more...)
	for i, p := range places {
		places[i].Path = strings.Replace(p.Path, "/var/lib/private/", "/var/lib/", 1) // the key names the link of DynamicUser=
	}
	return places
}

// shareOf keeps one large tree from taking the time of all that are left. Most trees are small, so it gets half.
func shareOf(ctx context.Context, treesLeft int) (context.Context, context.CancelFunc) {
	deadline, hasOne := ctx.Deadline()
	if !hasOne || treesLeft == 1 {
		return context.WithCancel(ctx)
	}
	return context.WithTimeout(ctx, time.Until(deadline)/2)
}

// addEarlier looks at one file of each earlier place, which is enough to keep it. It returns the places whose file has gone.
func (s *stateSearch) addEarlier() (doubted policy.Unfiled) {
	for _, p := range s.traces.Found {
		dir := disk.WithoutLinks(p.Dir)
		if !filepath.IsAbs(p.Dir) || within(s.covered, p.Dir) || !s.stays(dir) {
			continue
		}
		isFiled := within(s.covered, p.File) || !p.IsProven && within(s.ofAllApps, p.File)
		if appdata.Contains(dir, p.File) && !isFiled {
			if info, err := os.Lstat(p.File); err == nil && hasContent(info) {
				s.sight.AddEarlier(dir, fileOf(p.File, info), p.IsProven)
				continue
			}
		}
		info, err := os.Stat(dir)
		isGone := errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR) || err == nil && !info.IsDir()
		if !isGone {
			doubted = append(doubted, p)
		}
	}
	return doubted
}

// read adds the files of a tree that no package has brought. It reports whether it has seen all.
func (s *stateSearch) read(ctx context.Context, t trap.Tree, earlier []trap.Tree, isWhole bool) bool {
	skipped := slices.Clone(s.covered)
	if t.Claim != trap.Declared {
		skipped = append(skipped, s.ofAllApps...)
	}
	for _, e := range earlier {
		if e.Claim >= t.Claim {
			skipped = append(skipped, e.Dir)
		}
	}
	if within(skipped, t.Dir) {
		return true
	}
	visit := func(file string, entry fs.DirEntry) (enter bool) {
		if s.traces.NamesRead != nil {
			*s.traces.NamesRead++
		}
		switch {
		case slices.Contains(skipped, file), trap.IsOfLogin(entry.Name()):
		case entry.IsDir():
			return (!trap.NeverCounts(file) || trap.NeverCounts(t.Dir)) && s.stays(file) && !within(s.ofJobs(), file)
		case s.Depth != ForApply && s.sight.Knows(t, file), s.isOfPackage(file):
		default:
			if info, err := entry.Info(); err == nil && hasContent(info) {
				s.sight.Add(t, fileOf(file, info))
			}
		}
		return false
	}
	top, err := os.Lstat(t.Dir)
	if err != nil || top.Mode().Type() == fs.ModeSymlink { // only a link that can't be followed is left
		return errors.Is(err, fs.ErrNotExist)
	}
	if !top.IsDir() { // a loose file in a shared directory
		visit(t.Dir, fs.FileInfoToDirEntry(top))
		return true
	}
	if within(s.ofJobs(), t.Dir) {
		return true
	}
	reach := storage.Nearest()
	if isWhole {
		reach = storage.Whole()
	}
	return storage.Explore(ctx, []string{t.Dir}, reach, visit)
}

func (s *stateSearch) isOfPackage(file string) bool {
	const headSize = 4096 // has the title of a page
	return s.packages().Has(file) || trap.IsWelcomePage(file, func() []byte { return storage.ReadBeginning(file, headSize) })
}

func fileOf(path string, info fs.FileInfo) trap.File {
	f := trap.File{Path: path, Size: info.Size(), Owner: disk.Owner(info), Changed: info.ModTime()}
	if trap.IsDatabase(path) {
		f.Born = disk.Born(path)
	}
	return f
}

// FileIn returns one file that this machine has in some places, and that no package has brought, or "".
// It reads more than a glance only if this node has recorded the place, and the recorded file has gone.
func (w Workload) FileIn(places policy.Unfiled, areOwn bool) string {
	ctx, cancel := context.WithTimeout(context.Background(), trapSearchMax)
	defer cancel()
	s := w.def.newStateSearch(Traces{Found: places}, systemdunit.Outline{})
	for _, p := range s.addEarlier() {
		s.read(ctx, trap.Tree{Dir: disk.WithoutLinks(p.Dir), Claim: trap.Declared}, nil, areOwn)
	}
	if found := s.sight.Places(); len(found) > 0 {
		return found[0].Files[0]
	}
	return ""
}

// HasOpenState reports whether the app writes to a file that the last look does not account for. It asks neither systemd nor Docker.
func (w Workload) HasOpenState(pids []int, known Traces) bool {
	var tables procinfo.MountTables
	writes := func(pid int) bool { return len(procinfo.WrittenFiles(pid, &tables, map[string]bool{})) > 0 }
	if !slices.ContainsFunc(pids, writes) { // most commands end here
		return false
	}
	s := w.def.newStateSearch(Traces{Processes: pids, Outputs: known.Outputs}, systemdunit.Outline{})
	return slices.ContainsFunc(s.openFiles(), func(f trap.File) bool {
		return !slices.ContainsFunc(known.Found, func(p policy.Place) bool {
			return appdata.Contains(disk.WithoutLinks(p.Dir), f.Path) && (p.IsProven || trap.IsScratchFile(f.Path))
		})
	})
}

func (s *stateSearch) openFiles() (all []trap.File) {
	var tables procinfo.MountTables
	seen := map[string]bool{}
	for _, pid := range s.traces.Processes {
		for _, f := range procinfo.WrittenFiles(pid, &tables, seen) {
			paths := f.PathsIn(s.mounts())
			if f.IsOutput || !s.needsAnswer(paths) {
				continue
			}
			if info, err := os.Lstat(paths[0]); err == nil && hasContent(info) {
				all = append(all, fileOf(paths[0], info))
			}
		}
	}
	return all
}

// needsAnswer takes all the paths under which this machine shows one open file.
func (s *stateSearch) needsAnswer(paths []string) bool {
	isCovered := slices.ContainsFunc(paths, func(file string) bool { return within(s.covered, file) })
	if len(paths) == 0 || isCovered {
		return false
	}
	if s.service.KnowsState() && trap.IsScratchFile(paths[0]) { // the table has the answer to that question
		return false
	}
	return !trap.NeverCounts(paths[0]) && s.stays(paths[0])
}

func hasContent(info fs.FileInfo) bool { return info.Mode().IsRegular() && info.Size() > 0 }

// users returns the users under whom the app runs.
func (s *stateSearch) users() []int {
	uid := uidOf(s.userName())
	if uid < 0 {
		uid = os.Geteuid()
	}
	return append(slices.Clone(s.traces.Users), uid)
}

// userName returns the user that the app's settings name, or "". In a unit, the key "user" is only for the checks.
func (s *stateSearch) userName() string {
	if s.Unit != "" {
		return s.outline.User
	}
	return s.User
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
