package storage

import (
	"os"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// A stamp of version 0.4.0 names no file.

// seemsWrittenInto is isIn for such a stamp. A copy is made after the last write that it shows, or after the time in the stamp.
func seemsWrittenInto(s appdata.File, f *os.File) bool {
	born := identify(f).Born
	info, err := f.Stat()
	return err == nil && born <= info.ModTime().UnixNano() && policy.TimeOf(info.ModTime()).Sub(s.Time) < time.Second
}

// copyBegan returns when the stamp's file or its directory was made, whichever is later. A copy makes one of them before it
// reads the data. The time of change would not do: a later copy sets it when it links to the old stamp.
func (o *opened) copyBegan(stampFile *os.File) policy.Time {
	born := identify(stampFile).Born
	if dir, err := o.root.Open("."); err == nil {
		born = max(born, identify(dir).Born)
		_ = dir.Close()
	}
	return policy.Time(born / int64(time.Millisecond))
}
