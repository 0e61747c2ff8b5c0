package appdata

import (
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/node"
)

// What does a backup say about itself, and into which directories does a restore put it?

// BackupSchema is the version of [Backup].
const BackupSchema = 1

// Backup is the note in a directory that has one instant of a group's data. Without it, the directory is no backup.
type Backup struct {
	Schema int         `json:"schema"`
	App    policy.App  `json:"app"`  // as the command has named it
	Time   time.Time   `json:"time"` // of the instant, by the clock of the node
	Node   node.Name   `json:"node"` // that has had the data
	Dirs   []BackupDir `json:"dirs"`
}

// GroupDir is one directory of a group's copied data, on one node.
type GroupDir struct {
	App  policy.App `json:"app"`
	Name string     `json:"name"`           // as in the configuration
	Path string     `json:"path,omitempty"` // empty: a volume that does not exist

	NumericIDs bool `json:"numeric_ids,omitempty"` // its users and groups keep their numbers, not their names
}

// BackupDir is a directory in a backup. It lies there under its own path.
type BackupDir struct {
	GroupDir
	Tally
}

// Tally sums up the files, links and subdirectories of a directory, so that a restore notices a part of a backup. It has only what
// each program for backups keeps.
type Tally struct {
	Files int64  `json:"files"` // the regular ones
	Bytes int64  `json:"bytes"`
	Sum   uint64 `json:"sum,string"` // of the paths, sizes, times, owners and modes
}

// TalliedFile is what a Tally takes from a file.
type TalliedFile struct {
	Path              string // below the directory
	IsRegular         bool
	Size, Seconds     int64 // only of a regular file; tar keeps no fractions of a time
	User, Group, Mode uint32
}

// Add counts a file. The order of the files does not matter.
func (t *Tally) Add(f TalliedFile) {
	text := []byte(f.Path)
	for _, n := range []int64{f.Size, f.Seconds, int64(f.User), int64(f.Group), int64(f.Mode)} {
		text = binary.LittleEndian.AppendUint64(text, uint64(n))
	}
	hash := sha256.Sum256(text)
	if f.IsRegular {
		t.Files++
	}
	t.Bytes += f.Size
	t.Sum += binary.LittleEndian.Uint64(hash[:])
}

// Flaw says how the files that are found differ from those that the backup has written, or is empty.
func (d BackupDir) Flaw(found Tally) string {
	switch {
	case found == d.Tally:
		return ""
	case found.Files != d.Files:
		return fmt.Sprintf("it has %d files, but the backup has written %d", found.Files, d.Files)
	case found.Bytes != d.Bytes:
		return fmt.Sprintf("its files have %d bytes, but the backup has written %d", found.Bytes, d.Bytes)
	}
	return "its files, links or directories have other names, owners, modes or times than the backup has given them"
}

// Total adds up all directories.
func (b Backup) Total() (files, bytes int64) {
	for _, d := range b.Dirs {
		files += d.Files
		bytes += d.Bytes
	}
	return files, bytes
}

// Vouches reports whether the backup has written exactly these files to this path.
func (b Backup) Vouches(path string, found Tally) bool {
	return slices.ContainsFunc(b.Dirs, func(d BackupDir) bool { return d.Path == path && d.Tally == found })
}

// IsOf reports whether the backup has data of any app that has these directories. A group may gain and lose members.
func (b Backup) IsOf(group []GroupDir) bool {
	return slices.ContainsFunc(b.Dirs, func(old BackupDir) bool { return len(dirsOf(old.App, group)) > 0 })
}

// Places returns for each directory of the backup the index of the present one that it replaces.
func (b Backup) Places(present []GroupDir) ([]int, error) {
	var saved []GroupDir
	for _, d := range b.Dirs {
		saved = append(saved, d.GroupDir)
	}
	var places []int
	for _, d := range saved {
		own := dirsOf(d.App, present)
		i := slices.IndexFunc(own, func(i int) bool { return present[i].Name == d.Name })
		isOnlyOne := len(own) == 1 && len(dirsOf(d.App, saved)) == 1 // a path may differ between nodes
		switch {
		case len(own) == 0:
			return nil, fmt.Errorf("the backup has data of %s, but this group has no such member with copy_every. Check --app and the directory", d.App)
		case i < 0 && !isOnlyOne:
			return nil, fmt.Errorf("the backup has %s, but the key data of %s does not name it. Add it there, and apply the file", d.Name, d.App)
		}
		places = append(places, own[max(i, 0)])
	}
	return places, nil
}

func dirsOf(app policy.App, all []GroupDir) (indexes []int) {
	for i, d := range all {
		if d.App == app {
			indexes = append(indexes, i)
		}
	}
	return indexes
}

// Leftovers returns the indexes of the present directories that have files, but that the backup would not replace.
// The app would then start on two moments.
func Leftovers(places []int, hasFiles []bool) (left []int) {
	for i, has := range hasFiles {
		if has && !slices.Contains(places, i) {
			left = append(left, i)
		}
	}
	return left
}

// RestoreOn returns the node that takes a restore. That is the one with the present data, because it is only there that
// a restore which is cut short leaves all members with that data. If that node can't take it, the operator gives its data up.
func RestoreOn(self node.Name, s Steering, holder node.Name) node.Name {
	if slices.Contains(s.Reachable, holder) && slices.Contains(s.Nodes, holder) {
		return holder
	}
	return self
}
