package workload

// In which directories may an app have files?

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
)

// trees returns the directories to read, without links. Of two that are the same, the one with the stronger claim comes first.
func (s *stateSearch) trees(ctx context.Context) (all []trap.Tree) {
	add := func(claim trap.Claim, dirs ...string) {
		for _, dir := range dirs {
			target := disk.WithoutLinks(dir)
			isNew := !slices.ContainsFunc(all, func(t trap.Tree) bool { return within([]string{t.Dir}, target) && t.Claim >= claim })
			if isNew && filepath.IsAbs(dir) && !within(s.covered, dir) && s.stays(target) {
				all = append(all, trap.Tree{Dir: target, Claim: claim})
			}
		}
	}
	add(trap.Declared, s.outline.StateDirs...)
	add(trap.Owned, s.linkedDirs()...)
	if s.service.KnowsState() { // its user may have more instances, and its workers visit the directories of people
		return all
	}
	add(trap.Declared, s.ofAppAlone(s.outline.Writable...)...)
	add(trap.Declared, s.ofAppAlone(s.packagePaths()...)...)
	add(trap.Owned, s.dirsOfUsers(ctx)...)
	if s.IsNew { // later, the files of its program would be an alarm that the admin has never been asked about
		add(trap.Owned, s.ofAppAlone(s.Dir, s.outline.WorkDir)...)
	}
	add(trap.Used, s.ofAppAlone(slices.Concat([]string{s.Dir, s.outline.WorkDir}, s.traces.Dirs, s.dirsInArguments(), s.dirsOfScripts())...)...)
	return all
}

// ofAppAlone leaves out what is no directory, and those of the system, of settings, and of other apps.
func (s *stateSearch) ofAppAlone(paths ...string) []string {
	return slices.DeleteFunc(slices.Clone(paths), func(dir string) bool {
		if !filepath.IsAbs(dir) || trap.IsSharedDir(dir) || trap.IsInstalledDir(dir) || !s.mayEnter(dir) {
			return true
		}
		target := disk.WithoutLinks(dir)
		return trap.IsSharedDir(target) || !s.mayEnter(target) || !storage.IsLocalDir(target)
	})
}

// mayEnter reports whether a search by owner may read a directory without links. It does not touch that.
func (s *stateSearch) mayEnter(dir string) bool {
	return !trap.NeverCounts(dir) && !trap.IsOfSystem(dir) && !within(s.ofAllApps, dir) && s.isOnLocalDisk(dir)
}

func (s *stateSearch) packagePaths() []string {
	if s.outline.File == "" {
		return nil
	}
	return s.packages().BesideUnit(s.outline.File)
}

// settingsDirs returns the directories that the unit's package has in /etc for itself, which have its name.
func (s *stateSearch) settingsDirs() []string {
	return slices.DeleteFunc(slices.Clone(s.packagePaths()), func(dir string) bool {
		return filepath.Dir(dir) != "/etc" || !strings.HasPrefix(s.Unit, filepath.Base(dir)) || !storage.IsLocalDir(dir)
	})
}

// dirsOfUsers leaves out root, and the node's user, who has all apps and may be a person.
func (s *stateSearch) dirsOfUsers(ctx context.Context) []string {
	users := slices.DeleteFunc(s.users(), func(uid int) bool { return uid == 0 || uid == os.Geteuid() })
	if len(users) == 0 || s.UserDirs == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, s.Depth.userSearchMax())
	defer cancel()
	aliases := procinfo.BoundElsewhere(s.mounts(), func(target string) bool { return !trap.NeverCounts(target) && !trap.IsOfSystem(target) })
	b := bounds{mayEnter: func(dir string) bool { return s.mayEnter(dir) && !slices.Contains(aliases, dir) }}
	for _, app := range s.Config.Apps {
		b.disposable = append(b.disposable, dirsOf(config.App{Data: app.Disposable})...)
	}
	dirs, isWhole := s.UserDirs.of(ctx, users, s.Depth >= BeforeMove, b)
	if !isWhole {
		s.unread = append(s.unread, "/")
	}
	return slices.DeleteFunc(dirs, func(dir string) bool { return !s.mayEnter(dir) })
}

// linkedDirs returns the directories to which the data has links, such as PostgreSQL's tablespaces. They must belong to
// the user that has the link's own directory. A link of root usually leads to the files of a package.
func (s *stateSearch) linkedDirs() (all []string) {
	for _, link := range s.traces.links {
		if len(s.ofAppAlone(disk.WithoutLinks(link))) == 0 {
			continue
		}
		target, err := os.Stat(link)
		parent, parentErr := os.Stat(filepath.Dir(link))
		if err == nil && parentErr == nil && disk.Owner(target) == disk.Owner(parent) && disk.Owner(target) != 0 {
			all = append(all, disk.WithoutLinks(link))
		}
	}
	return all
}

// dirsInArguments returns the paths that the app's arguments and variables name, and the directories of such databases.
func (s *stateSearch) dirsInArguments() (dirs []string) {
	words := slices.Concat(s.Command, slices.Concat(s.outline.Commands...), s.outline.Env, slices.Sorted(maps.Values(s.Env)))
	for _, word := range words {
		path := filepath.Clean(word[strings.LastIndex(word, "=")+1:])
		if trap.IsDatabase(path) {
			path = filepath.Dir(strings.TrimPrefix(path, "sqlite:"))
		}
		dirs = append(dirs, path)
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
	return dirs
}

// dirsOfJobs returns where jobs keep their files. They may have the app's user.
func (s *stateSearch) dirsOfJobs() (all []string) {
	for _, app := range s.Config.Apps {
		isUnit := app.Unit != "" && app.Compose == ""
		if !isUnit || !app.Schedule.IsSet() {
			continue
		}
		outline, isRead := systemdunit.ReadOutline(app.Unit)
		if !isRead {
			continue // that costs only one more question
		}
		all = append(all, outline.StateDirs...)
	}
	return slices.DeleteFunc(all, func(dir string) bool { return slices.Contains(s.outline.StateDirs, dir) })
}
