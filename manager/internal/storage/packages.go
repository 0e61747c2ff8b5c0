package storage

// Which data has files of a package, and how does a copy keep out of the way of dpkg and rpm?

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/appdata"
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
	byPackage = listing{".list", `--queryformat=[%{=NAME}\t%{FILENAMES}\n]`}
)

// WithConffiles returns those directories in which a package has conffiles. It blocks if a disk hangs.
func WithConffiles(ctx context.Context, dirs []string) []string {
	return machinePackages.having(ctx, conffiles, dirs)
}

// having returns those directories that have a listed file. A listed directory, such as that of a database, does not count.
func (p packages) having(ctx context.Context, l listing, dirs []string) []string {
	if len(dirs) == 0 {
		return nil
	}
	type place struct{ dir, prefix string }
	var places []place
	for _, dir := range dirs {
		places = append(places, place{dir, filepath.Clean(dir) + "/"}, place{dir, disk.WithoutLinks(dir) + "/"})
	}
	found := map[string]bool{}
	p.list(ctx, l, func(_ string, path []byte) {
		for _, in := range places {
			if bytes.HasPrefix(path, []byte(in.prefix)) && !found[in.dir] {
				info, err := os.Stat(string(path))
				found[in.dir] = err == nil && !info.IsDir()
			}
		}
	})
	return slices.DeleteFunc(slices.Clone(dirs), func(dir string) bool { return !found[dir] })
}

// rpmMax limits a query, which may wait for the lock of an upgrade.
const rpmMax = 5 * time.Second

// list calls visit() for each path that it can read. It keeps none, because the lists have megabytes, and all apps may search at once.
func (p packages) list(ctx context.Context, l listing, visit func(pkg string, path []byte)) {
	scan := func(pkg string, r io.Reader) {
		for lines := bufio.NewScanner(r); lines.Scan(); {
			name, path, hasName := bytes.Cut(lines.Bytes(), []byte("\t"))
			if hasName {
				visit(string(name), path)
			} else {
				visit(pkg, lines.Bytes())
			}
		}
	}
	names, _ := filepath.Glob(filepath.Join(p.dpkgInfo, "*"+l.dpkgSuffix))
	for _, name := range names {
		if file, err := os.Open(name); err == nil {
			scan(name, file)
			_ = file.Close()
		}
	}
	if !slices.ContainsFunc(p.rpmDirs, hasRPMDatabase) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, rpmMax)
	defer cancel()
	rpm := exec.CommandContext(ctx, "rpm", "--query", "--all", l.rpmFlag)
	if output, err := rpm.StdoutPipe(); err == nil && rpm.Start() == nil {
		scan("", output)
		_ = rpm.Wait() // a part of the list is better than none
	}
}

var rpmDatabases = []string{"rpmdb.sqlite", "Packages", "Packages.db"}

func hasRPMDatabase(dir string) bool {
	return slices.ContainsFunc(rpmDatabases, func(name string) bool {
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
