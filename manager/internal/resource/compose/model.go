package compose

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/resource/project"
)

// Model is a project with what compose has made of its files. Name is empty if compose could not read them.
type Model struct {
	Project
	resolved
	program []string
	chosen  choices
	readAt  time.Time

	printed struct{ Services, Volumes map[string]json.RawMessage } // has the keys that resolved leaves out
	digest  [sha256.Size]byte                                      // of the whole output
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

	moved bool // Project.VolumeDir has given the volume its backing
}

type service struct {
	Image, Restart      string
	CgroupParent        string `json:"cgroup_parent"`
	ContainerName       string `json:"container_name"`
	NetworkMode         string `json:"network_mode"`
	IPC, PID            string
	Init                *bool
	Privileged          bool
	Entrypoint, Command []string
	Build, Provider     *struct{}
	Healthcheck         *struct {
		Disable bool
		Test    []string
	}
	VolumesFrom []string   `json:"volumes_from"`
	PreStart    []struct{} `json:"pre_start"`
	PreStop     []struct{} `json:"pre_stop"`
	Expose      []json.RawMessage
	Ports       []port
	Devices     []device
	Volumes     []volume
	Tmpfs       []string
	DependsOn   map[string]struct{ Condition string } `json:"depends_on"`
	Deploy      deploy

	image image
}

// image is what the daemon knows about an image. It leaves out the ID, which depends on the daemon's image store.
type image struct {
	RootFS struct{ Layers []string }
	Config struct {
		User, WorkingDir      string
		Entrypoint, Cmd, Env  []string
		Volumes, ExposedPorts map[string]struct{}
		Healthcheck           healthcheck
	}
}

type port struct {
	HostIP    string `json:"host_ip"`
	Protocol  string
	Published json.RawMessage // a number or a range, with or without quotes
}

// device is the path of a device on the machine, or a name that a plugin of Docker knows.
type device string

// UnmarshalJSON also takes the short form, which older versions of compose print.
func (d *device) UnmarshalJSON(text []byte) error {
	var long struct{ Source string }
	if json.Unmarshal(text, &long.Source) == nil {
		long.Source, _, _ = strings.Cut(long.Source, ":")
	} else if err := json.Unmarshal(text, &long); err != nil {
		return err
	}
	*d = device(long.Source)
	return nil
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
	Source   string `json:"source,omitempty"`
	Target   string `json:"target"`
	ReadOnly bool   `json:"read_only"`
	Bind     struct {
		CreateHostPath *bool `json:"create_host_path"`
	} `json:"bind,omitzero"`
}

func (m Model) names() []string { return slices.Sorted(maps.Keys(m.Services)) }

func (m Model) publishesPorts() bool {
	return slices.ContainsFunc(m.names(), func(name string) bool { return len(m.Services[name].Ports) > 0 })
}

func (m Model) refusal() error {
	if len(m.Services) == 0 {
		return fmt.Errorf("%s has no active service. If it has profiles, set COMPOSE_PROFILES in the app's env", m.File)
	}
	for _, name := range m.names() {
		if s := m.Services[name]; s.CgroupParent != "" {
			return fmt.Errorf("the service %s has cgroup_parent, so it would run outside the slice that regent can kill. Remove that key", name)
		} else if s.Provider != nil {
			return fmt.Errorf("the service %s has a provider, whose work regent could not kill. Move it to another project", name)
		} else if len(s.PreStart) > 0 {
			return fmt.Errorf("the service %s has pre_start, which compose runs outside the slice that regent can kill. "+
				"Make the hook a service, and wait for it with the condition service_completed_successfully", name)
		}
	}
	return nil
}

// imageOf returns the name of a service's image.
func (m Model) imageOf(name string) string {
	separator := "-"
	if old, _ := strconv.ParseBool(m.chosen.Compatibility); old {
		separator = "_"
	}
	return cmp.Or(m.Services[name].Image, m.Name+separator+name)
}

// AddsInit reports whether regent puts an init in front of the service's program. That of s6 or systemd must be the first process.
func (m Model) AddsInit(name string) bool {
	s := m.Services[name]
	entrypoint, command := s.Entrypoint, s.Command
	if entrypoint == nil {
		if entrypoint = s.image.Config.Entrypoint; len(command) == 0 {
			command = s.image.Config.Cmd
		}
	}
	words := slices.Concat(entrypoint, command)
	first := path.Base(cmp.Or(words...))
	return s.Init == nil && !strings.HasSuffix("-"+first, "-init") && first != "systemd" && !namesInit.MatchString(strings.Join(words, " "))
}

// namesInit matches the arguments of a script that ends by executing an init.
var namesInit = lazy.Compile(`\s(/init|(/usr)?/sbin/init|(/usr)?/lib/systemd/systemd)\s*$`)

// restartRule returns what the files say about the restarts of a service.
func (m Model) restartRule(name string) project.RestartRule {
	s := m.Services[name]
	condition, limit, _ := strings.Cut(s.Restart, ":")
	attempts, _ := strconv.Atoi(limit)
	if own := s.Deploy.RestartPolicy; own != nil {
		condition, attempts = own.Condition, own.MaxAttempts
	}
	if condition == "on-failure" {
		return project.RestartRule{OnFailure: true, Attempts: attempts}
	}
	return project.RestartRule{Always: condition == "always" || condition == "unless-stopped" || condition == "any", Never: condition == "no" || condition == "none"}
}

// purposeOf returns what the files and the image say about the work of a service.
func (m Model) purposeOf(name string) project.Purpose {
	s := m.Services[name]
	check, ownProgram := s.Healthcheck, len(s.Entrypoint)+len(s.Command) > 0
	unchecked := check != nil && (check.Disable || slices.Equal(check.Test, []string{"NONE"}))
	p := project.Purpose{
		Declared:     len(s.Ports)+len(s.Expose) > 0 || check != nil && !unchecked || m.restartRule(name).Always,
		ImageChecks:  !ownProgram && !unchecked && s.image.Config.Healthcheck.isSet(),
		BorrowsCheck: ownProgram && (check == nil || len(check.Test) == 0),
		ImageExposes: !ownProgram && len(s.image.Config.ExposedPorts) > 0,
		OnHost:       s.NetworkMode == "host" && s.Restart != "no",
	}
	for _, other := range m.Services {
		need, needed := other.DependsOn[name]
		p.Needed = p.Needed || needed
		p.Declared = p.Declared || need.Condition == "service_healthy"
		p.Awaited = p.Awaited || need.Condition == "service_completed_successfully"
	}
	return p
}

// dependsOn reports whether a service needs another one, perhaps through a third. compose refuses cycles.
func (m Model) dependsOn(name, other string) bool {
	for next, seen := []string{name}, map[string]bool{}; len(next) > 0; next = next[1:] {
		if s := m.Services[next[0]]; s != nil && !seen[next[0]] {
			if _, needs := s.DependsOn[other]; needs {
				return true
			}
			seen[next[0]], next = true, slices.AppendSeq(next, maps.Keys(s.DependsOn))
		}
	}
	return false
}

// livesIn reports whether a service uses a namespace of another one, which a restart of that one replaces.
func (m Model) livesIn(name, host string) bool {
	s := m.Services[name]
	return slices.Contains([]string{s.NetworkMode, s.IPC, s.PID}, "service:"+host)
}

// maybeSidecar reports whether the files show no client and no other service that needs the service.
func (m Model) maybeSidecar(name string) bool {
	s := m.Services[name]
	return len(s.Ports) == 0 && (s.NetworkMode == "" || s.NetworkMode == "none") && !m.purposeOf(name).Needed && len(m.Services) > 1
}
