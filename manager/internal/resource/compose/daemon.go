package compose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"
)

// Errors of the daemon.
var (
	ErrSilent   = errors.New("the Docker daemon does not answer. Run: systemctl status docker")
	ErrNotFound = errors.New("the Docker daemon does not know it")

	errRemote = errors.New("the Docker daemon is remote, so regent could not kill its containers. Remove DOCKER_HOST, or run: docker context use default")
)

// Daemon is Docker's daemon on this machine. A request costs far less than a run of the program docker.
type Daemon struct{ socket string }

// All projects share these answers.
var (
	hosts recent[[]byte]
	infos recent[daemonInfo]
)

// Connect finds the daemon that the program docker would use. It sends nothing.
func (p Project) Connect(ctx context.Context) (Daemon, error) {
	host := p.variable("DOCKER_HOST")
	if host == "" {
		shared := slices.DeleteFunc(slices.Clone(p.Env), func(v string) bool { return strings.HasPrefix(v, "REGENT_") })
		inspect := p.command(ctx, "docker", "context", "inspect", "--format={{.Endpoints.docker.Host}}")
		out, err := hosts.get(ctx, strings.Join(shared, "\x00"), p.routine, inspect.Output)
		if err != nil {
			return Daemon{}, fmt.Errorf("the program docker is missing, or names no daemon (%w). Install Docker, and run: docker context inspect", err)
		}
		host = strings.TrimSpace(string(out))
	}
	if socket, local := strings.CutPrefix(host, "unix://"); local {
		return Daemon{socket}, nil
	}
	return Daemon{}, errRemote
}

func (d Daemon) request(ctx context.Context, method, path, body string) (io.ReadCloser, error) {
	return d.send(ctx, method, path, "application/json", strings.NewReader(body))
}

func (d Daemon) send(ctx context.Context, method, path, contentType string, body io.Reader) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, "http://docker"+path, body)
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", contentType)
	transport := http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", d.socket)
	}}
	answer, err := transport.RoundTrip(req)
	if err != nil {
		return nil, ErrSilent
	} else if answer.StatusCode < http.StatusBadRequest {
		return answer.Body, nil
	}
	defer func() { _ = answer.Body.Close() }()
	var failure struct{ Message string }
	if _ = json.NewDecoder(answer.Body).Decode(&failure); answer.StatusCode == http.StatusNotFound {
		return nil, fmt.Errorf("%w: %s", ErrNotFound, failure.Message)
	}
	return nil, fmt.Errorf("the Docker daemon answers %s: %s", answer.Status, failure.Message)
}

func (d Daemon) get(ctx context.Context, path string, result any) error {
	body, err := d.request(ctx, "GET", path, "")
	if err != nil {
		return err
	}
	defer func() { _ = body.Close() }()
	return json.NewDecoder(body).Decode(result)
}

// change succeeds if its object is gone.
func (d Daemon) change(ctx context.Context, method, path, body string) error {
	answer, err := d.request(ctx, method, path, body)
	if err == nil {
		return answer.Close()
	} else if errors.Is(err, ErrNotFound) {
		return nil
	}
	return err
}

type daemonInfo struct {
	Name, CgroupDriver, DockerRootDir string
	SecurityOptions                   []string
}

// info is a costly request, because the daemon runs several programs for their versions.
func (d Daemon) info(ctx context.Context, routine bool) (daemonInfo, error) {
	return infos.get(ctx, d.socket, routine, func() (info daemonInfo, err error) {
		err = d.get(ctx, "/info", &info)
		return info, err
	})
}

// refusal returns why the daemon's containers would not be in a slice of this machine.
func (d Daemon) refusal(ctx context.Context, routine bool) error {
	info, err := d.info(ctx, routine)
	switch host, _ := os.Hostname(); {
	case err != nil:
		return err
	case slices.Contains(info.SecurityOptions, "name=rootless"):
		return errors.New("the Docker daemon is rootless, so regent could not kill its containers. Use the daemon that runs as root")
	case info.Name != host: // the socket is forwarded
		return errRemote
	case info.CgroupDriver != "systemd":
		return fmt.Errorf(`the Docker daemon has the cgroup driver %s, so regent could not keep containers from starting. Set "exec-opts": ["native.cgroupdriver=systemd"] in /etc/docker/daemon.json`, info.CgroupDriver)
	}
	return nil
}

// run returns a text that changes when the daemon restarts with all its containers, or "". It then makes its default network again.
func (d Daemon) run(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, 4*time.Second)
	defer cancel()
	var network struct{ ID string }
	_ = d.get(ctx, "/networks/bridge", &network)
	return network.ID
}
