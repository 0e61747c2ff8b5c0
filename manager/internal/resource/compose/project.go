package compose

// The installed program compose: only it reads the user's files, and it makes and starts the containers. See also input.go.

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v4"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/app/lacks"
)

// Project is what the configuration says about a Compose project.
type Project struct {
	File  string
	Slice string   // the parent cgroup of all its containers
	Env   []string // of compose; a later entry wins

	VolumeDir string // where the named volumes go; empty: they stay in Docker's directory
	ledger    ledger
	routine   bool // see App.Routine
}

func (p Project) variable(name string) (value string) {
	for _, v := range p.Env {
		if rest, ok := strings.CutPrefix(v, name+"="); ok {
			value = rest
		}
	}
	return value
}

// command looks for the program in the project's PATH, because a stand-in has none.
func (p Project) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, "/usr/bin/env", args...)
	cmd.Env, cmd.Dir, cmd.WaitDelay = p.Env, "/", time.Second
	return cmd
}

// Check returns why the project could not start now. It changes nothing.
func (p Project) Check(ctx context.Context) error {
	d, err := p.Connect(ctx)
	if err == nil {
		_, err = p.Examine(ctx, d)
	}
	return err
}

// Examine is like Check. It returns the model whenever compose can read the file.
func (p Project) Examine(ctx context.Context, d Daemon) (Model, error) {
	refusal := d.refusal(ctx, p.routine)
	m, err := p.load(ctx, d)
	if err = cmp.Or(refusal, err, m.refusal()); err != nil {
		return m, err
	}
	var before []procinfo.Listener
	if m.publishesPorts() { // the kernel needs milliseconds for the list
		before = procinfo.Listeners(procinfo.Self) // before the containers, and again after them: see findPorts
	}
	all, err := d.Containers(ctx, m)
	if err != nil {
		return m, err
	}
	return m, m.findLacks(ctx, d, all, before)
}

// findLacks joins all that keeps the project from starting, except what may follow from something else.
func (m Model) findLacks(ctx context.Context, d Daemon, all []Container, before []procinfo.Listener) error {
	noImage := m.findImages(ctx, d)
	conflict := m.conflict(all)
	err := cmp.Or(noImage, conflict) // the conflict and the next two checks need the images
	if err == nil {
		err = m.checkAnonymous(ctx, d, all)
	}
	if err == nil {
		err = m.checkRunning(ctx, d, all)
	}
	err = lacks.Join(err, m.checkVolumes(ctx, d), m.checkNetworks(ctx, d))
	if conflict == nil { // that container may have the names and the ports
		err = lacks.Join(err, m.checkNames(ctx, d), m.findPorts(all, before))
	}
	err = lacks.Join(err, m.findDevices())
	if err == nil {
		err = m.checkInput(ctx)
	}
	return lacks.Join(err, m.findExternals(ctx, d), m.findFiles())
}

// firstFile returns the first of these names that exists in the project's directory, or "".
func (p Project) firstFile(names ...string) string {
	return cmp.Or(slices.DeleteFunc(names, func(name string) bool { return disk.Missing(filepath.Join(filepath.Dir(p.File), name)) })...)
}

// fileFlags returns no flag if compose finds the file by itself. Only then does it read an override file and COMPOSE_FILE.
func (p Project) fileFlags() []string {
	if p.firstFile("compose.yaml", "compose.yml", "docker-compose.yml", "docker-compose.yaml") == filepath.Base(p.File) {
		return nil
	}
	return []string{"--file", p.File}
}

var (
	missingFile     = lazy.Compile(`(?:stat|open) (/[^:\n]+): no such file`)
	missingVariable = lazy.Compile(`required variable "?(\w+)"? is missing a value`)
	version1        = lazy.Compile(`^v?[01]\.`) // some builds of later versions call themselves "dev"
)

// load asks compose what the files mean. Its errors don't quote compose, which may quote a secret.
func (p Project) load(ctx context.Context, d Daemon) (Model, error) {
	p.Env = slices.Concat(p.Env, []string{"DOCKER_HOST=unix://" + d.socket, "DOCKER_CONTEXT=", "PWD=" + filepath.Dir(p.File),
		"COMPOSE_REMOVE_ORPHANS=false"}) // a removed container would lose its anonymous volumes
	m := Model{Project: p}
	if info, err := os.Stat(p.File); err != nil {
		return m, fmt.Errorf("%w. Copy the project to this machine", err)
	} else if !info.Mode().IsRegular() {
		return m, fmt.Errorf("%s is not a file. Name the project's compose.yaml", p.File)
	}
	r, err := readings.get(ctx, m.question(), p.routine, func() (reading, error) { return m.askCompose(ctx) })
	m.program, m.chosen, m.readAt = r.program, r.chosen, r.began
	if err == nil {
		err = m.read(r.out)
	}
	return m, err
}

