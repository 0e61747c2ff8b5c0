package dircopy

import (
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/appdata"
)

var (
	firstSeed = flag.Uint64("seed", 1, "the first seed of TestRandomChanges")
	seeds     = flag.Uint64("seeds", 1, "how many seeds TestRandomChanges tries")
)

// vandal changes a directory at random. It ignores errors, because many changes don't fit the file that it picks.
type vandal struct {
	*rand.Rand
	root string
}

func pick[T any](v vandal, all ...T) T { return all[v.IntN(len(all))] }

// existing returns a path of one of these kinds, or the root.
func (v vandal) existing(kinds ...fs.FileMode) string {
	all := []string{v.root}
	_ = filepath.WalkDir(v.root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && appdata.IsData(d.Name()) && slices.Contains(kinds, d.Type()) {
			all = append(all, path)
		}
		return nil
	})
	return pick(v, all...)
}

func (v vandal) newName() string {
	return v.existing(fs.ModeDir) + "/" + pick(v, "a", "b", "c", "d e", "#f", "g\n", "\xff")
}

func (v vandal) text(size int) []byte {
	return []byte(strings.Repeat(strconv.Itoa(v.IntN(10)), size))
}

func (v vandal) change() {
	const regular = fs.FileMode(0)
	file := v.existing(regular)
	fileOrDir := v.existing(regular, fs.ModeDir)
	anything := v.existing(regular, fs.ModeDir, fs.ModeSymlink, fs.ModeNamedPipe)
	id := func() uint32 { return pick[uint32](v, 0, 1, 33, 54321) }
	attribute := pick(v, "user.a", "user.b/system.c", "trusted.d", "security.e")
	aclName := pick(v, accessACL, defaultACL)
	fileCapability := binary.LittleEndian.AppendUint32([]byte{1, 0, 0, 2}, 1<<v.IntN(20))
	fileCapability = append(fileCapability, make([]byte, 12)...)
	create := func() error { return writeRegular(v.newName(), v.text(v.IntN(9000))) }
	chmod := func() error { return unix.Chmod(fileOrDir, v.Uint32N(0o10000)) }
	_ = pick(v,
		create, create, create, chmod, chmod,
		func() error { return os.Mkdir(v.newName(), 0o755) },
		func() error { return os.Symlink(pick(v, "nowhere", "/no/where"), v.newName()) },
		func() error { return unix.Mkfifo(v.newName(), 0o644) },
		func() error { return os.Link(file, v.newName()) },
		func() error { return os.Truncate(file, v.Int64N(100_000)) },
		v.changeLargeFile, v.changeLargeFile, v.changeLargeFile, v.changeLargeFile, v.changeLargeFile,
		func() error { return v.rewriteInSecret(file) },
		func() error { return unix.Rename(anything, v.newName()) },
		func() error { return v.unlessRoot(anything, os.RemoveAll) },
		func() error { return os.Lchown(anything, int(id()), int(id())) },
		func() error { return os.Chtimes(fileOrDir, time.Time{}, time.Unix(v.Int64N(2e9), v.Int64N(1e9))) },
		func() error { return unix.Lsetxattr(anything, attribute, v.text(pick(v, 0, 5, 100)), 0) },
		func() error { return unix.Lremovexattr(anything, attribute) },
		func() error { return unix.Setxattr(fileOrDir, aclName, acl(id(), id()), 0) },
		func() error { return unix.Setxattr(fileOrDir, aclName, acl(id(), id()), 0) },
		func() error { return unix.Removexattr(fileOrDir, aclName) },
		func() error { return unix.Removexattr(fileOrDir, aclName) },
		func() error { return unix.Setxattr(file, capability, fileCapability, 0) },
		func() error { return unix.Setxattr(file, capability, fileCapability, 0) },
		func() error { return unix.Removexattr(file, capability) },
		func() error { return unix.Setxattr(fileOrDir, "btrfs.compression", []byte("zstd"), 0) },
	)()
}

func writeRegular(path string, text []byte) error {
	if info, err := os.Lstat(path); err == nil && !info.Mode().IsRegular() {
		return fs.ErrExist
	}
	return os.WriteFile(path, text, 0o644)
}

