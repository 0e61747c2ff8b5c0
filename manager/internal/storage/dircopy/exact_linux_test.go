package dircopy

import (
	"encoding/binary"
	"os"
	"slices"
	"sync"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/tests/kit/scope"
)

// acl lets one more user and one more group read.
func acl(user, group uint32) []byte {
	data := binary.LittleEndian.AppendUint32(nil, 2)
	const nobody = 1<<32 - 1
	for _, e := range [][3]uint32{{1, 7, nobody}, {2, 4, user}, {4, 5, nobody}, {8, 4, group}, {16, 5, nobody}, {32, 0, nobody}} {
		data = binary.LittleEndian.AppendUint32(data, e[0]|e[1]<<16)
		data = binary.LittleEndian.AppendUint32(data, e[2])
	}
	return data
}

func TestACopyIsExact(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir -p d/e/lost+found d.x empty ro lost+found; echo 1 >d/e/f; echo 2 >one; ln one d/two; echo 3 >ro/f; chmod 555 ro
		ln -s /nowhere abs; ln -s ../../.. d/up; mkfifo fifo; truncate -s 8M holes; echo >>holes; echo >.regent-stamp-other`)
	for _, name := range []string{"new\nline", "#x", ";x", "-x", " x ", "*", "[a]", `back\slash`, "\xff\xfe", "d/.regent-stamp-x", "..."} {
		p.random(name, 10)
	}
	for _, name := range []string{"/", "/d", "/d/e/f"} {
		p.must(unix.Setxattr(p.source+name, "user.note", []byte(p.source), 0))
		p.must(unix.Setxattr(p.source+name, "system.posix_acl_access", acl(1, 54321), 0))
	}
	p.must(unix.Setxattr(p.source, "system.posix_acl_default", acl(2, 2), 0))
	if os.Geteuid() == 0 {
		p.sh(`chown -h 1:2 . abs d; chown 54321:54322 one; chmod 6755 one; mknod null c 1 3`)
	}
	p.copyExactly()
	p.sh(`cd "$T"; test ! -e lost+found; test ! -e .regent-stamp-other; test $(stat -c %a ..) = 755
		test "$(stat -c %y .)" = "$(stat -c %y "$S")"; test $(stat -c %u:%g:%a .regent-stamp-web) = $(stat -c %u:%g:644 .)`)

	for _, script := range []string{
		`echo 4 >d/e/f; echo 5 >ro/f; chmod 600 holes; ln -sfn /else abs`,
		`mv d moved; chmod 2750 .`,
		`cp -a one new; mv new one`,
		`ln -f one moved/two; rm abs fifo; mkdir abs; echo >abs/f; chmod 755 ro; rm -r ro; ln -s abs ro; rmdir empty; echo >empty`,
		`touch -r one "$B/time"; echo 9 >one; touch -r "$B/time" one`,
	} {
		t.Log(script)
		old := p.describe(p.target)
		p.sh(script)
		f, err := p.fetch()
		p.must(err)
		p.expect(p.target, old)
		p.must(p.commit(f, "stamp"))
		p.expect(p.target, p.describe(p.source))
	}
	for _, name := range []string{"/", "/moved", "/moved/e/f"} {
		p.must(unix.Removexattr(p.source+name, "user.note"))
		p.must(unix.Removexattr(p.source+name, "system.posix_acl_access"))
	}
	p.copyExactly()
	p.sh(`test $(stat -c %b "$T/holes") -lt 100`)
}

func TestOnlyChangesAreFetched(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir d; echo >d/f; ln d/f g`)
	p.random("large", 2<<20)
	p.copy()
	p.sh(`echo more >>large; truncate -s 8M holes`)
	p.copyExactly()
	if p.received > 100<<10 {
		t.Errorf("5 new bytes and a hole took %d", p.received)
	}
	p.sh(`echo >.regent-stamp-web`)
	p.restart()
	f, err := p.fetch()
	p.must(err)
	p.must(p.commit(f, "newer"))
	if stamp := p.sh(`cat "$T"/.regent-stamp-*`); p.received != 0 || stamp != "newer" {
		t.Errorf("without a change, rsync got %d bytes, and the stamp is %q", p.received, stamp)
	}

	inode := p.sh(`mv "$S" "$S.old"; cp -a "$S.old" "$S"; stat -c %i "$T/large"`)
	p.copyExactly()
	if p.sh(`stat -c %i "$T/large"`) != inode {
		t.Error("the same file from a new holder was written again")
	}
}

func TestTopOnlyWithoutAStamp(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`echo >f`)
	p.copy()
	p.sh(`chmod 710 .`)
	p.sources[0].TopOnly = true
	f, err := p.fetch()
	p.must(err)
	p.must(f.Commit(stampName, [][]byte{nil}))
	p.must(p.keeper.Tidy(t.Context()))
	if got := p.sh(`stat -c %a "$T"; ls -A "$T"`); got != "710" {
		t.Errorf("got %q", got)
	}
}

func (p *pair) mapFile(name string) []byte {
	f, err := os.OpenFile(p.source+"/"+name, os.O_RDWR, 0)
	p.must(err)
	defer release(f)
	memory, err := unix.Mmap(int(f.Fd()), 0, 4096, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED|unix.MAP_POPULATE)
	p.must(err)
	return memory
}

func (p *pair) checkWritesThroughMemory() {
	p.random("m", 4096)
	memory := p.mapFile("m")
	for range 2 {
		memory[0]++
		p.copyExactly()
	}
	memory[0]++
	p.must(unix.Munmap(memory))
	p.copyExactly()

	memory = p.mapFile("m")
	memory[0]++
	p.must(unix.Munmap(memory))
	p.request.Last = true
	p.copyExactly()
}

