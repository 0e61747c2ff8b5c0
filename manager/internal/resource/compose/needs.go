package compose

// What must a machine have, or have free, so that the project can start?

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"net/url"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/regent/regent/internal/host/disk"
	"github.com/regent/regent/internal/host/procinfo"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/manager/internal/app/lacks"
	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy"
)

// ErrNoImage matches the error for an image that this machine lacks.
var ErrNoImage = errors.New("an image is missing")

type noImage struct{ error }

func (noImage) Is(target error) bool { return target == ErrNoImage }

// findImages also notes what the images add to the services.
func (m Model) findImages(ctx context.Context, d Daemon) error {
	var errs []error
	for _, name := range m.names() {
		s, verb := m.Services[name], "pull"
		if s.Build != nil {
			verb = "build"
		}
		if err := d.get(ctx, "/images/"+m.imageOf(name)+"/json", &s.image); errors.Is(err, ErrNotFound) {
			errs = append(errs, noImage{fmt.Errorf("the image %s of the service %s is missing. To get it, %s", m.imageOf(name), name, m.advice(verb+" "+name))})
		} else if err != nil {
			return err
		}
	}
	return lacks.Join(errs...)
}

// findFiles looks for the files that Docker does not make. For any other bind mount, it makes a directory.
func (m Model) findFiles() error {
	var errs []error
	for i, all := range []map[string]resource{m.Configs, m.Secrets} {
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if _, err := os.Stat(all[key].File); all[key].File != "" && err != nil {
				errs = append(errs, fmt.Errorf("the %s %s: %w. Copy it to this machine", []string{"config", "secret"}[i], key, err))
			}
		}
	}
	for _, name := range m.names() {
		for _, v := range m.Services[name].Volumes {
			source, r := "", m.Volumes[v.Source]
			if v.Type == "bind" && v.Bind.CreateHostPath != nil && !*v.Bind.CreateHostPath {
				source = v.Source
			} else if v.Type == "volume" && r.kind() == bound && !r.moved {
				source = r.Options["device"]
			}
			if source != "" && disk.Missing(source) {
				errs = append(errs, fmt.Errorf("%w. Copy it to this machine", &fs.PathError{Op: "the service " + name + " mounts", Path: source, Err: fs.ErrNotExist}))
			}
		}
	}
	return lacks.Join(errs...)
}

// findDevices leaves out privileged services, for which Docker ignores a missing device.
func (m Model) findDevices() error {
	var errs []error
	for _, name := range m.names() {
		for _, device := range m.Services[name].Devices {
			if !m.Services[name].Privileged && path.IsAbs(string(device)) && disk.Missing(string(device)) {
				errs = append(errs, fmt.Errorf("the device %s of the service %s is missing. Connect it, or take this node out of the app's list", device, name))
			}
		}
	}
	return lacks.Join(errs...)
}

// findPorts looks for published ports that another program has. It binds none, because that could make a start fail.
// A port must be taken both before and after the look at the containers, because one of them may start or stop meanwhile.
func (m Model) findPorts(all []Container, before []procinfo.Listener) error {
	var errs []error
	var own []forward
	for _, c := range all {
		if m.Has(c) && c.State.Running {
			if own = append(own, c.forwards()...); c.HostConfig.NetworkMode == "host" { // it may have any port
				return nil
			}
		}
	}
	for _, name := range m.names() {
		for _, p := range m.Services[name].Ports {
			isOwn := func(f forward) bool { return f.Protocol == p.Protocol && f.Port == p.number() }
			if m.Services[name].NetworkMode != "host" && slices.ContainsFunc(before, p.collides) && !slices.ContainsFunc(own, isOwn) && slices.ContainsFunc(procinfo.Listeners(procinfo.Self), p.collides) {
				errs = append(errs, fmt.Errorf("the port %d/%s of the service %s is in use. Stop the program that has it. To find that, run: ss --%[2]s -lpn sport = :%[1]d", p.number(), p.Protocol, name))
			}
		}
	}
	return lacks.Join(errs...)
}

// number returns 0 if Docker chooses the port.
func (p port) number() uint16 {
	n, _ := strconv.ParseUint(strings.Trim(string(p.Published), `"`), 10, 16)
	return uint16(n)
}

// collides reports whether Docker certainly could not bind the port.
func (p port) collides(l procinfo.Listener) bool {
	if l.Protocol != p.Protocol || l.Port() != p.number() {
		return false
	}
	ip, err := netip.ParseAddr(p.HostIP)
	if err != nil { // all addresses
		return l.Addr().Is4() || l.Addr().IsUnspecified()
	}
	return ip.Is4() == l.Addr().Is4() && (ip == l.Addr() || ip.IsUnspecified() || l.Addr().IsUnspecified())
}

// listed is a container in a list of the daemon.
type listed struct {
	Names  []string
	Labels map[string]string
}

