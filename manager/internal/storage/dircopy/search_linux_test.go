package dircopy

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/tests/kit/wait"
)

// matches returns what the pair's patterns match of databases.
func (p *pair) matches() (all []appdata.Match) {
	scope := Scope{Paths: []string{p.source}, Except: p.request.Targets[0].Except}
	new(Search).FindMatches(p.Context(), scope, func(m appdata.Match) { all = append(all, m) })
	return all
}

func TestNoPatternKeepsADatabaseOutOfTheCopy(t *testing.T) {
	t.Parallel()
	const segment = "00000000000000000042"
	for _, tt := range []struct{ patterns, matched, kept, leftOut string }{
		{"*.log", "my/ddl_recovery.log my/tc.log", "my/ibdata1", "my/error.log my/slow.log other/tc.log"},
		{"*.log !ddl_recovery.log", "", "ibdata1 ddl_recovery.log", "error.log"},
		{"/my/shop/ /my/blog/", "my/shop/t.ibd my/blog/t.frm", "my/ibdata1", "my/shop/notes"},
		{"/log/", "log/mysql-bin.000007 log/mysql-bin.index", "page", "log/error.log"},
		{"*.log", "t-0/" + segment + ".log t-1/" + segment + ".log", "t-0/" + segment + ".index", "server.log t-0/20270104.log"},
		{"*.log LOG*", "db/000003.log", "db/MANIFEST-000002 db/CURRENT", "db/LOG db/LOG.old db/2027-01-04.log"},
		{"*.aof *.log", "appendonlydir/a.1.incr.aof", "dump.rdb", "redis.log"},
		{"temp-* *.log", "", "dump.rdb", "temp-7.rdb redis.log"},
		{"16384* /pg/log/", "pg/base/5/16384 pg/base/5/16384.1", "pg/PG_VERSION", "pg/log/today.log"},
		{"/pg/", "pg/PG_VERSION pg/global/pg_control pg/pg_xact/0000", "page", "pg/log/today.log pg/postmaster.pid"},
		{"pgsql_tmp/ pg_stat_tmp/ *.log *.pid", "", "PG_VERSION base/5/1", "base/pgsql_tmp/x pg_stat_tmp/x log/a.log postmaster.pid"},
		{"*-wal", "a.sqlite-wal", "a.sqlite", ""},
		{"/cache/", "cache/[a],{b}/a.sqlite cache/[a],{b}/a.sqlite-journal", "page", "cache/image cache/[a],{b}/image"},
	} {
		p := newPair(t)
		p.leaveOut(strings.Fields(tt.patterns)...)
		for file := range strings.FieldsSeq(tt.matched + " " + tt.kept + " " + tt.leftOut) {
			content := []byte("1")
			if strings.HasSuffix(file, ".sqlite") {
				content = append([]byte(sqliteHeader), make([]byte, 512-len(sqliteHeader))...)
			}
			p.must(os.MkdirAll(filepath.Dir(filepath.Join(p.source, file)), 0o755))
			p.must(os.WriteFile(filepath.Join(p.source, file), content, 0o644))
		}
		matches := p.matches()
		if isRefused := slices.ContainsFunc(matches, func(m appdata.Match) bool { return !m.IsMissing }); isRefused != (tt.matched != "") {
			t.Errorf("%s: got %+v, want matches of %q", tt.patterns, matches, tt.matched)
		}
		p.leaveOut(p.request.Targets[0].Except.Sparing(matches).Texts()...)
		p.copy()
		got := strings.Fields(p.sh(`cd "$T"; find * -type f`))
		want := strings.Fields(tt.matched + " " + tt.kept)
		slices.Sort(got)
		slices.Sort(want)
		if !slices.Equal(got, want) {
			t.Errorf("%s: the copy has %q, want %q", tt.patterns, got, want)
		}
	}
}

func TestAFileThatADatabaseMakesLaterIsCopiedAtOnce(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.leaveOut("*.log")
	p.sh(`echo 1 >ibdata1`)
	p.leaveOut(p.request.Targets[0].Except.Sparing(p.matches()).Texts()...)
	p.sh(`echo 2 | tee ddl_recovery.log error.log`)
	p.copyAndList("ddl_recovery.log:2 ibdata1:1")
}