func TestWritesThroughMemoryAreCopied(t *testing.T) {
	scope.Slow(t)
	newPair(t).checkWritesThroughMemory()
}

func TestAYoungFileIsComparedAgain(t *testing.T) {
	now := time.Unix(1000, 5e8)
	for _, c := range []struct {
		age         time.Duration
		step        step
		sumSuffices bool
	}{
		{tick, compare, false},
		{time.Second / 2, compare, false}, // a whole second
		{time.Second, compare, true},
		{time.Minute, keep, true},
	} {
		v := version{mode: unix.S_IFREG, ctime: now.Add(-c.age).UnixNano(), sum: 1}
		e := entry{theirs: v, ours: v}
		last := e
		last.theirs.traits = mappings{at: now}.doubts(found{version: v}, now)
		e.decide(last)
		if e.step != c.step || e.origin != copied || e.sumSuffices(last) != c.sumSuffices {
			t.Errorf("%+v: got %+v", c, e)
		}
	}
}

func TestRenamedFilesAreNotMissed(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir new cur; echo old >old0; mkdir dir; cp -p old0 dir/twin`)
	p.copy()
	p.sh(`echo mail >new/1; echo >gone; mkdir -p tmp/sub; echo x >tmp/sub/f; echo >kind`)
	once := sync.OnceFunc(func() { p.sh(`mv new/1 cur/1; rm gone kind; mv tmp final; mkdir kind; echo >kind/f`) })
	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame {
			once()
		}
	}
	p.copyExactly()

	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame || kind == listFrame {
			p.sh(`mv old* "$(echo old*)0"`)
		}
	}
	p.sh(`rm -r dir; echo >dir`)
	p.copy()
	p.sh(`grep old "$T"/old*`)
	p.request.Last = true
	p.expectFailure("keep vanishing")
	p.onFrame = nil
	p.copyExactly()
}

func TestADirectoryThatBecomesAFileDuringACopy(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir d; echo 1 >d/f`)
	p.copy()
	p.sh(`touch d`)
	once := sync.OnceFunc(func() { p.sh(`mv d e; echo >d`) })
	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame {
			once()
		}
	}
	p.copyExactly()
}

func TestAWalkNoticesARenameBehindIt(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`mkdir cur new; echo >new/1`)
	root, err := resolve(p.source, false)
	p.must(err)
	defer root.close()
	stirred, err := walk(root, skipping(), func(f found) error {
		if f.path == "new" {
			p.sh(`mv new/1 cur`)
		}
		return nil
	})
	if err != nil || !stirred {
		t.Errorf("got %v, %v", stirred, err)
	}
}

func TestDatabasesAreFound(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	for name, kind := range map[string]string{"any.name": "SQLite", "PG_VERSION": "PostgreSQL", "ibdata1": "MariaDB"} {
		p.sh(`rm -rf d; mkdir d; truncate -s 4096 a; printf 'SQLite format 3' >d/` + name + `; truncate -s 4096 d/*`)
		got, err := FindDatabase(t.Context(), p.source, appdata.Except{})
		if err != nil || got != (Database{kind, p.source + "/d/" + name}) {
			t.Errorf("%s: got %v, %v", name, got, err)
		}
		for range 2 {
			if got := p.copy().Database; got != (Database{kind, p.target + "/d/" + name}) {
				t.Errorf("%s: the copy has %v", name, got)
			}
		}
	}
	p.sh(`rm -r d`)
	if got := p.copy().Database; got != (Database{}) {
		t.Errorf("got %v", got)
	}
}

func TestAGoAppKeepsTheLocksOfItsDatabase(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	p.sh(`printf 'SQLite format 3' >db; truncate -s 4096 db`)
	f, err := os.OpenFile(p.source+"/db", os.O_RDWR, 0)
	p.must(err)
	defer release(f)
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	p.must(unix.FcntlFlock(f.Fd(), unix.F_SETLK, &lock))
	p.copy()
	got, err := FindDatabase(t.Context(), p.source, appdata.Except{})
	p.must(err)
	p.must(unix.FcntlFlock(f.Fd(), unix.F_OFD_GETLK, &lock))
	if got.Kind != "SQLite" || lock.Type != unix.F_WRLCK {
		t.Errorf("got %v, and the lock %+v", got, lock)
	}
}

func TestAFileThatIsRotatedDuringACopyIsNotMissed(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
	p := newPair(t)
	p.sh(`echo 1 >log`)
	p.copy()
	p.sh(`echo 2 >>log`)
	once := sync.OnceFunc(func() { p.sh(`mv log log.monday; touch log`) })
	p.onFrame = func(kind frameKind) {
		if kind == rsyncFrame {
			once()
		}
	}
	p.copyExactly()
}

func TestAMappingOnAnotherDeviceIsOfAnotherFile(t *testing.T) {
	root, err := resolve(t.TempDir(), false)
	if err != nil {
		t.Fatal(err)
	}
	defer root.close()
	if !root.hasOneDevice() {
		t.Skip("SKIPPED: needs ext4, XFS or tmpfs")
	}
	m := mappings{inodes: map[int64][]mapping{7: {{pid: 1, device: root.device() + 1, name: "zero"}, {pid: 2, device: root.device(), name: "twin"}}}}
	if got := m.writersOf("file", version{inode: 7, traits: linked}, root); !slices.Equal(got, []int{2}) {
		t.Errorf("the writers are %v", got)
	}
}
