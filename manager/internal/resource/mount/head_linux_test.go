package mount

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/trouble/fault"
)

func TestADeviceMustHoldItsFileSystem(t *testing.T) {
	const size = 320 << 20
	for _, mkfs := range [][]string{{"ext4", "-b", "1024"}, {"ext4", "-b", "4096", "-O", "^64bit"}, {"ext2"}, {"xfs"}} {
		t.Run(strings.Join(mkfs, " "), func(t *testing.T) {
			tool, err := exec.LookPath("/sbin/mkfs." + mkfs[0])
			if err != nil {
				t.Skip("SKIPPED: install e2fsprogs and xfsprogs")
			}
			image := filepath.Join(t.TempDir(), "image")
			if err := os.WriteFile(image, nil, 0o600); err != nil || os.Truncate(image, size) != nil {
				t.Fatal("no image", err)
			}
			if out, err := exec.Command(tool, append(mkfs[1:], "-q", image)...).CombinedOutput(); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			for _, c := range []struct {
				size int64
				want string
			}{{2 * size, "<nil>"}, {size, "<nil>"}, {size - 1024, "has 327679 KiB here, but its file system has 327680 KiB"}} {
				if err := os.Truncate(image, c.size); err != nil {
					t.Fatal(err)
				}
				h, err := readHead(image)
				for _, kind := range []string{mkfs[0], ""} {
					if got := fmt.Sprint(h.refuse(config.Mount{}, kind)); err != nil || !strings.Contains(got, c.want) {
						t.Errorf("%d bytes of %q: got %s and %v, want %s", c.size, kind, got, err, c.want)
					}
				}
			}
		})
	}
}

func TestAProtectedDeviceFitsOnlyAReadOnlyMount(t *testing.T) {
	h := head{protected: true}
	for options, refused := range map[string]bool{"": true, "errors=remount-ro": true, "nodev,ro": false} {
		if err := h.refuse(config.Mount{Options: options}, "ext4"); (err != nil) != refused {
			t.Errorf("%q: got %v", options, err)
		}
	}
}

// No driver stands behind the file, so each open fails.
func TestAStandbyDoesNotOpenADRBD(t *testing.T) {
	m := config.Mount{Device: filepath.Join(t.TempDir(), "drbd"), Path: t.TempDir()}
	if os.Geteuid() != 0 || unix.Mknod(m.Device, unix.S_IFBLK|0o600, int(unix.Mkdev(147, 999_999))) != nil {
		t.Skip("SKIPPED: needs root")
	}
	if err := Check(m, Needs{}); err != nil {
		t.Error(err)
	}
}

func TestTheStatusKnowsAnUnmountThatHangs(t *testing.T) {
	if fault.Of(errHangs) != fault.Unmount {
		t.Errorf("%q counts as the error of a cleanup", errHangs)
	}
}
