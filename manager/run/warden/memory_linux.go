package warden

import (
	"fmt"
	"os"
	"strings"

	"golang.org/x/sys/unix"
)

// releaseStartupCode releases the memory pages of program code that only the start has needed. A
// warden waits for weeks and uses little of the code that the start has touched. The kernel can
// load the pages again without the disk, because the agent has them in memory.
//
// Only code pages are released. Other pages that are read-only now may have been changed when the
// program was loaded, and can't be loaded again from the file.
func releaseStartupCode() error {
	exe, err := os.Readlink("/proc/self/exe")
	if err != nil {
		return err
	}
	maps, err := os.ReadFile("/proc/self/maps")
	if err != nil {
		return err
	}
	for line := range strings.Lines(string(maps)) {
		// 00401000-00cb5000 r-xp 00001000 fe:00 1234   /usr/bin/regent
		f := strings.Fields(line)
		if len(f) < 6 || f[1] != "r-xp" || f[5] != exe {
			continue
		}
		var begin, end uintptr
		if _, err := fmt.Sscanf(f[0], "%x-%x", &begin, &end); err != nil {
			return fmt.Errorf("read memory map: %w", err)
		}
		if _, _, errno := unix.Syscall(unix.SYS_MADVISE, begin, end-begin, unix.MADV_DONTNEED); errno != 0 {
			return fmt.Errorf("give back text: %w", errno)
		}
	}
	return nil
}