func TestOnlyAFileThatIsRewrittenInPlaceIsPresumedADatabase(t *testing.T) {
	t.Parallel()
	page := func(n int) []byte { return bytes.Repeat([]byte{byte(n)}, 4096) }
	for _, tt := range []struct {
		name  string
		size  int
		write func(f *os.File, n int, size int64) error
		want  bool
	}{
		{"pages", 1 << 20, func(f *os.File, n int, _ int64) error {
			_, err := f.WriteAt(page(n), 4096*int64(n))
			return err
		}, true},
		{"a header and a growing end", 1 << 20, func(f *os.File, n int, size int64) error {
			_, _ = f.WriteAt(page(n), size) // the next write fails too
			_, err := f.WriteAt(page(n), 0)
			return err
		}, true},
		{"a log", 1 << 20, func(f *os.File, n int, size int64) error {
			_, err := f.WriteAt(page(n)[:100], size)
			return err
		}, false},
		{"a log that is rotated once", 1 << 20, func(f *os.File, n int, size int64) error {
			if n == 2 {
				size = 0
				_ = f.Truncate(0) // the next write fails too
			}
			_, err := f.WriteAt(bytes.Repeat(page(n), 300), size)
			return err
		}, false},
		{"a replaced file", 1 << 20, func(f *os.File, n int, _ int64) error {
			_ = os.WriteFile(f.Name()+".new", bytes.Repeat(page(n), 256), 0o644) // the rename fails too
			return os.Rename(f.Name()+".new", f.Name())
		}, false},
		{"a small status", 100, func(f *os.File, n int, _ int64) error {
			_, err := f.WriteAt(page(n)[:100], 0)
			return err
		}, false},
	} {
		p := newPair(t)
		p.random("busy.log", tt.size)
		p.leaveOut("*.log")
		f, err := os.OpenFile(p.source+"/busy.log", os.O_RDWR, 0)
		p.must(err)
		defer release(f)
		var ofRewrites, ofMatches Search
		var path string
		var matches []appdata.Match
		for n := 1; n <= 4; n++ {
			time.Sleep(2 * tick)
			info, err := f.Stat()
			p.must(err)
			p.must(tt.write(f, n, info.Size()))
			path, matches = ofRewrites.FindRewritten(t.Context(), Scope{Paths: []string{p.source}}), nil
			ofMatches.FindMatches(t.Context(), Scope{Paths: []string{p.source}, Except: p.request.Targets[0].Except}, func(m appdata.Match) { matches = append(matches, m) })
		}
		if (path == f.Name()) != tt.want || (len(matches) == 1) != tt.want {
			t.Errorf("%s: got %q and %+v", tt.name, path, matches)
		}
	}
}

func TestOneSearchNoticesAFileThatIsBusyNow(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.random("store", 1<<20)
	f, err := os.OpenFile(p.source+"/store", os.O_RDWR, 0)
	p.must(err)
	defer release(f)
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	go func() {
		for n := byte(0); ctx.Err() == nil; n++ {
			_, _ = f.WriteAt([]byte{n}, 5000) // the test ends meanwhile
			time.Sleep(tick)
		}
	}()
	for _, inProcess := range []bool{false, true} {
		wait.For(t, "a new search finds the file", func() bool { // a busy machine may stall the writer
			return new(Search).FindRewritten(ctx, Scope{Paths: []string{p.source}, Runs: true, InProcess: inProcess}) == f.Name()
		})
	}
}

func TestTheDatabaseOfABlurredCopyIsKnownAfterABoot(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.copy()
	for _, db := range []Database{{appdata.Presumed, "/srv/store"}, {}, {}} {
		p.must(p.keeper.NoteDatabase(db))
		p.restart()
		if got := p.keeper.NotedDatabase(); got != db {
			t.Errorf("got %v, want %v", got, db)
		}
	}
}
