package compose

// Where does a project keep data, and does its app say so? This file has no I/O.

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// backing is what is behind a named volume. The files and the daemon describe it in the same way.
type backing struct {
	Driver  string            `json:"driver,omitempty"`
	Options map[string]string `json:"driver_opts"`
}

type backingKind int

const (
	inDocker backingKind = iota // a directory of the daemon
	bound                       // the directory in the option "device"
	inMemory
	opaque // a plugin, or a share or a disk that Docker mounts only while a container runs
)

func (b backing) kind() backingKind {
	switch {
	case b.Driver != "" && b.Driver != "local":
		return opaque
	case b.hasOption("bind") || b.hasOption("rbind"):
		return bound
	case b.Options["type"] == "":
		return inDocker
	case b.Options["type"] == "tmpfs" || b.Options["type"] == "ramfs":
		return inMemory
	}
	return opaque
}

func (b backing) equals(other backing) bool {
	driver := func(b backing) string { return strings.TrimSuffix(cmp.Or(b.Driver, "local"), ":latest") }
	return driver(b) == driver(other) && maps.Equal(b.Options, other.Options)
}

func (b backing) hasOption(name string) bool {
	return slices.Contains(strings.Split(b.Options["o"], ","), name)
}

// ofContainer begins an entry of volumes_from that names a container outside the project.
const ofContainer = "container:"

// store is a volume or a bind mount.
type store struct {
	name       config.Storage // the key of a volume, SERVICE:PATH for an anonymous one, or the source of a bind mount
	dockerName string         // of a named volume
	backing
	dir      string // "" if the files don't tell
	writable bool
}

// stores returns the volumes and bind mounts of the active services, sorted by name. root is the daemon's directory.
func (m Model) stores(root string) []store {
	all := map[config.Storage]store{}
	for name := range m.Services {
		for _, v := range m.mountsOf(name) {
			var s store
			switch r := m.Volumes[v.Source]; {
			case v.Type == "bind":
				s = store{name: config.Storage(path.Clean(v.Source)), dir: path.Clean(v.Source)}
			case v.Type != "volume":
				continue
			case v.Source == "":
				s = store{name: config.Storage(name + ":" + path.Clean(v.Target))}
			default:
				s = store{name: config.Storage(v.Source), dockerName: r.Name, backing: r.backing}
				if s.kind() == bound {
					s.dir = path.Clean(r.Options["device"])
				} else if s.kind() == inDocker {
					s.dir = path.Join(root, "volumes", r.Name, "_data")
				}
			}
			s.writable = all[s.name].writable || !v.ReadOnly && !s.hasOption("ro")
			all[s.name] = s
		}
		for _, entry := range m.Services[name].VolumesFrom {
			if other, ok := strings.CutPrefix(entry, ofContainer); ok {
				other, mode, _ := strings.Cut(other, ":")
				s := store{name: config.Storage(ofContainer + other), backing: backing{Driver: ofContainer}}
				s.writable = all[s.name].writable || mode != "ro"
				all[s.name] = s
			}
		}
	}
	return slices.SortedFunc(maps.Values(all), func(a, b store) int { return cmp.Compare(a.name, b.name) })
}

// mountsOf adds an anonymous volume for each VOLUME of the service's image at which nothing else is mounted.
func (m Model) mountsOf(name string) []volume {
	s := m.Services[name]
	all, taken := slices.Clone(s.Volumes), m.targetsOf(name, map[string]bool{})
	for target := range s.image.Config.Volumes {
		if !slices.Contains(taken, path.Clean(target)) {
			all = append(all, volume{Type: "volume", Target: target})
		}
	}
	return all
}

// targetsOf returns the paths at which the files mount something into a service.
func (m Model) targetsOf(name string, seen map[string]bool) (all []string) {
	s := m.Services[name]
	if s == nil || seen[name] {
		return nil
	}
	seen[name] = true
	for _, v := range s.Volumes {
		all = append(all, path.Clean(v.Target))
	}
	for _, entry := range s.Tmpfs {
		target, _, _ := strings.Cut(entry, ":")
		all = append(all, path.Clean(target))
	}
	for _, entry := range s.VolumesFrom {
		from, _, _ := strings.Cut(entry, ":")
		if all = append(all, m.targetsOf(from, seen)...); m.Services[from] != nil {
			for target := range m.Services[from].image.Config.Volumes {
				all = append(all, path.Clean(target))
			}
		}
	}
	return all
}

