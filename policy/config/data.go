package config

// This file reads the keys that say where an app keeps its data.

import (
	"path"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/config/tree"
)

// Storage is the absolute path of a directory, or the name of a volume of a Compose project.
// An anonymous volume is named SERVICE:PATH, with its path in the container. The volumes of another container are container:NAME.
type Storage string

// IsVolume reports whether s is the name of a volume.
func (s Storage) IsVolume() bool { return !path.IsAbs(string(s)) }

const (
	defaultMaxLag = 15 * time.Minute
	maxLagMin     = 5 * time.Second

	// One record of the store names all directories of an app.
	storagesMax   = 64
	storageLenMax = 1024 // bytes
)

var volumeName = lazy.Compile(`^((container:)?\w[\w.-]*|[\w.-]+:/\PC*)$`)

const colonHint = "Docker's form SOURCE:TARGET does not work here. Name only the directory on the machine, or the volume of a Compose project"

var notOnePath = lazy.Compile(`[*?$]|[, ]/`)

// storages returns the field for one Storage or a list. It sorts them.
func storages(dst *[]Storage) field {
	return bind(dst, "path or volume, or a list", quoteListIfSet, func(d *decoder, v tree.Value, what string) []Storage {
		items := d.oneOrList(v, what)
		if len(items) > storagesMax {
			d.errorf(v.At, "%s has %d entries, but at most %d are allowed", what, len(items), storagesMax).Hint = "name a directory that contains several of them"
			return nil
		}
		return union(convert(items, func(item tree.Value) Storage { return d.storage(item, what) }))
	})
}

// noData is the answer of an app that keeps nothing. In a list, that word is still the name of a volume.
const noData = "none"

func saysNoData(v tree.Value) bool { return v.IsText() && v.Text == noData }

// data returns the field for the key "data".
func data(a *App) field {
	list := storages(&a.Data)
	return field{
		allowed: "`none`, " + list.allowed,
		read: func(d *decoder, v tree.Value, what string) {
			a.HasNoData = saysNoData(v)
			if a.HasNoData {
				a.Data = nil
				return
			}
			list.read(d, v, what)
		},
		print: func() string {
			if a.HasNoData {
				return noData
			}
			return list.print()
		},
	}
}

// OwesAnswerOnData reports whether the app is a unit that does not say where its data is. No search finds the files of
// a service that runs as root, so "regent apply" asks before the first start.
func (a App) OwesAnswerOnData() bool {
	isService := a.Unit != "" && a.Compose == "" && !a.Schedule.IsSet()
	hasAnswer := a.HasNoData || len(a.Data) > 0 || len(a.Mounts) > 0
	return isService && !hasAnswer
}

func (d *decoder) storage(v tree.Value, what string) Storage {
	const expected = "an absolute path such as /srv/wiki, or the name of a Compose volume"
	switch name := d.text(v, expected); {
	case len(name) > storageLenMax:
		d.errorf(v.At, "%s: an entry has %d bytes, but at most %d are allowed", what, len(name), storageLenMax).Hint = "use a shorter path"
	case name == "" || volumeName.MatchString(name):
		return Storage(name)
	case !path.IsAbs(name) || strings.ContainsFunc(name, unicode.IsControl):
		if e := d.expected(v, expected); strings.Contains(name, ":") {
			e.Hint = colonHint
		}
	default:
		if strings.Contains(name, ":") {
			d.warnf(v.At, "%s: %q has a colon, and is taken as the name of one directory", what, tree.Clip(name)).Hint = colonHint
		}
		return Storage(path.Clean(name))
	}
	return ""
}

func (a *App) defaultMaxLag() time.Duration { return max(defaultMaxLag, 3*a.CopyEvery) }

func maxLag(a *App) field {
	return autoDuration(&a.MaxLag, maxLagMin).printIfUnset(func() bool { return a.MaxLag == 0 || a.MaxLag == a.defaultMaxLag() }, "")
}

// checkData refuses the entries of "data" and "disposable" that could have no effect, or that contradict another key.
func (d *decoder) checkData(c *Config) {
	mounted := c.mountPoints()
	for i, a := range c.Apps {
		at := d.entryAt[entryID{"apps", string(a.Name)}]
		if j := slices.IndexFunc(a.Disposable, Storage.IsVolume); j >= 0 && a.Compose == "" {
			e := d.errorf(at, "%q in disposable of %s is not an absolute path", a.Disposable[j], a.Name)
			e.Hint = "name the directory that may be lost, such as /var/lib/redis. For a disk, write disposable: true inside mount"
		}
		switch {
		case len(a.Data) == 0 && a.MaxLag != 0:
			d.errorf(at, "%s has max_lag, but no data", a.Name).Hint = "name its directories in data, or remove max_lag. A mount may not lag at all"
		case len(a.Data) == 0:
			continue
		}
		if a.MaxLag == 0 {
			c.Apps[i].MaxLag = a.defaultMaxLag()
		}
		for _, s := range a.Data {
			if notOnePath.MatchString(string(s)) {
				d.warnf(at, "the data %q of %s is taken as the name of one directory. Patterns and variables are not expanded, and a list needs brackets and commas: [/srv/a, /srv/b]", s, a.Name)
			}
			switch mounter := mounted.appAt(string(s)); {
			case s.IsVolume() && a.Compose == "" && strings.Contains(string(s), ":"):
				d.errorf(at, "the data %q of %s is not an absolute path", s, a.Name).Hint = colonHint
			case s == noData && a.Compose == "":
				d.errorf(at, "the data of %s has none in a list", a.Name).Hint = "write data: none, or list only directories"
			case s.IsVolume() && a.Compose == "":
				d.errorf(at, "the data %q of %s is not an absolute path", s, a.Name).Hint = "begin it with /. Only a Compose project can name a volume"
			case systemPath.MatchString(string(s)):
				d.errorf(at, "the data %q of %s belongs to the system", s, a.Name).Hint = "name a directory of the app, such as /srv/wiki"
			case slices.Contains(a.Disposable, s):
				d.errorf(at, "%s has %q in both data and disposable", a.Name, s).Hint = "remove one of them"
			case mounter != "":
				d.errorf(at, "the data %q of %s is on a mount of %s", s, a.Name, mounter).Hint = "remove it from data. A mount counts as data already"
			}
		}
	}
}

var (
	plainInYAML = lazy.Compile(`^[a-zA-Z/][\w./-]*$`)
	wordOfYAML  = lazy.Compile(`(?i)^(y|n|yes|no|on|off|true|false|null)$`)
)

// StorageLine returns a key with its entries, as a line for a YAML file.
func StorageLine(key string, entries []Storage) string {
	var words []string
	for _, entry := range entries {
		word := string(entry)
		if !plainInYAML.MatchString(word) || wordOfYAML.MatchString(word) {
			word = tree.Value{Kind: tree.String, Text: word}.JSON()
		}
		words = append(words, word)
	}
	return key + ": [" + strings.Join(words, ", ") + "]"
}
