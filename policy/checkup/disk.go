package checkup

// Disk describes the disk of a data directory.
type Disk struct {
	Dir    string `json:"dir"`
	Free   uint64 `json:"free_bytes"`
	Total  uint64 `json:"total_bytes"` // 0: unknown
	Write  Write  `json:"write"`
	SyncMS int64  `json:"sync_ms,omitempty"` // how long an fsync takes; 0: at most SyncFast, or unknown
}

// Write is the result of a small write to a disk.
type Write string

// The results of a write.
const (
	WriteOK       Write = "ok"
	WriteNoSpace  Write = "no_space" // no blocks, no inodes or no quota are left
	WriteReadOnly Write = "read_only"
	WriteHangs    Write = "hangs"
	WriteFails    Write = "fails"
)

// Room says how much space a disk has left.
type Room int

// The amounts of room.
const (
	Enough Room = iota
	Small       // mostly empty, but too small for a voter's store and the logs
	NearlyFull
	Full
)

// SpaceMin is the free space, in bytes, that a voter's store and some other files need.
const SpaceMin = 256 << 20

// Room judges the free space. A few percent of a large disk are still enough.
func (d Disk) Room() Room {
	switch {
	case d.Write == WriteNoSpace:
		return Full
	case d.Total == 0:
		return Enough
	case d.Free < 1<<20 && d.Free < d.Total/2:
		return Full
	case d.Free < SpaceMin && d.Free >= d.Total/2:
		return Small
	case d.Free < SpaceMin, d.Free < min(d.Total/20, 2<<30):
		return NearlyFull
	}
	return Enough
}
