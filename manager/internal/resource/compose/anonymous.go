package compose

// How do anonymous volumes outlive their containers?
//
// Only a container knows its anonymous volumes, and compose passes them on when it replaces the container. A prune removes
// that knowledge, and "compose run" replaces containers without it. So regent keeps a ledger. Where the right container is missing,
// it makes a placeholder with the volumes, which never runs. compose then replaces the placeholder.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path"
	"path/filepath"
	"slices"
	"time"

	"github.com/regent/regent/internal/host/disk"
)

// anonymousVolume is a volume of one container.
type anonymousVolume struct {
	Service, Number, Target string
	Name                    string
	ReadOnly                bool
}

func (v anonymousVolume) isOf(c Container) bool {
	return v.Service == c.Labels.Service && v.Number == c.Labels.Number
}

func (v anonymousVolume) sharesPlace(other anonymousVolume) bool {
	return v.Service == other.Service && v.Number == other.Number && v.Target == other.Target
}

// ledgersDir belongs to the machine, as the volumes do, and not to a node.
const ledgersDir = "/var/lib/regent-units"

// ledger is the path of the file with an app's anonymous volumes.
type ledger string

func ledgerOf(name string) ledger { return ledger(filepath.Join(ledgersDir, name+".volumes")) }

type ledgerFile struct {
	Project string
	Volumes []anonymousVolume
}

// read returns nothing if the app has become another project.
func (l ledger) read(project string) ([]anonymousVolume, error) {
	var file ledgerFile
	if _, err := disk.ReadJSON(string(l), &file); err != nil {
		return nil, fmt.Errorf("can't read the list of anonymous volumes (%v). If the containers have the right volumes, remove %s", err, l)
	} else if file.Project != project {
		return nil, nil
	}
	return file.Volumes, nil
}

// write spares the disk if nothing has changed.
func (l ledger) write(project string, volumes []anonymousVolume) error {
	if old, err := l.read(project); err == nil && slices.Equal(old, volumes) {
		return nil
	}
	text, _ := json.Marshal(ledgerFile{project, volumes})
	if err := os.MkdirAll(filepath.Dir(string(l)), 0o755); err != nil {
		return err
	}
	return disk.Replace(string(l), text)
}

// isAnonymous reports whether the files or the image give the service an anonymous volume at this path.
func (m Model) isAnonymous(service, target string) bool {
	return m.Services[service] != nil && slices.ContainsFunc(m.mountsOf(service), func(v volume) bool {
		return v.Type == "volume" && v.Source == "" && path.Clean(v.Target) == target
	})
}

func (m Model) anonymousOf(c Container) (all []anonymousVolume) {
	for _, old := range c.Mounts {
		if m.Makes(c) && old.Name != "" && m.isAnonymous(c.Labels.Service, old.Destination) {
			all = append(all, anonymousVolume{c.Labels.Service, c.Labels.Number, old.Destination, old.Name, !old.RW})
		}
	}
	return all
}

func (m Model) isOwn(c Container) bool { return c.HostConfig.CgroupParent == m.Slice }

// chooseAnonymous returns the volumes that the next containers must have. A container that has run as the app knows best,
// then the ledger, and then any other container.
func (m Model) chooseAnonymous(all []Container, noted []anonymousVolume) (chosen []anonymousVolume) {
	var first, last []anonymousVolume
	for _, c := range all {
		if m.isOwn(c) && !c.State.StartedAt.IsZero() {
			first = append(first, m.anonymousOf(c)...)
		} else {
			last = append(last, m.anonymousOf(c)...)
		}
	}
	for _, v := range slices.Concat(first, noted, last) {
		if !slices.ContainsFunc(chosen, v.sharesPlace) && (m.Services[v.Service] == nil || m.isAnonymous(v.Service, v.Target)) {
			chosen = append(chosen, v)
		}
	}
	slices.SortFunc(chosen, func(a, b anonymousVolume) int {
		return cmp.Or(cmp.Compare(a.Service, b.Service), cmp.Compare(a.Number, b.Number), cmp.Compare(a.Target, b.Target))
	})
	return chosen
}

// anonymousVolumes is chooseAnonymous without the volumes that somebody has removed.
func (m Model) anonymousVolumes(ctx context.Context, d Daemon, all []Container) ([]anonymousVolume, error) {
	noted, err := m.ledger.read(m.Name)
	noted = slices.DeleteFunc(noted, func(v anonymousVolume) bool {
		_, _, failure := d.volume(ctx, v.Name)
		if !errors.Is(failure, ErrNotFound) {
			err = cmp.Or(err, failure)
		}
		return failure != nil
	})
	return m.chooseAnonymous(all, noted), err
}

// lacking returns a chosen volume that the container does not have.
func (m Model) lacking(c Container, chosen []anonymousVolume) (anonymousVolume, bool) {
	for _, v := range chosen {
		if v.isOf(c) && m.Makes(c) && c.volumeAt(v.Target) != v.Name {
			return v, true
		}
	}
	return anonymousVolume{}, false
}

// strayLifeMax is much longer than a running node takes to stop a stray.
const strayLifeMax = 10 * time.Minute