// otherContainer returns the name of a container that fits the filter and that Create would not replace, or "".
func (m Model) otherContainer(ctx context.Context, d Daemon, filter, value string) (string, error) {
	var found []listed
	err := d.get(ctx, "/containers/json?all=1&filters="+url.QueryEscape(fmt.Sprintf("{%q:[%q]}", filter, value)), &found)
	for _, c := range found {
		label := func(name string) string { return c.Labels["com.docker.compose."+name] }
		replaced := label("project") == m.Name && m.Services[label("service")] != nil && label("config-hash") != "" && label("oneoff") != "True"
		if !replaced && len(c.Names) > 0 {
			return strings.TrimPrefix(c.Names[0], "/"), nil
		}
	}
	return "", err
}

// checkNames looks for other containers that have a container_name of the project.
func (m Model) checkNames(ctx context.Context, d Daemon) error {
	var errs []error
	for _, name := range m.names() {
		if wanted := m.Services[name].ContainerName; wanted != "" {
			if other, err := m.otherContainer(ctx, d, "name", "^/"+regexp.QuoteMeta(wanted)+"$"); err != nil {
				return err
			} else if other != "" {
				errs = append(errs, fmt.Errorf("another container has the container_name of the service %s. Run: docker rename %s %[2]s-old", name, wanted))
			}
		}
	}
	return lacks.Join(errs...)
}

// checkNetworks looks for networks of the project that somebody else has made. compose refuses them before version 5.4.
func (m Model) checkNetworks(ctx context.Context, d Daemon) error {
	var errs []error
	for _, key := range slices.Sorted(maps.Keys(m.Networks)) {
		var found struct {
			Name   string
			Labels map[string]string
		}
		r := m.Networks[key]
		if r.External || d.get(ctx, "/networks/"+r.Name, &found) != nil || found.Name != r.Name || found.Labels["com.docker.compose.network"] == key {
			continue
		}
		if version, _ := m.compose(ctx, "version", "--short").Output(); checksLabels.Match(version) {
			errs = append(errs, fmt.Errorf("the network %s exists, but compose has not made it for this project. Give it external: true, or run: docker network rm %[1]s, and then %s", r.Name, m.advice("create")))
		}
	}
	return lacks.Join(errs...)
}

var checksLabels = lazy.Compile(`^v?(2\.|5\.[0-3]\.)`)

// external is a network or a volume that the project does not make.
type external struct{ kind, name string }

func (m Model) resources() map[string]map[string]resource {
	return map[string]map[string]resource{"network": m.Networks, "volume": m.Volumes}
}

// Lack is the error for a missing external network or volume. Only Beside knows what other apps make.
type Lack struct{ external }

func (l Lack) Error() string {
	return fmt.Sprintf("the external %s %s is missing. If another project makes it, run compose create for that one. Otherwise run: docker %[1]s create %[2]s", l.kind, l.name)
}

// findExternals joins a Lack for each missing one.
func (m Model) findExternals(ctx context.Context, d Daemon) error {
	var errs []error
	for _, kind := range slices.Sorted(maps.Keys(m.resources())) {
		all := m.resources()[kind]
		for _, key := range slices.Sorted(maps.Keys(all)) {
			if r := all[key]; r.External && errors.Is(d.get(ctx, "/"+kind+"s/"+r.Name, &struct{}{}), ErrNotFound) {
				errs = append(errs, Lack{external{kind, r.Name}})
			}
		}
	}
	return lacks.Join(errs...)
}

// Neighbour is another app with the key compose.
type Neighbour struct {
	Name        policy.App
	Project     App
	StartsFirst bool // it is in the same group, and starts earlier
}

// Beside takes the result of Check. For each Lack, it names the app that makes what is missing, because a network that is made
// by hand would keep that app from starting. Nothing is missing if that app always starts first.
func Beside(problems error, others []Neighbour, hurry bool) error {
	ctx, cancel := context.WithTimeout(context.Background(), systemd.Patience(hurry))
	defer cancel()
	left := lacks.Split(problems)
	for _, other := range others {
		d, err := other.Project.spec.Connect(ctx)
		if err != nil {
			continue
		}
		m, _ := other.Project.spec.load(ctx, d)
		for i, problem := range lacks.Split(problems) {
			lack, ok := problem.(Lack)
			switch {
			case !ok || !m.brings(lack.external):
			case other.StartsFirst:
				left[i] = nil
			case left[i] == lack:
				left[i] = fmt.Errorf("the external %s %s is missing, which the app %s makes. To make it, %s", lack.kind, lack.name, other.Name, m.advice("create"))
			}
		}
	}
	return lacks.Join(left...)
}

func (m Model) brings(e external) bool {
	for _, r := range m.resources()[e.kind] {
		if !r.External && r.Name == e.name {
			return true
		}
	}
	return false
}