// findVolume takes the name in the files, or else the one that "docker volume ls" shows.
func findVolume(all []store, name config.Storage) (store, bool) {
	for _, fits := range []func(store) bool{
		func(s store) bool { return s.name == name },
		func(s store) bool { return s.dockerName == string(name) },
	} {
		if i := slices.IndexFunc(all, fits); i >= 0 {
			return all[i], true
		}
	}
	return store{}, false
}

// stampable returns a volume that "data" names, or why it can get no stamp.
func stampable(all []store, name config.Storage) (store, error) {
	s, found := findVolume(all, name)
	if !found {
		var names []config.Storage
		for _, s := range all {
			if s.name.IsVolume() {
				names = append(names, s.name)
			}
		}
		return s, fmt.Errorf("data names %s, but no active service has that volume. Correct the name; the volumes are: %s", name, cmp.Or(status.JoinFirst(names, 8, ", "), "none"))
	}
	return s, s.refuseStamp(name)
}

func (b backing) refuseStamp(name config.Storage) error {
	switch {
	case b.kind() == inMemory:
		return fmt.Errorf("data names the volume %s, which is only in memory. Remove it from data", name)
	case b.Driver == ofContainer:
		return fmt.Errorf("data names %s, but regent can't copy the volumes of another container. In the project's file, replace volumes_from with those volumes, and name them in data", name)
	case b.kind() == opaque:
		return fmt.Errorf("data names the volume %s, but regent can't look into its driver, share or device. Mount that on the machine and use a bind mount, or list the volume in disposable", name)
	}
	return nil
}

// Declared is what an app says about its data.
type Declared struct {
	Data, Disposable []config.Storage
	Mounts           []string // the paths of the disks that move with the app
	File             string   // the project's own, whose directory may be data too
	Moves            bool     // the app is no job, and may run on several nodes
	Copies           bool     // it has copy_every
}

// place is what a machine has at a path.
type place struct {
	real          string // without links
	missing, file bool   // a socket or a device is a file too
	shared        bool   // it is on a network file system
}

// ofMachine matches what describes a machine, or ends with its boot. Some machines lack these files.
var ofMachine = lazy.Compile(`^/(proc|sys|dev|(var/)?run|(usr/)?lib/modules|etc/(localtime|timezone|machine-id)|tmp/\.X11-unix)(/|$)`)

func (s store) keepsData(at place) bool {
	isScratch := ofMachine.MatchString(s.dir) || trap.IsScratch(string(s.name))
	if _, inContainer, isAnonymous := strings.Cut(string(s.name), ":/"); isAnonymous && s.name.IsVolume() {
		isScratch = trap.IsScratch("/" + inContainer)
	}
	isShared := at.shared || procinfo.Mount{Type: s.Options["type"]}.IsShared()
	if !s.writable || s.kind() == inMemory || at.file || isShared {
		return false
	}
	return !isScratch || within(s.dir, "/run/media")
}

func within(file, dir string) bool {
	return file != "" && strings.HasPrefix(file+"/", strings.TrimSuffix(dir, "/")+"/")
}

// Gaps are the differences between a project and what its app says.
type Gaps struct {
	unnamed  []string // describes the stores that nothing covers
	stranded []string // their names
	unknown  []string // describes the entries that match no store
	lines    []string // the keys that would cover all stores

	anonymous   []config.Storage // the unnamed volumes that regent can't copy
	needsCopies bool
}

