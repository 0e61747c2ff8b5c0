package storage

// Which data has files of a package, and how does a copy keep out of the way of dpkg and rpm?

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/disk"
	"github.com/regent/regent/internal/policy/appdata"
	"github.com/regent/regent/internal/procinfo"
)

// packages are the package managers of a machine.
type packages struct {
	work     func() bool
	dpkgInfo string   // the directory with the lists of dpkg
	rpmDirs  []string // rpm is asked only if one of these has a database
}

var machinePackages = packages{procinfo.Unpacking, "/var/lib/dpkg/info", []string{"/var/lib/rpm", "/usr/lib/sysimage/rpm"}}

// listing names one kind of list for both package managers.
type listing struct{ dpkgSuffix, rpmFlag string }

var (
	allFiles  = listing{".list", "--list"}
	conffiles = listing{".conffiles", "--configfiles"}
)

// WithConffiles returns those directories in which a package has conffiles. It blocks if a disk hangs.
func WithConffiles(ctx context.Context, dirs []string) []string {
	return machinePackages.having(ctx, conffiles, dirs)
}

// having returns those directories that have a listed file. A listed directory, such as that of a database, does not count.
func (p packages) having(ctx context.Context, l listing, dirs []string) (found []string) {
	if len(dirs) == 0 {
		return nil
	}
	list := p.list(ctx, l)
	for _, dir := range dirs {
		if hasFileIn(list, filepath.Clean(dir)) || hasFileIn(list, disk.WithoutLinks(dir)) {
			found = append(found, dir)
		}
	}
	return found
}

func hasFileIn(list, dir string) bool {
	for file := range strings.SplitSeq(list, "\n") {
		if appdata.Contains(dir, file) && file != dir {
			if info, err := os.Stat(file); err == nil && !info.IsDir() {
				return true
			}
		}
	}
	return false
}

// rpmMax limits a query, which may wait for the lock of an upgrade.
const rpmMax = 5 * time.Second

// list returns one path in each line, as far as it can read them.
func (p packages) list(ctx context.Context, l listing) string {
	var all bytes.Buffer
	files, _ := filepath.Glob(filepath.Join(p.dpkgInfo, "*"+l.dpkgSuffix))
	for _, file := range files {
		text, _ := os.ReadFile(file)
		all.Write(text)
		all.WriteByte('\n')
	}
	if slices.ContainsFunc(p.rpmDirs, hasRPMDatabase) {
		ctx, cancel := context.WithTimeout(ctx, rpmMax)
		defer cancel()
		text, _ := exec.CommandContext(ctx, "rpm", "--query", "--all", l.rpmFlag).Output()
		all.Write(text)
	}
	return all.String()
}

func hasRPMDatabase(dir string) bool {
	return slices.ContainsFunc([]string{"rpmdb.sqlite", "Packages", "Packages.db"}, func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	})
}

// touch reports whether an upgrade is likely to change these directories. In /etc, scripts make many files that no list has.
func (p packages) touch(ctx context.Context, dirs []string) bool {
	inEtc := func(dir string) bool {
		return appdata.Contains("/etc", dir) || appdata.Contains("/etc", disk.WithoutLinks(dir))
	}
	return slices.ContainsFunc(dirs, inEtc) || len(p.having(ctx, allFiles, dirs)) > 0
}

// errPackagesBegan drops a fetched copy. Its plan would be outdated after the wait.
var errPackagesBegan = errors.New("dpkg or rpm has begun its work during the copy")

// checkPackages returns nil if the attempt may change the directories now, and errPackagesBegan if it should wait.
// It needs the turn.
func (a *attempt) checkPackages(ctx context.Context) error {
	now, wait := a.node.now(), &a.packagesWait
	wait.Note(now, a.node.packages.work())
	if !wait.Works() {
		a.isPackaged = nil
		return nil
	}
	if wait.HoldsAll(now, a.steering.Load().Round) {
		return errPackagesBegan
	}
	if a.isPackaged == nil {
		a.isPackaged = new(a.node.packages.touch(ctx, a.data.Paths))
	}
	if *a.isPackaged {
		return appdata.ErrPackages
	}
	return nil
}

const packagesEvery = 250 * time.Millisecond

// besidePackages calls makeCopy() when the package manager allows that, and again if one has begun before the commit.
func (a *attempt) besidePackages(ctx context.Context, makeCopy func(context.Context) error) error {
	for {
		err := a.checkPackages(ctx)
		a.awaitsPackages.Store(errors.Is(err, errPackagesBegan))
		if err == nil {
			err = makeCopy(ctx)
		}
		if !errors.Is(err, errPackagesBegan) {
			return err
		}
		if !async.Sleep(ctx, packagesEvery) {
			return ctx.Err()
		}
	}
}
