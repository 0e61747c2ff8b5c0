package storage

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/tests/kit/bubble"
)

// withPackage returns a machine whose package has a conffile in conf, a plain file in www, and only the directory db.
func withPackage(t *testing.T) (p packages, conf, www, db string) {
	conf, www, db, p.dpkgInfo = t.TempDir(), t.TempDir(), t.TempDir(), t.TempDir()
	must(t, os.Mkdir(db+"/main", 0o700))
	for file, text := range map[string]string{
		conf + "/a.conf": "", www + "/index": "",
		p.dpkgInfo + "/demo.conffiles": conf + "/a.conf\n",
		p.dpkgInfo + "/demo.list":      conf + "/a.conf\n" + www + "/index\n" + db + "\n" + db + "/main\n",
	} {
		must(t, os.WriteFile(file, []byte(text), 0o600))
	}
	return p, conf, www, db
}

func TestWhichDataHasConffiles(t *testing.T) {
	p, conf, www, db := withPackage(t)
	link := filepath.Join(t.TempDir(), "link")
	must(t, os.Symlink(conf, link))
	if got := p.having(t.Context(), conffiles, []string{conf, www, db, link, conf + "x"}); !slices.Equal(got, []string{conf, link}) {
		t.Errorf("got %v", got)
	}
}

// All apps of a node may search at the same moment.
func TestTheSearchKeepsNoListInMemory(t *testing.T) {
	p, _, www, db := withPackage(t)
	list := strings.Repeat("/usr/share/doc/large/a-file-of-another-package\n", 200_000)
	must(t, os.WriteFile(p.dpkgInfo+"/big.list", []byte(list), 0o600))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	got := p.having(t.Context(), allFiles, []string{www, db})
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; used > uint64(len(list)) || !slices.Equal(got, []string{www}) {
		t.Errorf("got %v with %d bytes for a list of %d", got, used, len(list))
	}
}

func TestACopyWaitsForPackages(t *testing.T) {
	p, conf, www, db := withPackage(t)
	const grace, hour = appdata.PackagesGrace, time.Hour
	for _, tt := range []struct {
		name, dir    string
		works, waits time.Duration
		round        int64
		want         error
	}{
		{name: "no upgrade", dir: conf},
		{name: "a short upgrade", dir: db, works: 5 * time.Second, waits: 5 * time.Second},
		{name: "a database", dir: db, works: hour, waits: grace},
		{name: "the move of a database", dir: db, works: hour, round: 1},
		{name: "files of a package", dir: www, works: hour, waits: grace, want: appdata.ErrPackages},
		{name: "settings that no list has", dir: "/etc/regent-test", works: hour, waits: grace, want: appdata.ErrPackages},
		{name: "the move of conffiles", dir: conf, works: hour, round: 1, want: appdata.ErrPackages},
	} {
		bubble.Test(t, func(t *testing.T) {
			began := time.Now()
			p.work = func() bool { return time.Since(began) < tt.works }
			a := &attempt{Copier: &Copier{node: &Copies{born: began, packages: p}}, data: Data{Paths: []string{tt.dir}}}
			a.steering.Store(&appdata.Steering{Round: appdata.Round{ID: tt.round}})
			for _, waits := range []time.Duration{tt.waits, 0} { // only the first copy waits
				at, copies := time.Now(), false
				err := a.besidePackages(t.Context(), func(context.Context) error { copies = true; return nil })
				if !errors.Is(err, tt.want) || copies != (tt.want == nil) || time.Since(at) != waits {
					t.Errorf("%s: got %v after %v, want %v after %v; copied: %t", tt.name, err, time.Since(at), tt.want, waits, copies)
				}
			}
		})
	}
}

func TestNoCommitOnceAnUpgradeHasBegun(t *testing.T) {
	a := &attempt{Copier: newHolder(t).Copier}
	a.node.packages.work = func() bool { return true }
	if err := a.commit(t.Context(), fetching{}); !errors.Is(err, errPackagesBegan) {
		t.Errorf("got %v", err)
	}
}
