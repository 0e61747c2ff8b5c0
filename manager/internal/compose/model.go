package compose

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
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

	Volumes, Networks, Secrets, Configs map[string]resource
}

type resource struct {
	Name, File string
	External   bool
	backing    // of a volume

	outdated bool // Docker has made the volume with other settings than the files have now
}

type service struct {
	Image, Restart      string
	CgroupParent        string `json:"cgroup_parent"`
	Init                *bool
	Entrypoint, Command []string
	Provider            *struct{}
	Healthcheck         *struct{ Disable bool }
	VolumesFrom         []string `json:"volumes_from"`
	Ports, Expose       []json.RawMessage
	Volumes             []volume
	Tmpfs               []string
	DependsOn           map[string]struct{ Condition string } `json:"depends_on"`
	Deploy              deploy

	imageVolumes map[string]struct{}
	imageServes  bool // it runs the default program of an image that exposes ports
	ownInit      bool // its program must be the first process, as with s6 or systemd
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

// findImages also notes what the images add to the services.
func (m Model) findImages(ctx context.Context, d Daemon) error {
	for _, name := range m.names() {
		s, verb := m.Services[name], "pull"
		if s.Image == "" {
			verb = "build"
		}
		var found struct {
			Config struct {
				Entrypoint, Cmd       []string
				Volumes, ExposedPorts map[string]struct{}
			}
		}
		image := cmp.Or(s.Image, m.Name+"-"+name)
		if err := d.get(ctx, "/images/"+image+"/json", &found); errors.Is(err, ErrNotFound) {
			return fmt.Errorf("the image %s of the service %s is missing. To get it, %s", image, name, m.advice(verb))
		} else if err != nil {
			return err
		}
		first := path.Base(cmp.Or(slices.Concat(s.Entrypoint, found.Config.Entrypoint, s.Command, found.Config.Cmd)...))
		s.imageVolumes, s.ownInit = found.Config.Volumes, strings.HasSuffix("-"+first, "-init") || first == "systemd"
		s.imageServes = len(found.Config.ExposedPorts) > 0 && len(s.Entrypoint)+len(s.Command) == 0
	}
	return nil
}

// findExternals looks for the things that compose does not make.
func (m Model) findExternals(ctx context.Context, d Daemon) error {
	kinds := map[string]map[string]resource{"volume": m.Volumes, "network": m.Networks, "secret": m.Secrets, "config": m.Configs}
	for _, kind := range slices.Sorted(maps.Keys(kinds)) {
		for _, key := range slices.Sorted(maps.Keys(kinds[kind])) {
			r := kinds[kind][key]
			if _, err := os.Stat(r.File); r.File != "" && err != nil {
				return fmt.Errorf("the %s %s: %w. Copy it to this machine", kind, key, err)
			} else if r.External && errors.Is(d.get(ctx, "/"+kind+"s/"+r.Name, &struct{}{}), ErrNotFound) {
				return fmt.Errorf("the external %s %s is missing. Run: docker %[1]s create %[2]s", kind, r.Name)
			}
		}
	}
	return nil
}

// AddsInit reports whether regent puts an init in front of the service's program.
func (m Model) AddsInit(name string) bool {
	return m.Services[name].Init == nil && !m.Services[name].ownInit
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
		if own.Init = m.AddsInit(name); s.Deploy.RestartPolicy != nil { // it would override "restart"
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
	s := m.Services[name]
	serves := len(s.Ports)+len(s.Expose) > 0 || s.Healthcheck != nil && !s.Healthcheck.Disable
	for _, other := range m.Services {
		need, needed := other.DependsOn[name]
		serves = serves || need.Condition == "service_healthy" || needed && s.imageServes
		if need.Condition == "service_completed_successfully" {
			return true
		}
	}
	restart := cmp.Or(s.Deploy.RestartPolicy, &restartPolicy{Condition: s.Restart}).Condition
	return !serves && !slices.Contains([]string{"always", "unless-stopped", "any"}, restart)
}
