package storage

// What is in the directory of a backup? Each directory of the data lies there under its own path, beside these files.

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

const (
	noteFile  = "regent-backup.json" // a delivery; it is there only while the backup is whole
	namesFile = "regent-names.txt"   // see dircopy.Source.Names
	workDir   = ".regent-work"       // lets the next backup find the changes; a restore does not need it
)

// backupDir is an absolute path without links.
type backupDir string

func backupDirOf(path string) (backupDir, error) {
	abs, err := filepath.Abs(path)
	return backupDir(disk.WithoutLinks(abs)), err
}

func (d backupDir) join(path string) string { return filepath.Join(string(d), path) }

// lock keeps other backups and restores out, until the result is closed.
func (d backupDir) lock() (*os.File, error) {
	f, err := os.Open(string(d))
	if err != nil {
		return nil, err
	}
	if !disk.TryLock(f) {
		_ = f.Close()
		return nil, fmt.Errorf("another backup or restore uses %s. Wait until it has ended", d)
	}
	return f, nil
}

// readNote returns the zero value if there is no note.
func (d backupDir) readNote() (note delivery, _ error) {
	file := d.join(noteFile)
	found, err := disk.ReadJSON(file, &note)
	switch {
	case err != nil:
		return note, fmt.Errorf("can't read %s: %w", file, err)
	case !found:
		return note, nil
	case note.Schema != appdata.BackupSchema:
		return note, fmt.Errorf("this version of regent can't read %s: it has schema %d, expected %d", file, note.Schema, appdata.BackupSchema)
	}
	isOutside := func(dir appdata.BackupDir) bool { return !filepath.IsAbs(dir.Path) || !filepath.IsLocal(dir.Path[1:]) }
	if len(note.Dirs) == 0 || len(note.Covers) != len(note.Dirs) || slices.ContainsFunc(note.Dirs, isOutside) {
		return note, fmt.Errorf("%s is damaged. Use another backup", file)
	}
	return note, nil
}

func (d backupDir) writeNote(note delivery, names []byte) error {
	if err := disk.Replace(d.join(namesFile), names); err != nil {
		return err
	}
	text, err := json.MarshalIndent(note, "", "  ")
	if err != nil {
		return err
	}
	return disk.Replace(d.join(noteFile), append(text, '\n'))
}

func (d backupDir) removeNote() error {
	if err := os.Remove(d.join(noteFile)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return disk.SyncDir(string(d))
}

// accountNames lists the users and groups that only this machine has. A new machine may give them other numbers.
func accountNames() string {
	var list []byte
	for _, table := range []struct{ kind, file string }{{"uid", "/etc/passwd"}, {"gid", "/etc/group"}} {
		text, _ := os.ReadFile(table.file) // a container may have none
		for line := range strings.Lines(string(text)) {
			if fields := strings.Split(line, ":"); len(fields) > 2 {
				list = fmt.Appendf(list, "%s %s %s\n", table.kind, fields[2], fields[0])
			}
		}
	}
	return string(list)
}

// namesOf returns the names for the numbers in a backup. The first line with a number counts.
func namesOf(holder string, mirrors []dircopy.Mirror) (list []byte) {
	for line := range strings.Lines(holder) {
		var kind string
		var number int
		_, _ = fmt.Sscan(line, &kind, &number) // then no kind fits
		isKept := func(m dircopy.Mirror) bool {
			return kind == "uid" && m.SameUsers[number] || kind == "gid" && m.SameGroups[number]
		}
		if slices.ContainsFunc(mirrors, isKept) {
			list = append(list, line...)
		}
	}
	return append(list, accountNames()...)
}

// distrust takes a directory that another user can write only if it is empty. That user may have prepared a note, and links.
func (d backupDir) distrust() error {
	info, err := os.Stat(string(d))
	if err != nil || disk.Owner(info) == os.Geteuid() && info.Mode().Perm()&0o022 == 0 {
		return err
	}
	if err := d.checkEmpty(); err != nil {
		return err
	}
	if err := d.hide(); err != nil {
		return err
	}
	return d.checkEmpty() // until now, that user could still add files
}

func (d backupDir) checkEmpty() error {
	entries, err := os.ReadDir(string(d))
	for _, entry := range entries {
		if entry.Name() != "lost+found" {
			return fmt.Errorf("other users can write to %s, and it has %s. Name an empty directory", d, entry.Name())
		}
	}
	return err
}

// claim changes nothing if the directory has anything but a backup, which may be an unfinished one.
// paths are the directories of the data that it may have.
func (d backupDir) claim(paths []string) error {
	isOurs := !disk.Missing(d.join(noteFile)) || !disk.Missing(d.join(workDir))
	err := filepath.WalkDir(string(d), func(path string, entry fs.DirEntry, err error) error {
		inside := strings.TrimPrefix(path, string(d))
		switch {
		case err != nil || inside == "":
			return err
		case inside == "/lost+found":
			return fs.SkipDir
		case !isOurs:
			return d.foreign(path)
		case !entry.IsDir() && isOwnName(entry.Name()):
			return nil
		case !entry.IsDir():
			return d.foreign(path)
		case slices.Contains(paths, inside) || isOwnName(entry.Name()):
			return fs.SkipDir
		}
		return nil
	})
	if err != nil {
		return err
	}
	return d.hide()
}

// isOwnName also covers the drafts of the notes, and the stages of the copy engine.
func isOwnName(name string) bool {
	name = strings.TrimPrefix(name, ".")
	return strings.HasPrefix(name, "regent-")
}

func (d backupDir) foreign(path string) error {
	return fmt.Errorf("%s has %s, which no backup of this app has written. Move it away, or name an empty directory", d, path)
}

// hide closes the directory to all other users. The files in it keep their owners, so only this protects them.
func (d backupDir) hide() error {
	// Some file systems refuse these calls, and others ignore them. Only the result counts.
	_ = os.Chown(string(d), os.Geteuid(), -1)
	_ = os.Chmod(string(d), 0o700)
	info, err := os.Stat(string(d))
	if err == nil && (info.Mode().Perm() != 0o700 || disk.Owner(info) != os.Geteuid()) {
		return fmt.Errorf("%s can't be closed to other users. Use a file system that keeps owners and modes", d)
	}
	return err
}

// openWork returns the directory for the keeper. What a keeper has noted under another path, as before a
// "restic restore", is about other files. So that goes.
func (d backupDir) openWork() (string, error) {
	own := fmt.Sprintf("%.8x", sha256.Sum256([]byte(d)))
	if err := os.MkdirAll(d.join(workDir), 0o700); err != nil {
		return "", err
	}
	entries, err := os.ReadDir(d.join(workDir))
	if err != nil {
		return "", err
	}
	for _, entry := range entries {
		if entry.Name() == own {
			continue
		}
		if err := os.RemoveAll(filepath.Join(d.join(workDir), entry.Name())); err != nil {
			return "", err
		}
	}
	return filepath.Join(d.join(workDir), own), nil
}
