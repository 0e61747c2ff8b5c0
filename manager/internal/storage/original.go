package storage

import (
	"os"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Is a directory the one that the owner writes to, or a copy with the newest stamp? Each stamp names its own file, and a copy is
// another file. That does not work on a network file system, or for a copy of a whole file system. But those copies are
// behind for a while after each stamp, and a shared directory never is.

// isIn reports whether the stamp was written into this very file.
func isIn(s appdata.File, f *os.File) bool {
	id := identify(f)
	if s.File != (appdata.FileID{}) {
		return id.Inode == s.File.Inode && (id.Born == s.File.Born || id.Born == 0 || s.File.Born == 0)
	}
	// Version 0.4.0 names no file. A copy is made after the last write that it shows, or after the time in the stamp.
	info, err := f.Stat()
	return err == nil && id.Born <= info.ModTime().UnixNano() && policy.TimeOf(info.ModTime()).Sub(s.Time) < time.Second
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

// lastAge changes with each stamp.
func lastAge(r appdata.Record) (age policy.Duration) {
	for _, e := range r.Dirs {
		age = max(age, e.Age)
	}
	return age
}

// doubtOriginals marks the directories as copies if they have got the last stamp later than the record.
func (st *Stamper) doubtOriginals(r appdata.Record, found []appdata.Found) {
	if age, ok := st.behind.Load(r.App); ok && age == lastAge(r) {
		for i := range found {
			found[i].Original = false
		}
	}
}
