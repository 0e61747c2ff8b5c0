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

// files returns the files that compose reads for the app, in their order.
func (m Model) files() []string {
	if m.fileFlags() != nil {
		return []string{m.File}
	} else if list := m.setting("COMPOSE_FILE"); list != "" {
		return m.pathsIn(list, cmp.Or(m.setting("COMPOSE_PATH_SEPARATOR"), ":"))
	}
	override := m.firstFile("compose.override.yml", "compose.override.yaml", "docker-compose.override.yml", "docker-compose.override.yaml")
	return append([]string{m.File}, m.pathsIn(override, ":")...)
}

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

// hasOtherFiles reports whether flags have chosen other files than the app would read, or another order. A file that they
// have left out often has the settings for development. The app's own COMPOSE_FILE says that a difference is intended.
func (m Model) hasOtherFiles(c Container) bool {
	return !c.InSliceOfApp() && c.Labels.Files != "" && m.variable("COMPOSE_FILE") == "" &&
		!slices.EqualFunc(m.sourcesOf(c, c.Labels.Files), m.files(), sameFile)
}

// lostFile describes a file of settings that only a flag has added.
func (m Model) lostFile(c Container) string {
	used := append(m.files(), m.envFiles()...)
	for _, file := range m.sourcesOf(c, c.Labels.Files+","+c.Labels.EnvFiles) {
		if !c.InSliceOfApp() && !hasFile(used, file) {
			return "has settings from " + file
		}
	}
	return ""
}
