package appdata

import (
	"fmt"
	"time"

	"github.com/regent/regent/policy"
)

// Aside is a directory with the files that one copy would have destroyed.
type Aside struct {
	ID   string     `json:"id"` // for "regent aside remove"
	App  policy.App `json:"app"`
	From string     `json:"from"` // the directory of the data in which the files were
	Path string     `json:"path"` // where they are now, laid out as in From
	Time time.Time  `json:"time"` // when they were set aside

	Bytes int64 `json:"bytes"` // on the disk
	Files int64 `json:"files"`

	RoomIsShort bool `json:"room_is_short,omitempty"` // see [RoomIsShort]
	IsFresh     bool `json:"is_fresh,omitempty"`      // it has only what a fresh package has made, so the status does not tell of it
}

// RoomIsShort judges a file system with set-aside files, in bytes or in inodes. Copies fail when only the reserve is free, so the
// warning comes before that. It also comes if the set-aside files take more than is left, because the next ones may be as large.
func RoomIsShort(free, reserve, setAside int64) bool { return free < 2*reserve || free < setAside }

// SizeWords returns a text such as "12.3 MB".
func SizeWords(bytes int64) string {
	switch size := float64(bytes); {
	case size >= 1e9:
		return fmt.Sprintf("%.1f GB", size/1e9)
	case size >= 1e6:
		return fmt.Sprintf("%.1f MB", size/1e6)
	case size >= 1e3:
		return fmt.Sprintf("%.0f kB", size/1e3)
	default:
		return fmt.Sprintf("%d bytes", bytes)
	}
}
