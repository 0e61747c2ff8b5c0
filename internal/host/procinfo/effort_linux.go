package procinfo

import "github.com/prometheus/procfs"

// EffortOf returns zeros for what it can't read.
func EffortOf(pid int) (e Effort) {
	p, err := procfs.NewProc(pid)
	if err != nil {
		return e
	}
	if stat, err := p.Stat(); err == nil {
		e.Ticks, e.WaitsForDisk = int64(stat.UTime+stat.STime), stat.State == "D"
	}
	if io, err := p.IO(); err == nil {
		e.DiskBytes = int64(io.ReadBytes + io.WriteBytes)
	}
	return e
}
