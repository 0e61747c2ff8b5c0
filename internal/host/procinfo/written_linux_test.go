package procinfo

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

func TestOnlyFilesThatAreOpenForWritingAreListed(t *testing.T) {
	dir, err := filepath.EvalSymlinks(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	for name, flag := range map[string]int{"read": os.O_RDONLY, "written": os.O_WRONLY, "both ways": os.O_RDWR, "deleted": os.O_RDWR} {
		f, err := os.OpenFile(filepath.Join(dir, name), flag|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() })
	}
	if err := os.Remove(filepath.Join(dir, "deleted")); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, f := range WrittenFiles(Self, &MountTables{}, map[string]bool{}) {
		if filepath.Dir(f.Path) == dir && f.Mount == MountAt(Mounts(Self), f.Path) {
			got = append(got, filepath.Base(f.PathsIn(Mounts(Self))[0]))
		}
	}
	if slices.Sort(got); !slices.Equal(got, []string{"both ways", "written"}) {
		t.Errorf("got %q", got)
	}
}

func TestAFileOfAContainerHasItsPathOnTheMachine(t *testing.T) {
	machine := []Mount{{Device: "8:1", Root: "/", Path: "/"}, {Device: "8:2", Root: "/", Path: "/srv"}}
	inVolume := WrittenFile{Path: "/data/shop.db", Mount: Mount{Device: "8:2", Root: "/shop", Path: "/data", Type: "ext4"}}
	if got := inVolume.PathsIn(machine); !slices.Equal(got, []string{"/srv/shop/shop.db"}) {
		t.Errorf("a volume's file is at %q", got)
	}
	inImage := WrittenFile{Path: "/data/shop.db", Mount: Mount{Device: "0:77", Root: "/", Path: "/", Type: "overlay"}}
	if got := inImage.PathsIn(machine); got != nil {
		t.Errorf("a container's own file is at %q", got)
	}
}

func TestASharedMappingCountsAsWriting(t *testing.T) {
	const maps = "7f00-7f01 rw-p 00000000 00:2a 11 /nfs/program\n7f01-7f02 r--s 00000000 00:2a 12 /nfs/table\n7f02-7f03 rw-s 00000000 08:01 13 /srv/db\n"
	nfs := []Mount{{Device: "0:42"}}
	if got := mappedForWriting(maps, nfs); got != "" {
		t.Errorf("got %q", got)
	}
	if got := mappedForWriting(maps+"7f03-7f04 rw-s 00000000 00:2a 14 /nfs/db\n", nfs); got != "/nfs/db" {
		t.Errorf("got %q", got)
	}
}

func TestFilesOnAnUnknownFUSEDriverStayBehind(t *testing.T) {
	for kind, isLocal := range map[string]bool{"ext4": true, "fuse": true, "fuse.mergerfs": true, "fuse.sshfs": false, "nfs4": false, "tmpfs": false} {
		if got := (Mount{Type: kind}).IsLocalDisk(); got != isLocal {
			t.Errorf("%s: got %v", kind, got)
		}
	}
	if !(Mount{Type: "fuse.mergerfs"}).IsRemote() {
		t.Error("an app that writes to an unknown driver may be frozen")
	}
}
