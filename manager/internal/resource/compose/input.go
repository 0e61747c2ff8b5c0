package compose

// What does compose get from regent? The user's own files, and one more with regent's settings.

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/regent/regent/internal/lazy"
)

// NoFile stands for the files of the NATS login while the app does not run.
const NoFile = "/dev/null"

// settings are what regent adds to a service.
type settings struct {
	CgroupParent string   `json:"cgroup_parent"`
	Restart      string   `json:"restart"`
	PullPolicy   string   `json:"pull_policy"`
	Init         bool     `json:"init,omitempty"` // the tripwire's signal can't kill the first process of a container
	Environment  []string `json:"environment,omitempty"`
	Volumes      []volume `json:"volumes,omitempty"`
	Deploy       deploy   `json:"deploy,omitzero"`
}

func (m Model) commonSettings() settings {
	s := settings{CgroupParent: m.Slice, Restart: "no", PullPolicy: "never"}
	s.Environment = slices.DeleteFunc(slices.Clone(m.Env), func(v string) bool { return !strings.HasPrefix(v, "REGENT_") })
	if login := m.variable("REGENT_NATS_CREDS"); login != "" && login != NoFile {
		s.Volumes = []volume{{Type: "bind", Source: path.Dir(login), Target: path.Dir(login), ReadOnly: true}}
	}
	return s
}

// overlay returns the file that regent adds to the project.
func (m Model) overlay() []byte {
	var file struct {
		Services map[string]settings `json:"services"`
		Volumes  map[string]backing  `json:"volumes,omitempty"`
	}
	file.Services, file.Volumes = map[string]settings{}, map[string]backing{}
	for name, s := range m.Services {
		own := m.commonSettings()
		if own.Init = m.AddsInit(name); s.Deploy.RestartPolicy != nil { // it would override "restart"
			own.Deploy.RestartPolicy = &restartPolicy{Condition: "none"}
		}
		for _, v := range m.mountsOf(name)[len(s.Volumes):] {
			if clean := path.Clean(v.Target); clean != v.Target { // compose would not pass on the volume of "VOLUME /data/"
				own.Volumes = append(own.Volumes, volume{Type: "volume", Target: clean})
			}
		}
		file.Services[name] = own
	}
	for key, r := range m.Volumes {
		if r.moved {
			file.Volumes[key] = r.backing
		}
	}
	return literally(file)
}

// literally returns JSON in which compose replaces no variable.
func literally(value any) []byte {
	text, _ := json.Marshal(value)
	return bytes.ReplaceAll(text, []byte("$"), []byte("$$"))
}

// Input is a project with regent's file. compose reads the user's files again for each command. So each command names its
// services: one that somebody has added meanwhile would lack regent's settings.
type Input struct {
	Model
	dir string // has regent's files
}

func (m Model) writeInput(dir string) (Input, error) {
	in := Input{m, dir}
	if err := os.RemoveAll(dir); err != nil {
		return in, err
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return in, err
	}
	return in, os.WriteFile(in.overlayFile(), m.overlay(), 0o600)
}

func (in Input) overlayFile() string { return filepath.Join(in.dir, "regent.yaml") }

// call returns how compose gets the user's files, and then the added ones. With the flag --file, it could read another .env.
func (in Input) call(added ...string) (env, flags []string) {
	files := slices.Concat(in.files(), added)
	flags = []string{"--ansi=never", "--project-name", in.Name}
	if in.fileFlags() == nil {
		return []string{"COMPOSE_PATH_SEPARATOR=\n", "COMPOSE_FILE=" + strings.Join(files, "\n")}, flags
	}
	for _, file := range files {
		flags = append(flags, "--file", file)
	}
	return nil, flags
}

func (in Input) command(ctx context.Context, args ...string) *exec.Cmd {
	env, flags := in.call(in.overlayFile())
	cmd := in.compose(ctx, slices.Concat(flags, args)...)
	cmd.Env = slices.Concat(cmd.Env, env)
	return cmd
}

