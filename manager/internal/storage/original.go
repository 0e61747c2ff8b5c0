package storage

import (
	"os"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
)

// Is a directory the one that the owner writes to, or a copy with the newest stamp? Each stamp names its own file, and a copy is
// another file. That does not work on a network file system, or for a copy of a whole file system. But those copies are
// behind for a while after each stamp, and a shared directory never is.

// isIn reports whether the stamp was written into this very file.
func isIn(s appdata.File, f *os.File) bool {
	if s.File == (appdata.FileID{}) {
		return seemsWrittenInto(s, f)
	}
	id := identify(f)
	return id.Inode == s.File.Inode && (id.Born == s.File.Born || id.Born == 0 || s.File.Born == 0)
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
