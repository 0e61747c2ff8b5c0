package compose

// The installed program compose: only it reads the user's files, and it makes, starts and stops the containers.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/disk"
)

// Project is what the configuration says about a Compose project.
type Project struct {
	File  string
	Slice string   // the parent cgroup of all its containers
	Env   []string // of compose; a later entry wins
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
	refusal := d.refusal(ctx)
	m, err := p.load(ctx, d)
	if err = cmp.Or(refusal, err, m.refusal()); err != nil {
		return m, err
	}
	all, err := d.Containers(ctx, m)
	if err != nil {
		return m, err
	}
	return m, cmp.Or(m.findImages(ctx, d), m.conflict(all), m.findExternals(ctx, d))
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
	missingFile = regexp.MustCompile(`(?:stat|open) (/[^:\n]+): no such file`)
	version2    = regexp.MustCompile(`^v?([2-9]|\d\d+)\.`)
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
	for _, m.program = range [][]string{{"docker", "compose"}, {"docker-compose"}} {
		out, err := m.config(ctx, "--format=json")
		if err == nil {
			return m, json.Unmarshal(bytes.ReplaceAll(out, []byte("$$"), []byte("$")), &m.resolved)
		}
		if version, _ := p.command(ctx, slices.Concat(m.program, []string{"version", "--short"})...).Output(); ctx.Err() != nil {
			return m, fmt.Errorf("compose has not read %s in time. Try again when the machine is less busy", p.File)
		} else if !version2.Match(version) {
			continue
		}
		if failed, ok := errors.AsType[*exec.ExitError](err); ok {
			if file := missingFile.FindSubmatch(failed.Stderr); file != nil {
				return m, fmt.Errorf("%w. Copy it to this machine", &fs.PathError{Op: "the project needs", Path: string(file[1]), Err: fs.ErrNotExist})
			}
		}
		return m, fmt.Errorf("compose refuses %s. To see why, %s", p.File, m.advice("config"))
	}
	return m, errors.New(`neither "docker compose" nor "docker-compose" is installed in version 2 or later. Install Docker's compose plugin`)
}

func (m Model) advice(verb string) string {
	if m.fileFlags() != nil {
		verb = "--file '" + strings.ReplaceAll(filepath.Base(m.File), "'", `'\''`) + "' " + verb
	}
	return fmt.Sprintf("run in %s: %s %s", filepath.Dir(m.File), strings.Join(m.program, " "), verb)
}

func (m Model) config(ctx context.Context, flags ...string) ([]byte, error) {
	cmd := m.command(ctx, slices.Concat(m.program, m.fileFlags(), []string{"config"}, flags)...)
	cmd.Dir = filepath.Dir(m.File)
	return cmd.Output()
}

// Snapshot is a project with regent's settings. Later changes of the user's files don't affect it.
type Snapshot struct {
	Model
	flags []string
}

// Create makes new containers in the slice, and does not start them. compose gives them the volumes of the old ones,
// also the anonymous volumes. The files of the snapshot go into dir.
func (m Model) Create(ctx context.Context, d Daemon, dir string, log *slog.Logger) (Snapshot, error) {
	files := []string{filepath.Join(dir, "project.yaml"), filepath.Join(dir, "regent.yaml")}
	s := Snapshot{m, []string{"--ansi=never", "--project-name", m.Name, "--project-directory", filepath.Dir(m.File), "--file", files[0], "--file", files[1]}}
	text, err := m.config(ctx)
	if err = cmp.Or(err, os.MkdirAll(dir, 0o700), os.WriteFile(files[0], text, 0o600), os.WriteFile(files[1], m.overlay(), 0o600), m.clearWay(ctx, d, log)); err != nil {
		return s, err
	}
	return s, s.run(ctx, "up", "--no-start", "--no-build", "--force-recreate")
}

// Start starts the containers in the order of depends_on.
func (s Snapshot) Start(ctx context.Context) error {
	return s.run(ctx, "up", "--detach", "--no-build", "--no-recreate")
}

// Stop stops the containers in the reverse order, with their signals and grace periods.
func (s Snapshot) Stop(ctx context.Context) error { return s.run(ctx, "stop") }

func (s Snapshot) run(ctx context.Context, args ...string) error {
	out, err := s.command(ctx, slices.Concat(s.program, s.flags, args)...).CombinedOutput()
	if err == nil {
		return nil
	}
	out = bytes.TrimSpace(out)
	return fmt.Errorf("compose %s has failed (%w): %s", args[0], err, out[bytes.LastIndexByte(out, '\n')+1:])
}