func (in Input) run(ctx context.Context, args ...string) error {
	out, err := in.command(ctx, args...).CombinedOutput()
	if err == nil {
		return nil
	}
	out = bytes.TrimSpace(out)
	return fmt.Errorf("compose %s has failed (%w): %s", args[0], err, out[bytes.LastIndexByte(out, '\n')+1:])
}

// accepted has, for each slice, a hash of the last input that has passed checkInput. A standby would otherwise run compose twice as often.
var accepted sync.Map

// checkInput asks compose about exactly what Create would give it.
func (m Model) checkInput(ctx context.Context) error {
	hash := sha256.Sum256(fmt.Appendf(m.overlay(), "%x%q%q", m.digest, m.files(), m.program))
	if last, _ := accepted.Load(m.Slice); last == hash {
		return nil
	}
	dir, err := os.MkdirTemp("", "regent-compose-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	in, err := m.writeInput(filepath.Join(dir, "input"))
	if err != nil {
		return err
	}
	var merged resolved
	out, err := in.command(ctx, "config").Output()
	if ctx.Err() != nil {
		return m.errSlow()
	} else if err != nil || readPrinted(out, &merged) != nil ||
		!maps.EqualFunc(m.Services, merged.Services, func(_, s *service) bool { return s.CgroupParent == m.Slice }) {
		return fmt.Errorf("compose does not apply regent's settings to all services of %s. Upgrade compose, and use only local files", strings.Join(m.files(), ","))
	}
	accepted.Store(m.Slice, hash)
	return nil
}

// Create makes new containers in the slice, and does not start them. compose gives them the volumes of the old ones,
// also the anonymous volumes. regent's files go into dir.
func (m Model) Create(ctx context.Context, d Daemon, dir string, log *slog.Logger) (Input, error) {
	in, err := m.writeInput(dir)
	if err != nil {
		return in, err
	}
	volumes, err := m.clearWay(ctx, d, log, m.hasVolumeToMove)
	if err == nil {
		err = m.placeVolumes(ctx, d)
	}
	if err == nil {
		err = in.run(ctx, append([]string{"up", "--no-start", "--no-build", "--force-recreate", "--no-deps", "--"}, m.names()...)...)
	}
	if err != nil {
		return in, err
	}
	return in, m.confirmAnonymous(ctx, d, volumes)
}

// Start starts these services in the order of depends_on. It does not wait for any others.
func (in Input) Start(ctx context.Context, services []string) error {
	return in.run(ctx, append([]string{"up", "--detach", "--no-build", "--no-recreate", "--no-deps", "--"}, services...)...)
}

// StopWithHooks stops a project that has pre_stop hooks. Other projects don't need compose, whose files may have changed.
func (in Input) StopWithHooks(ctx context.Context) error {
	for _, s := range in.Services {
		if len(s.PreStop) > 0 {
			return in.run(ctx, "stop")
		}
	}
	return nil
}

const runScript = `# Runs a one-off command in a new container of the app. Usage: sh THIS_FILE SERVICE [COMMAND...]
set -eu
: "${1:?name a service, and then its command}"
cd %s
own=$(mktemp %s/once-XXXXXX)
trap 'rm -f "$own"' EXIT
printf '{"services": {"%%s": %%s}}' "$1" %s >"$own"
%s run --rm --no-deps -- "$@"
`

var shellVariable = lazy.Compile(`^[a-zA-Z_]\w*=`)

// writeRunScript offers "compose run" behind the gate. The script adds a file of its own, because the service may be in an inactive profile.
func (in Input) writeRunScript() error {
	const own = "\x00" // no path or variable has this byte
	env, flags := in.call(in.overlayFile(), own)
	var text strings.Builder
	for _, v := range slices.Concat(in.Env, env) {
		if shellVariable.MatchString(v) {
			text.WriteString("export " + quoted(v) + "\n")
		}
	}
	for _, word := range slices.Concat(in.program, flags) {
		text.WriteString(quoted(word) + " ")
	}
	call := strings.ReplaceAll(text.String(), own, `'"$own"'`)
	script := fmt.Appendf(nil, runScript, quoted(filepath.Dir(in.File)), quoted(in.dir), quoted(string(literally(in.commonSettings()))), call)
	return os.WriteFile(filepath.Join(in.dir, "run"), script, 0o600)
}