// checkAnonymous refuses to choose if a stray has worked on another volume for long, as while the node was off.
func (m Model) checkAnonymous(ctx context.Context, d Daemon, all []Container) error {
	chosen, err := m.anonymousVolumes(ctx, d, all)
	for _, c := range all {
		end := c.State.FinishedAt
		if c.State.Running {
			end = time.Now()
		}
		if v, lacks := m.lacking(c, chosen); lacks && !m.isOwn(c) && end.Sub(d.ownVolumeSince(ctx, c, v.Target)) > strayLifeMax {
			return fmt.Errorf("the container %s has run with another anonymous volume at %s than the app. To use the app's, run: docker rm %[1]s. To delete that and use the other, run: docker volume rm %[3]s",
				c.Name, v.Target, v.Name)
		}
	}
	return err
}

// ownVolumeSince returns since when there is the volume that the container has at this path. It may be older than the container.
func (d Daemon) ownVolumeSince(ctx context.Context, c Container, target string) time.Time {
	var v struct{ CreatedAt time.Time }
	if name := c.volumeAt(target); name != "" && d.get(ctx, "/volumes/"+name, &v) == nil && !v.CreatedAt.IsZero() && v.CreatedAt.Before(c.Created) {
		return v.CreatedAt
	}
	return c.Created
}

func (c Container) volumeAt(target string) string {
	if i := slices.IndexFunc(c.Mounts, func(old mounted) bool { return old.Destination == target }); i >= 0 {
		return c.Mounts[i].Name
	}
	return ""
}

// clearWay leaves only containers that compose may replace, with the returned volumes. It also removes those for which mustGo() is true.
func (m Model) clearWay(ctx context.Context, d Daemon, log *slog.Logger, mustGo func(Container) bool) ([]anonymousVolume, error) {
	if err := m.saveStrays(ctx, d, log); err != nil {
		return nil, err
	}
	all, err := d.Containers(ctx, m)
	if err != nil {
		return nil, err
	}
	chosen, err := m.anonymousVolumes(ctx, d, all)
	if err == nil {
		err = m.ledger.write(m.Name, chosen)
	}
	var left []Container
	for _, c := range all {
		v, lacks := m.lacking(c, chosen)
		if lacks {
			log.Warn("a container lacks the app's anonymous volume. The node replaces it, and leaves its own volumes unused", "container", c.Name, "path", v.Target, "volume", v.Name, "unused", c.volumeAt(v.Target))
		}
		switch {
		case err != nil, !m.Makes(c):
		case lacks || mustGo(c):
			err = d.change(ctx, "DELETE", fmt.Sprintf("/containers/%s?force=%t", c.ID, m.isOwn(c)), "") // Docker may not have seen the seal's kill yet
		default:
			left = append(left, c)
		}
	}
	for _, v := range chosen {
		if err == nil && m.Services[v.Service] != nil && !slices.ContainsFunc(left, v.isOf) {
			var c Container
			c.Labels.Service, c.Labels.Number = v.Service, v.Number
			left, err = append(left, c), m.makePlaceholder(ctx, d, c, chosen)
		}
	}
	return chosen, err
}

// makePlaceholder makes a container behind the gate, for the service and the number of c.
func (m Model) makePlaceholder(ctx context.Context, d Daemon, c Container, chosen []anonymousVolume) error {
	type options struct{ NoCopy bool }
	type mount struct {
		Type, Source, Target string
		ReadOnly             bool
		VolumeOptions        options `json:",omitzero"`
	}
	var request struct {
		Image      string
		Entrypoint []string
		Labels     map[string]string
		HostConfig struct {
			CgroupParent, NetworkMode string
			Mounts                    []mount
		}
	}
	request.Image, request.Entrypoint = m.imageOf(c.Labels.Service), []string{"/regent-placeholder"}
	request.HostConfig.CgroupParent, request.HostConfig.NetworkMode, request.Labels = m.Slice, "none", map[string]string{}
	for name, value := range map[string]string{
		"project": m.Name, "project.working_dir": filepath.Dir(m.File), "service": c.Labels.Service, "container-number": c.Labels.Number, "oneoff": "False", "config-hash": "placeholder",
	} {
		request.Labels["com.docker.compose."+name] = value
	}
	for _, v := range chosen {
		if v.isOf(c) {
			request.HostConfig.Mounts = append(request.HostConfig.Mounts, mount{"volume", v.Name, v.Target, v.ReadOnly, options{NoCopy: true}})
		}
	}
	for target := range m.Services[c.Labels.Service].image.Config.Volumes { // Docker would make a volume for each, and compose would pass it on
		if target = path.Clean(target); !m.isAnonymous(c.Labels.Service, target) {
			request.HostConfig.Mounts = append(request.HostConfig.Mounts, mount{Type: "tmpfs", Target: target})
		}
	}
	text, _ := json.Marshal(request)
	answer, err := d.request(ctx, "POST", "/containers/create", string(text))
	if err != nil {
		return fmt.Errorf("can't give the service %s its anonymous volumes: %w", c.Labels.Service, err)
	}
	return answer.Close()
}

// confirmAnonymous checks that the new containers have the chosen volumes, and notes all that they have.
func (m Model) confirmAnonymous(ctx context.Context, d Daemon, chosen []anonymousVolume) error {
	all, err := d.Containers(ctx, m)
	if err != nil {
		return err
	}
	for _, c := range all {
		if v, lacks := m.lacking(c, chosen); lacks {
			return fmt.Errorf("compose has not given the anonymous volume %s to %s, so it would start without its data in %s. Give the service a named volume, and copy the data there", v.Name, c.Name, v.Target)
		}
	}
	inactive := slices.DeleteFunc(slices.Clone(chosen), func(v anonymousVolume) bool { return m.Services[v.Service] != nil })
	return m.ledger.write(m.Name, m.chooseAnonymous(all, inactive))
}
