package workload

// Would the app find its data on another machine? Package trap judges, and this file gathers the facts.

import (
	"cmp"
	"context"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/mount"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/manager/internal/storage"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/appdata/trap"
	"github.com/regent/regent/policy/config"
)

const (
	trapSearchMax   = 10 * time.Second // Docker may be slow to locate a volume
	applySearchMax  = 4 * time.Second  // "regent apply" waits a second longer, and should get what was found by then
	settingsSizeMax = 1 << 20          // bytes
	includesMax     = 3                // levels; files may include each other
)

// Traps judges an app that may move. It fails if systemd does not describe the app's unit. It blocks if a disk hangs.
// isFirst says that this node is the first in the app's list.
func (w Workload) Traps(isFirst bool, traces Traces) (_ trap.Findings, ok bool) {
	var outline systemdunit.Outline
	if _, isUnit := w.body.(unit); isUnit {
		if outline, ok = systemdunit.ReadOutline(w.def.Unit); !ok {
			return trap.Findings{}, false
		}
	}
	if w.awaitsSettings(outline, isFirst) {
		return trap.Findings{}, true
	}
	if _, isUnit := w.body.(unit); isUnit && traces.Thorough && len(traces.Users) == 0 { // it may run without regent
		pids, since := systemdunit.Running(w.def.Unit)
		traces = traces.WithProcesses(pids)
		traces.Since = cmp.Or(traces.Since, since)
	}
	host, _ := os.Hostname() // without it, no name matches
	return w.trapsOf(outline, host, traces), true
}

// awaitsSettings reports whether a disk or the first copy will bring the service's settings, and so perhaps a cure.
func (w Workload) awaitsSettings(outline systemdunit.Outline, isFirst bool) bool {
	file := w.def.service(outline).SettingsFile(w.def.arguments(outline))
	if file == "" {
		return false
	}
	if target := disk.WithoutLinks(file); w.def.onDisk(target) && !mount.Holds(target) {
		return true
	}
	return !isFirst && slices.ContainsFunc(w.VisibleData(), func(dir storage.Dir) bool {
		return dir.Kept && appdata.Contains(dir.Name, file) && disk.Missing(filepath.Join(dir.Name, storage.FileName(w.def.Name)))
	})
}

func (w Workload) trapsOf(outline systemdunit.Outline, host string, traces Traces) trap.Findings {
	d := w.def
	limit := trapSearchMax
	if d.Depth == ForApply {
		limit = applySearchMax
	}
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	a := trap.App{Service: d.service(outline), Host: host, Commands: outline.Commands, Before: outline.Before, Health: d.Checks.Health.Exec, Copies: w.isCopied}
	a.Moves = func(dir string) bool { return d.movesWithApp(dir) || d.isDisposable(dir) }
	if d.Schedule.IsSet() { // what a job writes is no state
		a.Settings = d.trapSettings(a.Service, outline, nil)
		return trap.Judge(a)
	}
	a.App = d.Name
	a.Keys = trap.Keys{Data: d.Data, Disposable: d.Disposable, Copies: d.CopyEvery > 0, OwesAnswer: d.IsNew && d.OwesAnswerOnData()}
	inData := w.glanceAtData(ctx, host)
	a.Settings = d.trapSettings(a.Service, outline, inData.settings)
	a.Dirs, a.Mnesia = inData.named, inData.mnesia
	traces.links = inData.links
	search := d.newStateSearch(traces, outline)
	a.Places = w.placesLeftBehind(ctx, a, search)
	if a.Keys.OwesAnswer {
		a.SettingsDirs = search.settingsDirs()
	}
	found := trap.Judge(a)
	if len(search.unread) > 0 && d.Depth == ForApply {
		found.Notes = append(found.Notes, trap.UnreadNote(search.unread))
	}
	return found
}

func (d Definition) commands(outline systemdunit.Outline) [][]string {
	return append(slices.Clone(outline.Commands), d.Command)
}

func (d Definition) arguments(outline systemdunit.Outline) []string {
	return slices.Concat(d.commands(outline)...)
}

func (d Definition) service(outline systemdunit.Outline) trap.Service {
	return trap.Identify(outline.Names, d.commands(outline))
}

// trapSettings reads the files of the service, and then those that lie in its data.
func (d Definition) trapSettings(service trap.Service, outline systemdunit.Outline, inData []string) (all trap.Settings) {
	files := []string{service.EarlierSettings(), service.SettingsFile(d.arguments(outline))}
	files = slices.Concat(files, outline.EnvFiles, trap.SettingsOfRelease(d.arguments(outline)))
	if d.Compose != "" {
		files = []string{d.Compose, filepath.Join(filepath.Dir(d.Compose), ".env")}
	}
	for _, pattern := range append(files, inData...) {
		all = append(all, readSettings(pattern, includesMax)...)
	}
	all = append(all, outline.Env...)
	for _, name := range slices.Sorted(maps.Keys(d.Env)) {
		all = append(all, name+"="+d.Env[name])
	}
	for _, command := range d.commands(outline) {
		all = append(all, trap.CommandLine(command))
	}
	return all
}