func (d Declared) gaps(all []store, look func(path string) place) (g Gaps) {
	places := map[config.Storage]place{}
	for _, s := range all {
		if s.dir != "" {
			places[s.name] = look(s.dir)
		}
	}
	covered := map[config.Storage]bool{}
	// cover reports whether the entry has to do with any store. A directory inside a store covers nothing.
	// A directory of the system, such as /, covers only itself.
	cover := func(entry config.Storage) (matches bool) {
		if entry.IsVolume() {
			s, found := findVolume(all, entry)
			covered[s.name] = true
			return found
		}
		dir := look(string(entry)).real
		matches = d.File != "" && within(look(path.Dir(d.File)).real, dir)
		ofSystem := config.Mount{Path: dir}.HidesSystem()
		for name, at := range places {
			covers := at.real == dir || !ofSystem && within(at.real, dir)
			covered[name] = covered[name] || covers
			matches = matches || covers || within(dir, at.real)
		}
		return matches
	}
	known := func(key string, entries []config.Storage) []config.Storage {
		return slices.DeleteFunc(slices.Clone(entries), func(entry config.Storage) bool {
			matches := cover(entry)
			if !matches {
				g.unknown = append(g.unknown, fmt.Sprintf("%s in %s", entry, key))
			}
			return !matches
		})
	}
	data, disposable := known("data", d.Data), known("disposable", d.Disposable)
	for _, dir := range d.Mounts {
		cover(config.Storage(dir))
	}
	var moreData, moreDisposable []config.Storage
	for _, s := range all {
		if !d.Moves || covered[s.name] || !s.keepsData(places[s.name]) {
			continue
		}
		g.unnamed = append(g.unnamed, s.describe(places[s.name]))
		g.stranded = append(g.stranded, string(s.name))
		if s.kind() == opaque || s.dir != "" && (config.Mount{Path: s.dir}).HidesSystem() { // "data" would be refused
			moreDisposable = append(moreDisposable, s.name)
		} else {
			moreData = append(moreData, s.name)
		}
	}
	g.lines = slices.Concat(line("data", data, moreData), line("disposable", disposable, moreDisposable))
	g.anonymous = slices.DeleteFunc(slices.Clone(moreData), func(s config.Storage) bool { return !s.IsVolume() || !strings.Contains(string(s), ":") })
	g.needsCopies = len(moreData) > 0 && len(d.Data) == 0 && !d.Copies // an app with other data has chosen who copies it
	return g
}

func (s store) describe(at place) string {
	if s.Driver == ofContainer {
		return "the volumes_from " + string(s.name) + " (to keep them, list those volumes in the project's file instead)"
	} else if s.name.IsVolume() {
		return "the volume " + string(s.name)
	} else if at.missing { // it may be a file that somebody has not copied
		return s.dir + " (missing, so Docker makes a directory)"
	}
	return s.dir
}

// line returns a key with its old and its new entries, or nothing if none is new.
func line(key string, old, added []config.Storage) []string {
	if len(added) == 0 {
		return nil
	}
	return []string{config.StorageLine(key, slices.Concat(old, added))}
}

// Stranded returns the volumes and directories that would stay behind in a move.
func (g Gaps) Stranded() []string { return g.stranded }

// Text names the gaps and the way out. It is empty if there are none.
func (g Gaps) Text() string { return g.trouble().Sentence() }

func (g Gaps) trouble() trouble.Trouble {
	if len(g.unnamed) > 0 {
		advice := "List what may be lost in disposable. " + g.copiesAdvice() + "To keep the rest, give the app: " + strings.Join(g.lines, " and ")
		return trouble.Trouble{Text: g.cause(3), Advice: advice}
	} else if len(g.unknown) > 0 {
		return trouble.Trouble{Text: g.cause(len(g.unknown)), Advice: "Correct or remove that"}
	}
	return trouble.Trouble{}
}

func (g Gaps) copiesAdvice() string {
	switch {
	case len(g.anonymous) > 0:
		return "copy_every can copy " + status.JoinFirst(g.anonymous, 3, ", ") + " only if you move its files to a volume with a name. "
	case g.needsCopies:
		return "Add copy_every: 10s, so that regent copies it. "
	}
	return ""
}

// remarkMax is how many bytes of a remark reach the other nodes.
const remarkMax = 512

// Remark is like Text, but never has a line that a heartbeat would cut short.
func (g Gaps) Remark() trouble.Trouble {
	if t := g.trouble(); len(t.Sentence()) <= remarkMax {
		return t
	}
	return trouble.Trouble{Text: g.cause(1), Advice: "To see what to write, run: regent apply --dry-run"}
}

func (g Gaps) cause(namesMax int) string {
	var parts []string
	if len(g.unnamed) > 0 {
		parts = append(parts, "its data and disposable don't name "+status.JoinFirst(g.unnamed, namesMax, ", ")+", so a move could leave data behind")
	}
	if len(g.unknown) > 0 {
		parts = append(parts, "no volume or bind mount matches "+status.JoinFirst(g.unknown, namesMax, ", "))
	}
	return strings.Join(parts, ", and ")
}
