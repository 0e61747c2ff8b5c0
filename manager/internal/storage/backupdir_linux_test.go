package storage

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/regent/regent/manager/internal/storage/dircopy"
	"github.com/regent/regent/policy/appdata"
)

func backupDirWith(t *testing.T, files ...string) backupDir {
	d := backupDir(t.TempDir())
	must(t, os.Chmod(string(d), 0o755))
	for _, file := range files {
		must(t, os.MkdirAll(filepath.Dir(d.join(file+"x")), 0o755))
		if !strings.HasSuffix(file, "/") {
			must(t, os.WriteFile(d.join(file), nil, 0o600))
		}
	}
	return d
}

func TestBackupClaimsOnlyItsOwnDirectory(t *testing.T) {
	for files, foreign := range map[string]string{
		"":             "",
		"lost+found/x": "",
		".regent-work/ srv/www/half srv/.regent-stamp-backup.copy-1/stage/f": "",
		"regent-backup.json regent-names.txt srv/www/page":                   "",
		"letter":                        "letter",
		"empty/":                        "empty",
		"srv/www/page":                  "srv",
		"regent-backup.json srv/letter": "srv/letter",
	} {
		d := backupDirWith(t, strings.Fields(files)...)
		err := d.claim([]string{"/srv/www"})
		info, statErr := os.Stat(string(d))
		must(t, statErr)
		isHidden := info.Mode().Perm() == 0o700
		if foreign == "" && (err != nil || !isHidden) {
			t.Errorf("%q: %v, with the mode %v", files, err, info.Mode())
		}
		if foreign != "" && (err == nil || !strings.Contains(err.Error(), d.join(foreign)+",") || isHidden) {
			t.Errorf("%q: %v, with the mode %v", files, err, info.Mode())
		}
	}
}

// Another user could have prepared a note that names a link.
func TestBackupTrustsNoDirectoryThatOthersCanWrite(t *testing.T) {
	for files, isRefused := range map[string]bool{"": false, "lost+found/": false, "regent-backup.json": true, ".regent-work/": true} {
		d := backupDirWith(t, strings.Fields(files)...)
		must(t, os.Chmod(string(d), 0o777))
		if err := d.distrust(); (err != nil) != isRefused {
			t.Errorf("%q: %v", files, err)
		}
	}
}

func TestNamesOfABackupPreferTheHoldersForANumberThatWasKept(t *testing.T) {
	holder := "uid 105 postgres\nuid 106 unused\ngid 105 ssl\n"
	kept := []dircopy.Mirror{{SameUsers: map[int]bool{105: true}}}
	if got := string(namesOf(holder, kept)); got != "uid 105 postgres\n"+accountNames() {
		t.Errorf("got:\n%s", got)
	}
}

// noteOfSchema1 must open in each later release.
const noteOfSchema1 = `{"schema": 1, "app": "web", "time": "2027-01-10T02:54:40.484Z", "node": "regent@a",
	"dirs": [{"app": "web", "name": "/srv/www", "path": "/srv/www", "numeric_ids": true, "files": 1, "bytes": 6, "sum": "5452063982847706511"}],
	"covers": [{"open": true, "parents": [{"path": "/srv", "height": 1, "mode": 493, "user": {"number": 0, "name": "root"}, "group": {"number": 0}}]}]}`

func TestNoteOfABackup(t *testing.T) {
	d := backupDirWith(t)
	read := func(text string) (delivery, error) {
		must(t, os.WriteFile(d.join(noteFile), []byte(text), 0o600))
		return d.readNote()
	}
	note, err := read(noteOfSchema1)
	must(t, err)
	var found appdata.Tally
	found.Add(appdata.TalliedFile{Path: "index.html", IsRegular: true, Size: 6, Seconds: 1_800_000_000, User: 33, Group: 33, Mode: 0o644})
	if !note.Vouches("/srv/www", found) || !note.Dirs[0].NumericIDs || note.Time.Unix() != 1799549680 || note.Covers[0].Parents[0].Mode != 0o755 {
		t.Errorf("got %+v, and the files have %+v", note, found)
	}
	for old, damaged := range map[string]string{
		`"schema": 1`: `"schema": 2`, `"path": "/srv/www"`: `"path": "/../etc"`, `"covers"`: `"other"`, `}]}]}`: "",
	} {
		if _, err := read(strings.Replace(noteOfSchema1, old, damaged, 1)); err == nil {
			t.Errorf("a note with %q in place of %q opens", damaged, old)
		}
	}
}