// readSettings leaves out what it can't read.
func readSettings(pattern string, levels int) (all trap.Settings) {
	if pattern == "" || levels < 0 {
		return nil
	}
	files, _ := filepath.Glob(pattern)
	for _, file := range files {
		info, err := os.Stat(file)
		if err != nil || !info.Mode().IsRegular() || info.Size() > settingsSizeMax {
			continue
		}
		text, _ := os.ReadFile(file)
		for _, line := range trap.Lines(string(text)) {
			all = append(all, line)
			all = append(all, readSettings(trap.Included(file, line), levels-1)...)
		}
	}
	return all
}

// dataGlance is what lies near the top of an app's data.
type dataGlance struct {
	named  []string          // see trap.App.Dirs
	mnesia map[string][]byte // see trap.App.Mnesia
	links  []string

	settings []string // the files of each PostgreSQL
}

func (w Workload) glanceAtData(ctx context.Context, host string) dataGlance {
	g := dataGlance{mnesia: map[string][]byte{}}
	var tops []string
	for _, dir := range w.def.stamped() {
		path, err := dir.Locate(ctx)
		if err == nil && path != "" && (!dir.Mount || mount.Holds(path)) {
			tops = append(tops, path)
		}
	}
	if len(w.def.Mounts) > 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, diskSearchMax)
		defer cancel()
	}
	storage.Glance(ctx, tops, func(path string, entry fs.DirEntry) {
		if entry.Name() == trap.Schema && entry.Type().IsRegular() {
			g.mnesia[filepath.Dir(path)] = storage.ReadBeginning(path, settingsSizeMax)
		}
		if dir := filepath.Dir(path); entry.Name() == trap.AutoSettings {
			g.settings = append(g.settings, filepath.Join(dir, trap.LoginSettings), filepath.Join(dir, trap.MainSettings), path)
		}
		if entry.Type() == fs.ModeSymlink {
			g.links = append(g.links, path)
		}
		if !entry.IsDir() || !trap.MayNameHost(entry.Name(), host) {
			return
		}
		has := func(name string) bool { return !disk.Missing(filepath.Join(path, name)) }
		if !trap.NeedsProof(entry.Name()) || slices.ContainsFunc(trap.NodeFiles(), has) {
			g.named = append(g.named, path)
		}
	})
	return g
}

// placesLeftBehind touches no directory that moves, because that may be on a disk of the app.
func (w Workload) placesLeftBehind(ctx context.Context, a trap.App, s *stateSearch) []trap.Place {
	var known []string
	mayAttach := disks{w.def}.groupMayAttach() // an earlier member may bring the disk with the state
	if !mayAttach {
		known = trap.Outermost(knownState(a))
	}
	if !w.HasProcesses() || w.def.Compose != "" || mayAttach && len(s.traces.Processes) == 0 {
		s.traces = Traces{}
	}
	return s.find(ctx, known)
}

// knownState returns the directories that the table of services names.
func knownState(a trap.App) (found []string) {
	stays := func(dir string) bool { return dir != "" && !a.Moves(dir) && storage.IsLocalDir(dir) }
	dir, patterns := a.Service.State(a.Settings)
	if stays(dir) {
		found = append(found, dir)
	}
	for _, pattern := range patterns {
		fixed, _, _ := strings.Cut(pattern, "/*")
		if a.Moves(fixed) && !strings.Contains(pattern, "*/") {
			continue
		}
		matches, _ := filepath.Glob(pattern)
		for _, match := range matches {
			if a.Moves(match) {
				continue
			}
			info, err := os.Stat(match)
			if err == nil && hasContent(info) {
				match = filepath.Dir(match)
			}
			if stays(match) {
				found = append(found, match)
			}
		}
	}
	return found
}

// isDisposable reports whether the key "disposable" covers all of a path.
func (d Definition) isDisposable(path string) bool {
	return slices.ContainsFunc(d.Disposable, func(s config.Storage) bool {
		dir := string(s)
		return appdata.Contains(dir, path) || appdata.Contains(disk.WithoutLinks(dir), disk.WithoutLinks(path))
	})
}

// movesWithApp reports whether the data or a disk of the app's group has a directory, or a part of it.
// The table of services asks this: who names only a part of such a directory has made a choice.
func (d Definition) movesWithApp(dir string) bool {
	var named []string
	for _, app := range d.mates() {
		named = append(named, dirsOf(app)...)
	}
	if slices.ContainsFunc(named, func(other string) bool { return appdata.Overlap(dir, other) }) {
		return true
	}
	dir = disk.WithoutLinks(dir)
	return slices.ContainsFunc(named, func(other string) bool { return appdata.Overlap(dir, disk.WithoutLinks(other)) })
}

// isCopied reports whether the copies of the app have a file.
func (w Workload) isCopied(file string) bool {
	return slices.ContainsFunc(w.VisibleData(), func(dir storage.Dir) bool {
		inside, isInside := strings.CutPrefix(file, dir.Name+"/")
		if !dir.Kept || !isInside {
			return false
		}
		for parent := filepath.Dir(inside); parent != "."; parent = filepath.Dir(parent) {
			if dir.Except.LeavesOut(parent, true) {
				return false
			}
		}
		return !dir.Except.LeavesOut(inside, false)
	})
}