// changeLargeFile gives the copy a reason for a patch.
func (v vandal) changeLargeFile() error {
	path := v.root + pick(v, "/large", "/large", "/sparse")
	info, err := os.Lstat(path)
	if err != nil || info.Size() < spareMin {
		return writeRegular(path, v.text(spareMin+50_000))
	}
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	defer release(f)
	at := pick(v, v.Int64N(info.Size()), v.Int64N(info.Size())/block*block, info.Size())
	length := pick(v, 1, 5000, block, 100_000)
	size := spareMin + pick(v, v.Int64N(100_000), 3*block)
	if strings.HasSuffix(path, "sparse") {
		size += v.Int64N(3 * holesMin)
	}
	write := func(data []byte) error {
		_, err := f.WriteAt(data, at)
		return err
	}
	return pick(v,
		func() error { return write(v.text(length)) },
		func() error { return write(v.text(length)) },
		func() error { return errors.Join(write(v.text(length)), os.Chtimes(path, time.Time{}, info.ModTime())) },
		func() error { return write(make([]byte, length)) },
		func() error {
			return unix.Fallocate(int(f.Fd()), unix.FALLOC_FL_PUNCH_HOLE|unix.FALLOC_FL_KEEP_SIZE, at, int64(length))
		},
		func() error { return f.Truncate(size) },
	)()
}

func (v vandal) unlessRoot(path string, do func(string) error) error {
	if path == v.root {
		return nil
	}
	return do(path)
}

// rewriteInSecret keeps the size and the date.
func (v vandal) rewriteInSecret(path string) error {
	info, err := os.Stat(path)
	if err != nil {
		return err
	}
	if err := writeRegular(path, v.text(int(info.Size()))); err != nil {
		return err
	}
	return os.Chtimes(path, time.Time{}, info.ModTime())
}

// swapRoles is a planned move. Each machine keeps its own records.
func (p *pair) swapRoles() {
	p.must(p.keeper.Settle(p.Context()))
	p.moveTo(p.target, p.source)
	p.request.Targets[0].OwnStamp = true
	p.sh(`echo final >"$T/.regent-stamp-web"`)
	p.keeper = NewKeeper("web", filepath.Dir(p.target)+".state")
}

func TestRandomChanges(t *testing.T) {
	const rounds, changesInARound = 8, 40
	kinds := []string{"ext4", "xfs", "btrfs"}
	for i, first := range kinds {
		for _, second := range kinds[i:] {
			t.Run(first+"-"+second, func(t *testing.T) {
				withDisks(t, first, second, func(p *pair) {
					// The stage inherits this, and must not pass it on.
					p.must(unix.Setxattr(p.base+"/b", defaultACL, acl(7, 7), 0))
					p.withCamera()
					wish := p.request.Wish
					for seed := *firstSeed; seed < *firstSeed+*seeds; seed++ {
						random := rand.New(rand.NewPCG(seed, uint64(i+len(second))))
						for round := 1; round <= rounds && !t.Failed(); round++ {
							t.Logf("-seed=%d, round %d", seed, round)
							for range changesInARound {
								vandal{random, p.source}.change()
							}
							time.Sleep(3 * tick)
							// The files come from a present list, from the shadow of an instant, or partly from each.
							p.request.Wish = pick(vandal{Rand: random}, nil, wish)
							if random.IntN(2) == 0 {
								p.calm()
								vandal{random, p.source}.change()
								time.Sleep(3 * tick)
							}
							old := p.describe(p.target)
							if random.IntN(4) == 0 { // this copy is cut before its commit
								p.fetched()
							}
							f := p.fetched()
							if f.Blur != "" {
								t.Error(f.Blur)
							}
							p.expect(p.target, old)
							p.must(p.commit(f, fmt.Sprint(round)))
							p.must(p.keeper.Tidy(t.Context()))
							p.expect(p.target, p.describe(p.source))
							p.expectAside()
							if round%3 == 0 {
								p.swapRoles()
								p.camera.Close()
							}
						}
						p.sh(`find "$S" -mindepth 1 -maxdepth 1 ! -name '.regent-*' -exec rm -r {} +`)
					}
				})
			})
		}
	}
}

func TestAttributesSurviveMoves(t *testing.T) {
	withDisks(t, "xfs", "ext4", func(p *pair) {
		p.sh(`mkdir d; echo 1 | tee d/f program; chown 33 program`)
		p.setAttribute("program", capability, append([]byte{1, 0, 0, 2, 0, 4}, make([]byte, 14)...))
		for _, name := range []string{".", "d", "d/f"} {
			p.setAttribute(name, accessACL, acl(4711, 4711))
		}
		p.copyExactly()
		p.sh(`chmod 750 program; chmod +t . d`)
		p.copyExactly()
		p.swapRoles()
		for _, name := range []string{".", "d", "d/f"} {
			p.must(unix.Removexattr(p.source+"/"+name, accessACL))
		}
		p.copyExactly()
	})
}
