package compose

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
)

// Model is a project with what compose has made of its files. Name is empty if compose could not read them.
type Model struct {
	Project
	resolved
	program []string
}

// resolved is a part of the output of "compose config".
type resolved struct {
	Name     string
	Services map[string]*service
	Volumes  map[string]struct{ Name string }
}

type service struct {
	Image, Restart      string
	CgroupParent        string `json:"cgroup_parent"`
	Init                *bool
	Entrypoint, Command []string
	Provider            *struct{}
	Ports               []json.RawMessage
	Volumes             []volume
	DependsOn           map[string]struct{ Condition string } `json:"depends_on"`
	Deploy              deploy

	ownInit bool // its program must be the first process, as with s6 or systemd
}

type deploy struct {
	RestartPolicy *restartPolicy `json:"restart_policy"`
}

type restartPolicy struct {
	Condition   string `json:"condition"`
	MaxAttempts int    `json:"max_attempts"`
}

type volume struct {
	Type     string `json:"type"`
	Source   string `json:"source"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only"`
}

func (m Model) names() []string { return slices.Sorted(maps.Keys(m.Services)) }

func (m Model) refusal() error {
	if len(m.Services) == 0 {
		return fmt.Errorf("%s has no active service. If it has profiles, set COMPOSE_PROFILES in the app's env", m.File)
	}
	for _, name := range m.names() {
		if s := m.Services[name]; s.CgroupParent != "" {
			return fmt.Errorf("the service %s has cgroup_parent, so it would run outside the slice that regent can kill. Remove that key", name)
		} else if s.Provider != nil {
			return fmt.Errorf("the service %s has a provider, whose work regent could not kill. Move it to another project", name)
		}
	}
	return nil
}

// findImages also notes which services bring their own init.
func (m Model) findImages(ctx context.Context, d Daemon) error {
	for _, name := range m.names() {
		s, verb := m.Services[name], "pull"
		if s.Image == "" {
			verb = "build"
		}
		var found struct {
			Config struct{ Entrypoint, Cmd []string }
		}
		image := cmp.Or(s.Image, m.Name+"-"+name)
		if err := d.get(ctx, "/images/"+image+"/json", &found); errors.Is(err, ErrNotFound) {
			return fmt.Errorf("the image %s of the service %s is missing. To get it, %s", image, name, m.advice(verb))
		} else if err != nil {
			return err
		}
		first := path.Base(cmp.Or(slices.Concat(s.Entrypoint, found.Config.Entrypoint, s.Command, found.Config.Cmd)...))
		s.ownInit = first == "init" || first == "systemd"
	}
	return nil
}

// overlay returns the file that regent adds to the project.
func (m Model) overlay() []byte {
	type settings struct {
		CgroupParent string   `json:"cgroup_parent"`
		Restart      string   `json:"restart"`
		PullPolicy   string   `json:"pull_policy"`
		Init         bool     `json:"init,omitempty"` // the tether's signal can't kill the first process of a container
		Environment  []string `json:"environment,omitempty"`
		Volumes      []volume `json:"volumes,omitempty"`
		Deploy       deploy   `json:"deploy,omitzero"`
	}
	common := settings{CgroupParent: m.Slice, Restart: "no", PullPolicy: "never"}
	common.Environment = slices.DeleteFunc(slices.Clone(m.Env), func(v string) bool { return !strings.HasPrefix(v, "REGENT_") })
	if login := m.variable("REGENT_NATS_CREDS"); login != "" && login != NoFile {
		common.Volumes = []volume{{"bind", path.Dir(login), path.Dir(login), true}}
	}
	all := map[string]settings{}
	for name, s := range m.Services {
		own := common
		if own.Init = s.Init == nil && !s.ownInit; s.Deploy.RestartPolicy != nil { // it would override "restart"
			own.Deploy.RestartPolicy = &restartPolicy{Condition: "none"}
		}
		all[name] = own
	}
	text, _ := json.Marshal(map[string]map[string]settings{"services": all})
	return bytes.ReplaceAll(text, []byte("$"), []byte("$$"))
}

