package dircopy

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/policy/appdata"
)

const stampName = appdata.FilePrefix + "web"

func TestMain(m *testing.M) {
	Main()
	os.Exit(m.Run())
}

// pair is a holder and a standby. Scripts know their directories as $S and $T.
type pair struct {
	testing.TB
	base, source, target string
	keeper               *Keeper
	camera               *Camera   // nil: the copies wish no instants
	blindCamera          *Camera   // serves them then
	calmAt               time.Time // see calm
	sources              []Source
	request              Request
	received             int64 // from rsync, in the last fetch
	talked               int64 // all bytes from the holder, in the last fetch
	onBytes              func(received int64, cut func())
	onFrame              func(frameKind) // before the standby sends it
}

func newPair(t testing.TB) *pair {
	if err := Check(); err != nil {
		t.Skip(err)
	}
	p := &pair{TB: t, base: t.TempDir(), blindCamera: NewCamera(CameraSettings{})}
	p.source, p.target = p.base+"/a/my %HOME% [data]", p.base+"/b/my %HOME% [data]"
	p.sources, p.request.Targets = []Source{{Path: p.source}}, []Target{{Path: p.target}}
	p.restart()
	p.sh(`mkdir -p "$S"`)
	t.Cleanup(func() { p.sh(`chmod -R u+rwx "$B"`) })
	t.Cleanup(func() { lastFull.Store(nil) }) // a full disk would leave the next tests without spares
	return p
}

func (p *pair) restart() { p.keeper = NewKeeper("web", p.base+"/state/web") }

func (p *pair) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

// sh runs a script in the source. Its changes have other times than those before and after it.
func (p *pair) sh(script string) string {
	p.Helper()
	time.Sleep(tick)
	cmd := exec.Command("sh", "-ec", `cd "$B"; [ ! -d "$S" ] || cd "$S"; `+script)
	cmd.Env = append(os.Environ(), "S="+p.source, "T="+p.target, "B="+p.base)
	out, err := cmd.CombinedOutput()
	if err != nil {
		p.Fatalf("%s: %v\n%s", script, err, out)
	}
	time.Sleep(2 * tick)
	return strings.TrimSpace(string(out))
}

func (p *pair) random(name string, size int) {
	data := make([]byte, size)
	rand.Read(data)
	p.must(os.WriteFile(filepath.Join(p.source, name), data, 0o644))
}

type tappedConn struct {
	net.Conn
	tap   func(frameKind)
	count *atomic.Int64
}

func (c tappedConn) Read(buffer []byte) (int, error) {
	n, err := c.Conn.Read(buffer)
	c.count.Add(int64(n))
	return n, err
}

func (c tappedConn) Write(frame []byte) (int, error) {
	if c.tap != nil {
		c.tap(frameKind(frame[0]))
	}
	return c.Conn.Write(frame)
}

func (p *pair) fetch() (*Fetched, error) {
	// The search is this fetch's own. With a shared one, parallel tests would change its time for each other.
	search := &mappingSearch{latest: findMappings()}
	switch {
	case p.camera == nil: // otherwise all files of a test are restless, and always compared
		search.latest.at = search.latest.at.Add(writeTime)
	case p.calmAt.IsZero():
		search.latest.at = time.Now()
	default:
		search.latest.at = p.calmAt.Add(writeTime)
	}

	ctx, cancel := context.WithCancel(p.Context())
	defer cancel()
	near, far := net.Pipe()
	defer release(near)
	go func(sources []Source) {
		defer release(far)
		if serve(ctx, far, sources, cmp.Or(p.camera, p.blindCamera), search) == nil {
			_, _ = io.WriteString(far, "trailer")
		}
	}(p.sources)
	r := p.request
	for _, source := range p.sources[len(r.Covers):] {
		cover, _ := CoverOf(source.Path) // some tests have removed it
		r.Covers = append(r.Covers, cover)
	}
	r.Progress = func(bytes int64, _ int) {
		p.received = bytes
		if p.onBytes != nil {
			p.onBytes(bytes, func() { release(far) })
		}
	}
	var talked atomic.Int64
	f, err := p.keeper.Fetch(ctx, tappedConn{near, p.onFrame, &talked}, r)
	p.talked = talked.Load()
	if err == nil {
		if rest, _ := io.ReadAll(near); string(rest) != "trailer" {
			p.Errorf("after the talk came %q", rest)
		}
	}
	return f, err
}

func (p *pair) commit(f *Fetched, stamp string) error {
	return f.Commit(stampName, slices.Repeat([][]byte{[]byte(stamp)}, len(p.sources)))
}

func (p *pair) copy() *Fetched {
	p.Helper()
	f, err := p.fetch()
	p.must(err)
	p.must(p.commit(f, "stamp"))
	p.must(p.keeper.Tidy(p.Context()))
	return f
}

