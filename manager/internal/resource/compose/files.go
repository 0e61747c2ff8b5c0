package compose

// Which files does compose read for the app? Are they those of a container that somebody else has made?

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/lazy"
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

// choices are the variables that choose the files and the names of a project.
type choices struct {
	Files         string `json:"COMPOSE_FILE"`
	Separator     string `json:"COMPOSE_PATH_SEPARATOR"`
	Compatibility string `json:"COMPOSE_COMPATIBILITY"`
}

var mentionsChoice = lazy.Compile(`COMPOSE_(FILE|PATH_SEPARATOR|COMPATIBILITY)`)

const printsChoices = `{name: x, services: {x: {image: x, environment: {COMPOSE_FILE: "${COMPOSE_FILE:-}",
	COMPOSE_PATH_SEPARATOR: "${COMPOSE_PATH_SEPARATOR:-}", COMPOSE_COMPATIBILITY: "${COMPOSE_COMPATIBILITY:-}"}}}}`

// readChoices leaves .env to compose, because its values may be quoted, and may use other variables.
func (m Model) readChoices(ctx context.Context) (choices, error) {
	if !slices.ContainsFunc(m.envFiles(), func(file string) bool { text, _ := os.ReadFile(file); return mentionsChoice.Match(text) }) {
		return choices{m.variable("COMPOSE_FILE"), m.variable("COMPOSE_PATH_SEPARATOR"), m.variable("COMPOSE_COMPATIBILITY")}, nil
	}
	cmd := m.compose(ctx, "--file", "-", "config")
	cmd.Stdin = strings.NewReader(strings.ReplaceAll(printsChoices, "\n\t", " "))
	var printed struct {
		Services map[string]struct{ Environment choices }
	}
	out, err := cmd.Output()
	if err == nil {
		err = readPrinted(out, &printed)
	}
	if err != nil {
		return choices{}, fmt.Errorf("compose does not tell which files .env chooses (%w). Set COMPOSE_FILE in the app's env", err)
	}
	return printed.Services["x"].Environment, nil
}

// files returns the files that compose reads for the app, in their order.
func (m Model) files() []string {
	if m.fileFlags() != nil {
		return []string{m.File}
	} else if list := m.chosen.Files; list != "" {
		return m.pathsIn(list, cmp.Or(m.chosen.Separator, ":"))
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