// NoFile stands for the files of the NATS login while the app does not run.
const NoFile = "/dev/null"

// MayFinish reports whether the exit code 0 of a service means that it has done its work.
func (m Model) MayFinish(name string) bool {
	for _, other := range m.Services {
		if other.DependsOn[name].Condition == "service_completed_successfully" {
			return true
		}
	}
	s := m.Services[name]
	restart := cmp.Or(s.Deploy.RestartPolicy, &restartPolicy{Condition: s.Restart}).Condition
	return len(s.Ports) == 0 && !slices.Contains([]string{"always", "unless-stopped", "any"}, restart)
}

// Has reports whether a container belongs to the project. If the project has no name, its file tells.
func (m Model) Has(c Container) bool {
	if name := cmp.Or(m.Name, m.variable("COMPOSE_PROJECT_NAME")); name != "" {
		return c.Labels.Project == name
	}
	return c.cameFrom(m.File)
}

// Makes reports whether Create makes or replaces the container.
func (m Model) Makes(c Container) bool {
	return m.Has(c) && m.Services[c.Labels.Service] != nil && c.Labels.OneOff != "True"
}

// Misnamed reports whether somebody has started the project's file under another name, and nothing says that this is intended.
func (m Model) Misnamed(c Container, all []Container) bool {
	return c.cameFrom(m.File) && m.variable("COMPOSE_PROJECT_NAME") == "" && !slices.ContainsFunc(all, m.Has)
}

var anonymous = regexp.MustCompile(`^[0-9a-f]{64}$`)

// conflict returns an error if somebody has started the project with other flags or variables. New containers would then
// come up without their data, or a service would be missing.
func (m Model) conflict(all []Container) error {
	for _, c := range all {
		switch {
		case c.HostConfig.CgroupParent == m.Slice, c.Labels.OneOff == "True":
		case m.Misnamed(c, all):
			return fmt.Errorf("%s was started as the project %s, but compose names it %s, which has other volumes. Set COMPOSE_PROJECT_NAME in the app's env", m.File, c.Labels.Project, m.Name)
		case !m.Has(c):
		case c.InSliceOfApp() && c.State.Running:
			return fmt.Errorf("another app runs a project that is also named %s. Set COMPOSE_PROJECT_NAME in the app's env", m.Name)
		case !m.Makes(c) && c.State.Running:
			return fmt.Errorf("the container %s runs, but %s is no active service of %s. Set COMPOSE_PROFILES or COMPOSE_FILE in the app's env, or stop the container", c.Name, c.Labels.Service, m.File)
		case m.Makes(c):
			for _, mount := range c.Mounts {
				if source := cmp.Or(mount.Name, mount.Source); mount.RW && source != "" && !anonymous.MatchString(source) && !m.mounts(source) {
					return fmt.Errorf("the container %s has data in %s, which %s does not mount. Set COMPOSE_FILE or the missing variables in the app's env. If the file is right, %s", c.Name, source, m.File, m.advice("create"))
				}
			}
		}
	}
	return nil
}

// mounts reports whether a service has this volume or this path of the machine.
func (m Model) mounts(source string) bool {
	for _, s := range m.Services {
		if slices.ContainsFunc(s.Volumes, func(v volume) bool {
			return cmp.Or(m.Volumes[v.Source].Name, path.Clean(v.Source)) == path.Clean(source)
		}) {
			return true
		}
	}
	return false
}

// removeHalfMade removes the replacements that an interrupted Create has left beside the old containers. They have never run.
func (m Model) removeHalfMade(ctx context.Context, d Daemon) error {
	all, err := d.Containers(ctx)
	for _, c := range all {
		if m.Makes(c) && c.State.Status == "created" && slices.ContainsFunc(all, func(old Container) bool { return strings.HasPrefix(c.Name, fmt.Sprintf("%.12s_", old.ID)) }) {
			err = cmp.Or(err, d.change(ctx, "DELETE", "/containers/"+c.ID, ""))
		}
	}
	return err
}
