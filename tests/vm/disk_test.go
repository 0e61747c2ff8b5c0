package vm

import (
	"strings"
	"testing"
)

func TestALateUnmountOfExt4WritesNothing(t *testing.T) {
	console := boot(t, `set -e
insmod /modules/loop.ko
mkfs.ext4 -q -b 4096 -E lazy_itable_init=0 image 32M
losetup /dev/loop0 image
TEST_EXT4_DEVICE=/dev/loop0 mount.test -test.v -test.run AfterAShutdown
`, "../manager/internal/resource/mount")
	if strings.Contains(console, "--- SKIP") {
		t.Skip("SKIPPED: on this kernel, the next owner waits for that write")
	}
	if !strings.Contains(console, succeeded) || !strings.Contains(console, "--- PASS") {
		t.Error("the script has failed")
	}
}