// copyExactly copies, and expects these files to be set aside, as "path=content".
func (p *pair) copyExactly(aside ...string) {
	p.Helper()
	p.copy()
	p.expect(p.target, p.describe(p.source))
	p.expectAside(aside...)
	const large = "-size +1023k -path '*/spare/*'"
	if left := p.sh(`find "$B" -path '*/` + stampName + `.copy*' '(' -empty -o -type f ! '(' ` + large + ` ')' ')'`); left != "" {
		p.Errorf("left behind, and no spare: %s", left)
	}
}

func (p *pair) expectNoWork() {
	p.Helper()
	if left := p.sh(`find "$B" -name '` + stampName + `.copy*'`); left != "" {
		p.Errorf("left behind: %s", left)
	}
}

func (p *pair) expectFailure(text string) error {
	p.Helper()
	_, err := p.fetch()
	if err == nil || !strings.Contains(err.Error(), text) || strings.Contains(err.Error(), "\n") {
		p.Fatalf("got %v, want one line with %q", err, text)
	}
	p.must(p.keeper.Tidy(p.Context()))
	return err
}

func (p *pair) asides() *Asides { return NewAsides(p.base+"/state", p.base+"/vault") }

// asidePaths returns the directories that the commits have left, wherever they are.
func (p *pair) asidePaths() []string {
	return slices.DeleteFunc(p.keeper.paths(asideFile), disk.Missing)
}

// expectAside also removes the files, as their user would.
func (p *pair) expectAside(want ...string) {
	p.Helper()
	var got []string
	dirs := p.asidePaths()
	for _, root := range dirs {
		p.must(filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				text, _ := os.ReadFile(path)
				got = append(got, path[len(root)+1:]+"="+strings.TrimSpace(string(text)))
			}
			return err
		}))
		p.must(os.RemoveAll(root))
	}
	_, err := p.asides().Hide() // removes the wrappers
	p.must(err)
	if !slices.Equal(got, want) || len(want) == 0 && len(dirs) > 0 {
		p.Errorf("set aside in %q: %.40q, want %q", dirs, got, want)
	}
}

// describe returns all that a copy must keep, by path.
func (p *pair) describe(root string) map[string]string {
	p.Helper()
	all, firstNames := map[string]string{}, map[uint64]string{}
	buffer := make([]byte, xattrMax)
	p.must(filepath.Walk(root+"/", func(path string, info fs.FileInfo, err error) error {
		name := path[len(root)+1:]
		if first, _, _ := strings.Cut(name, "/"); err != nil || !appdata.IsData(first) {
			return err
		}
		s := info.Sys().(*syscall.Stat_t)
		if firstNames[s.Ino] == "" {
			firstNames[s.Ino] = name
		}
		content, _ := os.Readlink(path)
		if info.Mode().IsRegular() {
			data, err := os.ReadFile(path)
			p.must(err)
			content = fmt.Sprintf("%.8x", sha256.Sum256(data))
		}
		attributes := map[string]string{}
		n, _ := unix.Llistxattr(path, buffer)
		for key := range strings.SplitSeq(string(buffer[:max(n, 0)]), "\x00") {
			if isShownByFileSystem(path, key) {
				continue
			}
			if n, err := unix.Lgetxattr(path, key, buffer); err == nil {
				attributes[key] = string(buffer[:n])
			}
		}
		all[name] = fmt.Sprintf("%v %d:%d %q %q %q", info.Mode(), s.Uid, s.Gid, firstNames[s.Ino], content, attributes)
		if name != "" {
			all[name] += fmt.Sprint(" ", s.Mtim)
		}
		return nil
	}))
	return all
}

// isShownByFileSystem is false for the same names on another file system, where a copy would have left them.
func isShownByFileSystem(path, attribute string) bool {
	var s unix.Statfs_t
	_ = unix.Statfs(filepath.Dir(path), &s)
	if uint32(s.Type) == unix.XFS_SUPER_MAGIC {
		return strings.HasPrefix(attribute, "trusted.SGI_ACL_")
	}
	return uint32(s.Type) == unix.BTRFS_SUPER_MAGIC && strings.HasPrefix(attribute, "btrfs.")
}

func (p *pair) expect(root string, want map[string]string) {
	p.Helper()
	got := p.describe(root)
	both := maps.Clone(got)
	maps.Copy(both, want)
	for name := range both {
		if got[name] != want[name] {
			p.Errorf("%q\n  is %s\nwant %s", name, got[name], want[name])
		}
	}
}

func (p *pair) setAttribute(name, attribute string, value []byte) {
	p.Helper()
	p.must(unix.Lsetxattr(filepath.Join(p.source, name), attribute, value, 0))
}
