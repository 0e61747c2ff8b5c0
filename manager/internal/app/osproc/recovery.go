package osproc

import (
	"sync"
	"time"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/policy/appdata/trap"
)

// A process is busy if it does this much in the time of one sample. An idle database does less than a fifth of it.
const (
	sampleTime = time.Second
	busyTicks  = 3 // hundredths of a second
	busyBytes  = 64 << 10
)

// recoveryOf looks at the processes of an instance. It may take the time of a sample.
func (c Command) recoveryOf(pids []int) trap.Recovery {
	busy := sync.OnceValue(func() map[int]bool { return busyOnes(pids) })
	processes := make([]trap.Process, len(pids))
	for i, pid := range pids {
		processes[i] = trap.Process{
			Name:   procinfo.Name(pid),
			Title:  func() string { return procinfo.CommandLine(pid) },
			IsBusy: func() bool { return busy()[pid] },
		}
	}
	return trap.RecoveryOf(processes, trap.Shape{HasData: len(c.Data) > 0 || len(c.Mounts) > 0, IsProject: c.Compose != ""})
}

func busyOnes(pids []int) map[int]bool {
	before := map[int]procinfo.Effort{}
	for _, pid := range pids {
		before[pid] = procinfo.EffortOf(pid)
	}
	time.Sleep(sampleTime)
	busy := map[int]bool{}
	for _, pid := range pids {
		now := procinfo.EffortOf(pid)
		busy[pid] = now.WaitsForDisk || now.Ticks-before[pid].Ticks >= busyTicks || now.DiskBytes-before[pid].DiskBytes >= busyBytes
	}
	return busy
}
