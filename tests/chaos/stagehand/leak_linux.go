package main

import (
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// leak takes 4 MB of memory per second until the OOM killer ends it. Before that, the kernel evicts all
// pages of files that it can. The process gives up at 1 GB, in case its cgroup has no limit.
func leak() error {
	if err := os.WriteFile("/proc/self/oom_score_adj", []byte("1000"), 0); err != nil {
		return err
	}
	const piece = 256 << 10
	for range (1 << 30) / piece {
		if _, err := unix.Mmap(-1, 0, piece, unix.PROT_READ|unix.PROT_WRITE, unix.MAP_PRIVATE|unix.MAP_ANONYMOUS|unix.MAP_POPULATE); err != nil {
			return err
		}
		time.Sleep(time.Second / 16)
	}
	return nil
}
