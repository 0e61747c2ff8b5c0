package systemd

// A node looks at each of its units every few seconds. It asks systemd for a unit's settings only if a file has changed.

import (
	"fmt"
	"maps"
	"path/filepath"
	"reflect"
	"slices"
	"sync"
	"time"

	"golang.org/x/sys/unix"
)

// settingsMaxAge covers the changes that describeFiles misses, such as a new unit that depends on this one.
const settingsMaxAge = 5 * time.Minute

// Settings are the properties of a unit that are no numbers. Only those that come from its files are up to date.
type Settings struct {
	All   map[string]any
	Files string // changes with the unit's files, and with each daemon-reload
	read  time.Time
}

var remembered = struct {
	sync.Mutex
	of map[string]Settings
}{of: map[string]Settings{}}

// Settings may answer without systemd.
func (c Conn) Settings() (Settings, error) {
	remembered.Lock()
	last := remembered.of[c.Name]
	remembered.Unlock()
	before := describeFiles(c.Name, last.All)
	if before == last.Files && time.Since(last.read) < last.maxAge() {
		return last.clone(), nil
	}
	all, err := c.Properties()
	if err != nil {
		return Settings{}, err
	}
	now := Settings{All: map[string]any{}, Files: describeFiles(c.Name, all), read: time.Now()}
	if describeFiles(c.Name, last.All) != before { // the answer may be from before that change
		now.Files = before
	}
	for name, value := range all {
		if isSetting(value) {
			now.All[name] = value
		}
	}
	remembered.Lock()
	defer remembered.Unlock()
	maps.DeleteFunc(remembered.of, func(_ string, s Settings) bool { return time.Since(s.read) > 2*settingsMaxAge })
	remembered.of[c.Name] = now
	return now.clone(), nil
}

// clone lets a caller filter the lists of names in place.
func (s Settings) clone() Settings {
	s.All = maps.Clone(s.All)
	for name, value := range s.All {
		if names, ok := value.([]string); ok {
			s.All[name] = slices.Clone(names)
		}
	}
	return s
}

func (s Settings) maxAge() time.Duration {
	if Property[bool](s.All, "NeedDaemonReload") { // systemd reads the new files by itself once the unit has stopped
		return 30 * time.Second
	}
	return settingsMaxAge
}

// isSetting leaves out most of a unit's hundreds of properties. Property returns the zero value for them.
func isSetting(value any) bool {
	v := reflect.ValueOf(value)
	if v.Kind() == reflect.String || v.Kind() == reflect.Slice {
		return v.Len() > 0
	}
	return v.Kind() == reflect.Bool && v.Bool()
}

var (
	unitDirs      = []string{UnitsDir, "/run/systemd/system", "/usr/local/lib/systemd/system", "/lib/systemd/system"}
	signsOfReload = []string{"/run/systemd/generator", "/run/systemd/systemd-units-load"}
)

// describeFiles looks at the files that the unit had, and at the directories in which it could get more.
func describeFiles(name string, all map[string]any) string {
	paths := slices.Concat(unitDirs, signsOfReload, []string{Property[string](all, "FragmentPath")})
	for _, dropIn := range Property[[]string](all, "DropInPaths") {
		paths = append(paths, dropIn, filepath.Dir(dropIn))
	}
	for _, dir := range unitDirs {
		paths = append(paths, filepath.Join(dir, name+".d"))
	}
	var text []byte
	for _, path := range paths {
		var file unix.Stat_t
		_ = unix.Stat(path, &file) // a missing file has zeros
		text = fmt.Appendln(text, file.Ino, file.Size, file.Ctim.Nano())
	}
	return string(text)
}
