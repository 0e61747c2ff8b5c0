package compose

// Would the app read the same files of settings as a container that somebody else has made?

import (
	"cmp"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/regent/regent/internal/disk"
)

// pathsIn returns the files of a list, as compose finds them from the project's directory.
func (m Model) pathsIn(list, separator string) (all []string) {
	for name := range strings.SplitSeq(list, separator) {
		if filepath.IsAbs(name) {
			all = append(all, name)
		} else if name != "" {
			all = append(all, filepath.Join(filepath.Dir(m.File), name))
		}
	}
	return all
}

func hasFile(all []string, file string) bool {
	return slices.ContainsFunc(all, func(name string) bool { return sameFile(name, file) })
}

func (m Model) envFiles() []string {
	return m.pathsIn(cmp.Or(m.variable("COMPOSE_ENV_FILES"), ".env"), ",")
}

var assignment = regexp.MustCompile(`(?m)^\x{feff}?\s*(?:export\s+)?(\w+)\s*[=:]([^#\n]*)`)

// setting returns a variable of compose. The app's env comes first, and in the files the last line wins.
// A reference to another variable stays as it is, and so matches no file.
func (m Model) setting(name string) (value string) {
	for _, file := range m.envFiles() {
		text, _ := os.ReadFile(file)
		for _, found := range assignment.FindAllStringSubmatch(string(text), -1) {
			if found[1] == name {
				value = strings.Trim(strings.TrimSpace(found[2]), `"'`)
			}
		}
	}
	return cmp.Or(m.variable(name), value)
}

// listedFiles returns the files of the COMPOSE_FILE that compose obeys.
func (m Model) listedFiles() []string {
	if m.fileFlags() != nil {
		return nil
	}
	return m.pathsIn(m.setting("COMPOSE_FILE"), cmp.Or(m.setting("COMPOSE_PATH_SEPARATOR"), ":"))
}

// readsOverride reports whether compose looks for an override file by itself.
func (m Model) readsOverride() bool { return m.fileFlags() == nil && m.listedFiles() == nil }

// sourcesOf returns the files in a label, at the place where the project is now.
func (m Model) sourcesOf(c Container, label string) []string {
	all := c.paths(label)
	if disk.Missing(c.Labels.Dir) {
		for i, file := range all {
			if name, below := strings.CutPrefix(file, c.Labels.Dir+"/"); below {
				all[i] = filepath.Join(filepath.Dir(m.File), name)
			}
		}
	}
	return all
}

// skippedOverride returns a file that a flag has left out. Such a file often has the settings for development.
func (m Model) skippedOverride(c Container) string {
	if c.InSliceOfApp() || c.Labels.Files == "" || m.variable("COMPOSE_FILE") != "" {
		return ""
	}
	for _, file := range m.listedFiles() {
		if !hasFile(m.sourcesOf(c, c.Labels.Files), file) {
			return file
		}
	}
	if strings.Contains(c.Labels.Files, "compose.override.") || !m.readsOverride() {
		return ""
	}
	return m.firstFile("compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml")
}

// lostFile describes a file of settings that only a flag has added.
func (m Model) lostFile(c Container) string {
	if c.InSliceOfApp() {
		return ""
	}
	dir := filepath.Dir(m.File)
	used := slices.Concat([]string{m.File, filepath.Join(dir, ".env")}, m.listedFiles(), m.envFiles())
	for _, file := range m.sourcesOf(c, c.Labels.Files+","+c.Labels.EnvFiles) {
		isOverride := strings.Contains(filepath.Base(file), "compose.override.") && sameFile(filepath.Dir(file), dir)
		if !hasFile(used, file) && !(isOverride && m.readsOverride()) {
			return "has settings from " + file
		}
	}
	return ""
}
