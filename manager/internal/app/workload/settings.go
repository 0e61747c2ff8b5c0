package workload

import (
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/manager/internal/resource/compose"
	"github.com/regent/regent/manager/internal/resource/etc"
	systemdunit "github.com/regent/regent/manager/internal/resource/unit"
	"github.com/regent/regent/policy/config"
	"github.com/regent/regent/policy/standby"
)

// SettingsFinder keeps what a node has read of one app's settings. The zero value is ready for any goroutine.
type SettingsFinder = etc.Finder

// Settings returns the sums of a unit's or a project's settings, without a key. Those of a project are among its fingerprints.
// It fails if the node can't tell now. It blocks if a disk hangs.
func (w Workload) Settings(finder *SettingsFinder, fingerprints standby.Fingerprints) (_ standby.Look, ok bool) {
	look := standby.Look{Sums: map[string]string{}, Generated: map[string]bool{}}
	switch w.body.(type) {
	case unit:
		ok = w.def.addUnitSettings(look, finder)
	case project:
		ok = w.def.addProjectSettings(look, fingerprints)
	}
	return look, ok
}

func (d Definition) addUnitSettings(look standby.Look, finder *SettingsFinder) bool {
	service, ok := systemdunit.Describe(d.Unit)
	if !ok {
		return false
	}
	service.IsLeftOut = d.dataFilter()
	files, ok := finder.Find(service)
	for name, file := range files {
		if name != etc.Rest {
			name = "file " + strings.ToValidUTF8(name, "?") // JSON would change it
		}
		look.Sums[name] = file.Sum
		if file.Generated {
			look.Generated[name] = true
		}
	}
	return ok
}

func (d Definition) addProjectSettings(look standby.Look, all standby.Fingerprints) bool {
	isData := d.dataFilter()
	for _, f := range all[:min(len(all), standby.SettingsMax)] {
		file, isSetting := compose.SourceOf(f, d.Compose)
		if !isSetting || isData(file) || isData(disk.WithoutLinks(file)) {
			continue
		}
		if f.Sum == "" {
			f.Sum = standby.Unreadable
		}
		look.Sums[f.Name] = f.Sum
	}
	return len(all) > 0
}

// dataFilter reports whether a file is data of the app's group, or lies on one of its disks. Such a file needs no comparison.
func (d Definition) dataFilter() func(file string) bool {
	apps := []config.App{d.App}
	for _, name := range d.Config.Together(d.Name) {
		if member, ok := d.Config.App(name); ok && name != d.Name {
			apps = append(apps, *member)
		}
	}
	var dirs []string
	for _, app := range apps {
		for _, s := range slices.Concat(app.Data, app.Disposable) {
			if !s.IsVolume() {
				dirs = append(dirs, string(s), disk.WithoutLinks(string(s)))
			}
		}
		for _, m := range app.Mounts {
			dirs = append(dirs, m.Path)
		}
	}
	return func(file string) bool {
		return slices.ContainsFunc(dirs, func(dir string) bool { return file == dir || strings.HasPrefix(file, dir+"/") })
	}
}
