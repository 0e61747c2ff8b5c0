package workload

// Where on this machine does each user have files? One search serves all apps of a node.

import (
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/appdata/trap"
)

const (
	// An app makes its files in a directory that its user has already, and an admin makes one near the top.
	// So the whole disk needs a search only when somebody asks, and seldom in between.
	topSearchEvery   = 15 * time.Second
	wholeSearchEvery = 24 * time.Hour

	// A result counts as new for this many times as long as its search took. So a command that is repeated gets
	// the result for which it could not wait the first time.
	freshFactor = 5

	// siblingsMax is how many directories of one user a parent of root may have, before it stands for them.
	siblingsMax = 16
)

// UserDirs knows the outermost directories in which each user but root has files. The zero value is ready for any goroutine.
type UserDirs struct {
	mu       sync.Mutex
	found    userDirs
	topAt    time.Time
	search   <-chan struct{} // closed when the last whole search has ended
	began    time.Time
	freshFor time.Duration // after began

	resolved   map[string]string // see targets
	resolvedAt time.Time
}

// userDirs has directories, and files that lie loose in a shared directory.
type userDirs map[int]map[string]bool

// bounds keep a search out of some directories.
type bounds struct {
	mayEnter   func(dir string) bool
	disposable []string // they are often large, so their owner must stand for their files
}

// of returns the directories of some users. The search goes on after ctx has ended.
func (u *UserDirs) of(ctx context.Context, users []int, isAsked bool, b bounds) (dirs []string, isWhole bool) {
	search, needsTop := u.begin(isAsked, b)
	if needsTop || isAsked {
		u.explore(ctx, trap.UsualParents(), storage.Levels(2), false, b, userDirs{})
	}
	isWhole = async.Closed(search) || isAsked && async.Receive(ctx, search)
	u.mu.Lock()
	defer u.mu.Unlock()
	for _, uid := range users {
		dirs = slices.AppendSeq(dirs, maps.Keys(u.found[uid]))
	}
	return trap.Outermost(dirs), isWhole
}

// targets returns where those paths lead that have links. Each app asks for the paths of all others, so the answers are
// kept for a minute. It does not touch a share, because the one of another app may hang.
func (u *UserDirs) targets(paths []string, isLocal func(string) bool) (all []string) {
	u.mu.Lock()
	if time.Since(u.resolvedAt) > time.Minute {
		u.resolved = map[string]string{}
		u.resolvedAt = time.Now()
	}
	known := maps.Clone(u.resolved)
	u.mu.Unlock()

	for _, path := range paths {
		if known[path] == "" {
			known[path] = path
			if isLocal(path) {
				known[path] = disk.WithoutLinks(path)
			}
		}
		if known[path] != path {
			all = append(all, known[path])
		}
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	maps.Copy(u.resolved, known)
	return all
}

// begin starts a whole search if one is due.
func (u *UserDirs) begin(isAsked bool, b bounds) (search <-chan struct{}, needsTop bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	age := time.Since(u.began)
	isDue := age > wholeSearchEvery || isAsked && age > u.freshFor
	if u.search == nil || async.Closed(u.search) && isDue {
		u.began = time.Now()
		u.search = async.Go(func() { u.searchWhole(b) })
	}
	needsTop = time.Since(u.topAt) > topSearchEvery
	if needsTop {
		u.topAt = time.Now()
	}
	return u.search, needsTop
}

// searchWhole asks for the owners of directories first, because those are few, and tell nearly all.
func (u *UserDirs) searchWhole(b bounds) {
	found := userDirs{}
	for _, withFiles := range []bool{false, true} {
		u.explore(context.Background(), []string{"/"}, storage.Whole(), withFiles, b, found)
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.found = found
	u.freshFor = freshFactor * time.Since(u.began)
}

// explore adds to found, and at once to what other goroutines see.
func (u *UserDirs) explore(ctx context.Context, tops []string, reach storage.Reach, withFiles bool, b bounds, found userDirs) {
	tops = slices.DeleteFunc(tops, func(top string) bool { return top != "/" && !b.mayEnter(top) })
	storage.Explore(ctx, tops, reach, func(path string, entry fs.DirEntry) (enter bool) {
		isWanted := withFiles && entry.Type().IsRegular()
		if entry.IsDir() {
			isWanted = b.mayEnter(path)
		}
		if !isWanted {
			return false
		}
		info, err := entry.Info()
		if err != nil {
			return false
		}
		uid := disk.Owner(info)
		if uid == 0 {
			const othersMayEnter = 0o011
			return entry.IsDir() && info.Mode()&othersMayEnter != 0 && !isOtherSystem(path)
		}
		if parent := filepath.Dir(path); !entry.IsDir() && !found.has(uid, parent) && !trap.IsSharedDir(parent) {
			path = parent
		}
		if found.add(uid, path) {
			u.share(uid, path)
		}
		return !slices.Contains(b.disposable, path)
	})
}

// isOtherSystem reports whether a directory has a chroot, or the backup of a machine. The numbers of its users mean others here.
func isOtherSystem(dir string) bool {
	_, err := os.Lstat(dir + "/usr/lib/os-release")
	return err == nil
}

func (u *UserDirs) share(uid int, path string) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.found == nil {
		u.found = userDirs{}
	}
	u.found.add(uid, path)
}

func (d userDirs) has(uid int, path string) bool {
	for ; path != "/" && path != "."; path = filepath.Dir(path) {
		if d[uid][path] {
			return true
		}
	}
	return false
}

// add reports whether the path is new.
func (d userDirs) add(uid int, path string) bool {
	if d.has(uid, path) {
		return false
	}
	if d[uid] == nil {
		d[uid] = map[string]bool{}
	}
	d[uid][path] = true
	parent := filepath.Dir(path)
	siblings := slices.DeleteFunc(slices.Collect(maps.Keys(d[uid])), func(other string) bool { return filepath.Dir(other) != parent })
	if len(siblings) > siblingsMax && !trap.IsSharedDir(parent) {
		for _, sibling := range siblings {
			delete(d[uid], sibling)
		}
		d.add(uid, parent)
	}
	return true
}
