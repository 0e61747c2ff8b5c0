package appdata

// The records and stamps of version 0.4.0. Found.Copied is for them too.

// goesOnWith reports whether the directory has the stamp of the record's last owner. That counts even if it was undone,
// because a node of version 0.4.0 may have gone on with an undone stamp.
func (r Record) goesOnWith(f Found) bool { return f.Stamp.SameOwner(r.Dirs[f.Name].Stamp) }
