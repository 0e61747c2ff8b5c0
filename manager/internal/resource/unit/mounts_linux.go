package unit

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/trouble"
)

// MountWarning names the disks that the unit's start mounts. It has no Text if there are none. systemd gets this much time.
func MountWarning(ctx context.Context, name string, limit time.Duration) (warning trouble.Trouble, _ error) {
	if err := systemd.CheckMachine(); err != nil {
		return warning, err
	}
	isApp := func(unit string) bool { return unit == name || !disk.Missing(dropInOf(unit)) }
	err := withService(ctx, name, limit, func(s conn) (first error) {
		warning = mountWarning(name, graph(func(unit string) vertex {
			all, err := s.other(unit).settings()
			first = cmp.Or(first, err)
			return vertexOf(unit, all, isApp)
		}).disksOf(name))
		return first
	})
	return warning, err
}

func vertexOf(name string, all map[string]any, isApp func(string) bool) vertex {
	text := func(key string) string { return systemd.Property[string](all, key) }
	list := func(keys ...string) (names []string) {
		for _, key := range keys {
			names = append(names, systemd.Property[[]string](all, key)...)
		}
		return names
	}
	v := vertex{
		pulls: list("Requires", "Wants", "BindsTo", "Upholds"), pulledBy: list("RequiredBy", "WantedBy", "BoundBy", "UpheldBy"),
		isApp: isApp(name) || slices.ContainsFunc(list("Triggers"), isApp),
	}
	switch {
	case isApp(name):
		v.pulls = append(v.pulls, socketsOf(all)...)
	case strings.HasSuffix(name, ".automount"):
		v.pulls = append(v.pulls, list("Triggers")...)
	case strings.HasSuffix(name, ".mount") && text("FragmentPath") != "" && text("LoadState") == "loaded":
		v.what, v.where, v.fileSystem = text("What"), text("Where"), text("Type")
		if file, _ := os.ReadFile(text("FragmentPath")); bindOption.Match(file) && withoutDisk.MatchString(v.fileSystem) {
			v.fileSystem = "" // as before the start: only an active bind mount shows the type of its source
		}
	}
	return v
}

var bindOption = lazy.Compile(`(?m)^Options\s*=.*\br?bind\b`)
