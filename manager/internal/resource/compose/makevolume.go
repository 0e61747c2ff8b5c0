package compose

// How does a standby that has never run the project get a volume for its copy?

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/regent/regent/manager/internal/resource/systemd"
	"github.com/regent/regent/policy/config"
)

// MakeVolume creates a named volume if it is missing. compose itself makes volumes only together with containers.
func (p App) MakeVolume(ctx context.Context, name config.Storage) error {
	ctx, cancel := context.WithTimeout(ctx, systemd.WorkMax)
	defer cancel()
	in, err := p.spec.inventory(ctx, isNamed(name))
	if err != nil {
		return err
	}
	s, err := stampable(in.stores, name)
	if err != nil {
		return err
	}
	if s.dockerName == "" {
		return fmt.Errorf("the volume %s is anonymous. Give it a name in %s", name, p.spec.File)
	}
	_, _, err = in.daemon.volume(ctx, s.dockerName)
	if !errors.Is(err, ErrNotFound) {
		return err
	}
	return in.model.createVolume(ctx, in.daemon, string(s.name))
}

func (m Model) createVolume(ctx context.Context, d Daemon, key string) error {
	r := m.Volumes[key]
	if r.External {
		return Lack{external{"volume", r.Name}}
	}
	labels, err := m.volumeLabels(ctx, key)
	if err != nil {
		return fmt.Errorf("find the labels of the volume %s: %w", r.Name, err)
	}
	request := struct {
		Name, Driver       string
		DriverOpts, Labels map[string]string
	}{r.Name, r.Driver, r.Options, labels}
	body, _ := json.Marshal(request) // texts can always be encoded
	answer, err := d.request(ctx, "POST", "/volumes/create", string(body))
	if err != nil {
		return fmt.Errorf("create the volume %s: %w", r.Name, err)
	}
	return answer.Close()
}

// volumeLabels leaves out the label config-hash. compose accepts a volume without it, but offers to delete one with another hash.
func (m Model) volumeLabels(ctx context.Context, key string) (map[string]string, error) {
	own := struct{ Labels map[string]string }{map[string]string{}}
	if err := json.Unmarshal(m.printed.Volumes[key], &own); err != nil {
		return nil, err
	}
	version, err := m.compose(ctx, "version", "--short").Output()
	if err != nil {
		return nil, err
	}
	own.Labels["com.docker.compose.project"] = m.Name
	own.Labels["com.docker.compose.volume"] = key
	own.Labels["com.docker.compose.version"] = strings.TrimSpace(string(version))
	return own.Labels, nil
}
