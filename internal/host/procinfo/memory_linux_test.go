package procinfo

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"golang.org/x/sys/unix"
)

const oddMaps = `00400000-00401000 r-xp 00001000 fe:01 1                          /opt/my  apps /run
00401000-00402000 rw-s 8000000000000000 00:05 2                  /dev/odd
this line is no s mapping at /all
00402000-00403000 rw-p 00000000 fe:01 3                          /data/private rw-s x
00403000-00404000 r--s 00000000 fe:01 4                          /data/read
00404000-00405000 -wxs 00000000 103:01 18446744073709551615      /data/written (deleted)
00405000-00406000 rw-p 00000000 00:00 0
`

func TestAnOddLineCostsNoOtherMapping(t *testing.T) {
	if got := inodesOf(writableMappings(oddMaps)); !slices.Equal(got, []uint64{2, 1<<64 - 1}) {
		t.Errorf("the writable inodes are %v", got)
	}
	want := Mapping{Begin: 0x400000, End: 0x401000, Access: "r-xp", Device: unix.Mkdev(0xfe, 1), Inode: 1, Path: "/opt/my  apps /run"}
	if got := parseMappings(oddMaps, " /"); len(got) != 5 || got[0] != want {
		t.Errorf("the mappings are %+v", got)
	}
}

func TestAMappedFileIsWritable(t *testing.T) {
	f, err := os.Create(filepath.Join(t.TempDir(), "mapped"))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = f.Close() }()
	memory, err := unix.Mmap(int(f.Fd()), 0, 1, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_SHARED)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = unix.Munmap(memory) }()
	var stat unix.Stat_t
	if err := unix.Fstat(int(f.Fd()), &stat); err != nil {
		t.Fatal(err)
	}
	if got := inodesOf(WritableMappings(Self)); !slices.Contains(got, stat.Ino) {
		t.Errorf("%v lacks the inode %d", got, stat.Ino)
	}
}

func inodesOf(all []Mapping) (inodes []uint64) {
	for _, m := range all {
		inodes = append(inodes, m.Inode)
	}
	return inodes
}

func TestDirectInodes(t *testing.T) {
	dir := t.TempDir()
	inodeOf := func(name string, flags int) uint64 {
		f, err := os.OpenFile(dir+"/"+name, os.O_CREATE|os.O_RDWR|flags, 0o600)
		if err != nil {
			t.Skip(err) // not all file systems have direct I/O
		}
		t.Cleanup(func() { _ = f.Close() })
		var s unix.Stat_t
		if err := unix.Fstat(int(f.Fd()), &s); err != nil {
			t.Fatal(err)
		}
		return s.Ino
	}
	inodeOf("plain", 0)
	direct := inodeOf("direct", unix.O_DIRECT)
	if got := DirectInodes(Self); !slices.Equal(got, []uint64{direct}) {
		t.Errorf("got %v, want %d", got, direct)
	}
}