// reading is what compose has said about the files. Each look makes its own Model from it, because looks change their models.
type reading struct {
	began   time.Time
	program []string
	out     []byte // of "compose config"
	chosen  choices
}

var readings recent[reading]

func (m Model) askCompose(ctx context.Context) (reading, error) {
	r := reading{began: time.Now()}
	for _, m.program = range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		r.program = m.program
		out, err := m.compose(ctx, append(m.fileFlags(), "config")...).Output()
		if err == nil {
			var found struct{ Name string }
			if readPrinted(out, &found) == nil && found.Name == "" { // version 1 prints no name
				continue
			}
			r.out = out
			r.chosen, err = m.readChoices(ctx)
			return r, err
		}
		if version, missing := m.compose(ctx, "version", "--short").Output(); ctx.Err() != nil {
			return r, m.errSlow()
		} else if missing != nil || version1.Match(version) {
			continue
		}
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			if file := missingFile.FindSubmatch(failed.Stderr); file != nil {
				return r, fmt.Errorf("%w. Copy it to this machine", &fs.PathError{Op: "the project needs", Path: string(file[1]), Err: fs.ErrNotExist})
			} else if name := missingVariable.FindSubmatch(failed.Stderr); name != nil {
				return r, fmt.Errorf("the project needs the variable %s. Set it in %s", name[1], strings.Join(m.envFiles(), " or "))
			}
		}
		return r, fmt.Errorf("compose refuses %s. To see why, %s", m.File, m.advice("config"))
	}
	return r, errors.New(`neither "docker compose" nor "docker-compose" is installed in version 2 or later. Install Docker's compose plugin`)
}

func (p Project) errSlow() error {
	return fmt.Errorf("compose has not read %s in time. Try again when the machine is less busy", p.File)
}

// read fills the model from the output of "compose config".
func (m *Model) read(out []byte) error {
	var found resolved
	if readPrinted(out, &found) != nil || readPrinted(out, &m.printed) != nil {
		return fmt.Errorf("regent does not understand what compose makes of %s. To see that, %s", m.File, m.advice("config"))
	}
	m.resolved, m.digest = found, sha256.Sum256(out)
	m.moveVolumes()
	return nil
}

// readPrinted decodes the output of "compose config". That is YAML, because compose can't print some valid files as JSON.
func readPrinted(out []byte, into any) error {
	var document map[string]any
	if err := yaml.Unmarshal(bytes.ReplaceAll(out, []byte("$$"), []byte("$")), &document); err != nil {
		return err
	}
	maps.DeleteFunc(document, func(key string, _ any) bool { return strings.HasPrefix(key, "x-") })
	text, err := json.Marshal(document)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

// advice returns a command that reads the project as the app does. It leaves out the variables that may be secret.
func (m Model) advice(verb string) string {
	var words []string
	for _, name := range []string{"COMPOSE_PROJECT_NAME", "COMPOSE_PROFILES", "COMPOSE_FILE", "COMPOSE_PATH_SEPARATOR", "COMPOSE_ENV_FILES"} {
		if value := m.variable(name); value != "" {
			words = append(words, name+"="+quoted(value))
		}
	}
	if words = append(words, m.program...); m.fileFlags() != nil {
		words = append(words, "--file", quoted(filepath.Base(m.File)))
	}
	return fmt.Sprintf("run in %s: %s %s", filepath.Dir(m.File), strings.Join(words, " "), verb)
}

var plainInShell = lazy.Compile(`^[\w./:,@+-]+$`)

// quoted returns a word for a shell.
func quoted(word string) string {
	if plainInShell.MatchString(word) {
		return word
	}
	return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
}

// compose runs in the project's directory, where it finds .env.
func (m Model) compose(ctx context.Context, args ...string) *exec.Cmd {
	cmd := m.command(ctx, slices.Concat(m.program, args)...)
	cmd.Dir = filepath.Dir(m.File)
	return cmd
}
