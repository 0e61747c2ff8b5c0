package config

import (
	"path"
	"slices"
	"strings"
	"unicode"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/config/tree"
)

// composeNameMax lets the names of the app's slice and units fit systemd's limit, even if each character needs an escape.
const composeNameMax = 50

func composeFile(dst *string) field {
	return cleanPath(dst, "the absolute path of a file, such as /srv/web/compose.yaml", false)
}

func volumeDir(dst *string) field {
	return cleanPath(dst, "the absolute path of a directory on the app's mount, such as /srv/disk/volumes", true)
}

// cleanPath returns the field for an absolute path. Only that of a directory may end with a slash.
func cleanPath(dst *string, expected string, isDir bool) field {
	return bind(dst, "absolute path", quoteIfSet, func(d *decoder, v tree.Value, key string) string {
		d.checkLength(v, key)
		name := d.text(v, expected)
		fitsKind := isDir || !strings.HasSuffix(name, "/")
		if path.IsAbs(name) && fitsKind && !strings.ContainsFunc(name, unicode.IsControl) {
			return path.Clean(name)
		} else if name != "" {
			d.expected(v, expected)
		}
		return ""
	})
}

// checkVolumeDir refuses a directory that would not move with the app, or that an earlier app has taken.
func (d *decoder) checkVolumeDir(c *Config, a App, taken bool) {
	var mounts []Mount
	for earlier, i := []policy.App{a.Name}, 0; i < len(earlier); i++ { // the apps in "with" start first
		if other, ok := c.App(earlier[i]); ok && !slices.Contains(earlier[:i], other.Name) {
			mounts, earlier = append(mounts, other.Mounts...), append(earlier, other.With...)
		}
	}
	switch at := d.entryAt[entryID{"apps", string(a.Name)}]; {
	case a.VolumeDir == "":
	case a.Compose == "":
		d.errorf(at, "%s has the key volume_dir, but it is no Compose project", a.Name).Hint = "remove the key"
	case taken:
		d.errorf(at, "another app has the same volume_dir as %s, so their volumes could mix", a.Name).Hint = "give each app a directory of its own"
	case !slices.ContainsFunc(mounts, func(m Mount) bool { return m.Contains(a.VolumeDir) }):
		d.errorf(at, "the volume_dir %q of %s is not on a mount of the app", a.VolumeDir, a.Name).Hint = "name a directory below mount.path, of this app or of an app in its key with"
	}
}

// finishCompose refuses the keys that don't fit a Compose project, and then gives each project its Unit.
func (d *decoder) finishCompose(c *Config) {
	owners, volumeDirs := map[[2]string]policy.App{}, map[string]bool{}
	for i, a := range c.Apps {
		d.checkVolumeDir(c, a, volumeDirs[a.VolumeDir])
		volumeDirs[a.VolumeDir] = true
		if a.Compose == "" {
			continue
		}
		refuse := func(given bool, what, hint string) {
			if given {
				d.errorf(d.entryAt[entryID{"apps", string(a.Name)}], "%s has the key compose, so it can't have %s", a.Name, what).Hint = hint
			}
		}
		project := [2]string{a.Compose, a.Env["COMPOSE_PROJECT_NAME"]}
		refuse(owners[project] != "", "the same project as "+string(owners[project]), "list the file once, or set COMPOSE_PROJECT_NAME in env")
		refuse(len(a.Command) > 0, "a command", "remove one of them")
		refuse(a.Unit != "", "a unit", "remove one of them")
		refuse(a.Schedule.IsSet(), "a schedule", "give the job a command or a unit")
		refuse(a.Limits != policy.Limits{}, "limits", "set mem_limit, cpus, pids_limit or ulimits in "+a.Compose)
		refuse(a.Stop.Signal != "TERM", "stop.signal", "set stop_signal in "+a.Compose)
		refuse(a.Checks.Ready.Notify || a.Checks.Health.Notify, "a notify check", "use http, tcp or exec")
		refuse(len(a.Name) > composeNameMax, "such a long name", "use at most 50 characters")
		owners[project], c.Apps[i].Unit = a.Name, string(a.Name)+".compose"
	}
}
