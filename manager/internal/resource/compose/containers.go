package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
	"sync"
	"time"
)

// Container is what the daemon knows about a container.
type Container struct {
	ID, Name string
	State    struct {
		Status                string
		Running, OOMKilled    bool
		Pid, ExitCode         int
		StartedAt, FinishedAt time.Time
		Health                struct {
			Status        string
			FailingStreak int
		}
	}
	HostConfig struct {
		CgroupParent, NetworkMode string
		RestartPolicy             struct{ Name string }
	}
	NetworkSettings struct {
		Ports    map[string][]struct{ HostIP, HostPort string } // by the container's port, such as 80/tcp
		Networks map[string]struct{ IPAddress, GlobalIPv6Address string }
	}
	Mounts  []mounted
	Created time.Time
	Config  `json:"Config"`
}

type mounted struct {
	Name, Source, Destination string
	RW                        bool
}

// Config is a part of a Container.
type Config struct {
	Tty         bool
	StopSignal  string
	StopTimeout *int // seconds
	Healthcheck healthcheck
	Labels      struct {
		Project   string `json:"com.docker.compose.project"`
		Service   string `json:"com.docker.compose.service"`
		Number    string `json:"com.docker.compose.container-number"`
		OneOff    string `json:"com.docker.compose.oneoff"`
		Dir       string `json:"com.docker.compose.project.working_dir"`
		Files     string `json:"com.docker.compose.project.config_files"`
		EnvFiles  string `json:"com.docker.compose.project.environment_file"`
		DependsOn string `json:"com.docker.compose.depends_on"`
	}
}

// healthcheck is that of a container or an image. Zero stands for Docker's default.
type healthcheck struct {
	Test                           []string
	Interval, Timeout, StartPeriod time.Duration
	Retries                        int
}

func (h healthcheck) isSet() bool { return len(h.Test) > 0 && h.Test[0] != "NONE" }

func (h healthcheck) retries() int { return cmp.Or(h.Retries, 3) }

// verdictMax returns how long Docker may take to call a new container healthy or unhealthy.
func (h healthcheck) verdictMax() time.Duration {
	const usual = 30 * time.Second
	return h.StartPeriod + time.Duration(h.retries()+1)*(cmp.Or(h.Interval, usual)+cmp.Or(h.Timeout, usual))
}

// failsHealthcheck needs failed checks, because Docker also calls a container unhealthy from a pause until its next check.
func (c Container) failsHealthcheck() bool {
	return c.State.Status == "running" && c.State.Health.Status == "unhealthy" && c.State.Health.FailingStreak >= c.Healthcheck.retries()
}

// Grace returns how long the container may take to stop.
func (c Container) Grace() time.Duration {
	if c.StopTimeout == nil {
		return 10 * time.Second
	}
	return time.Duration(*c.StopTimeout) * time.Second
}

// InSliceOfApp reports whether regent has made the container, for any app.
func (c Container) InSliceOfApp() bool {
	return strings.HasPrefix(c.HostConfig.CgroupParent, "regent-") && strings.HasSuffix(c.HostConfig.CgroupParent, ".compose.slice")
}

func (c Container) needs(other Container) bool {
	return strings.Contains(","+c.Labels.DependsOn, ","+other.Labels.Service+":")
}

// Inspect returns the present state of a container.
func (d Daemon) Inspect(ctx context.Context, id string) (c Container, _ error) {
	err := d.get(ctx, "/containers/"+id+"/json", &c)
	c.Name = strings.TrimPrefix(c.Name, "/")
	return c, err
}

// Containers returns the containers of all Compose projects, also those that don't run. Those of other projects have
// only their ID and labels, because a question about a stuck container hangs.
// Like compose, it needs the label config-hash: any container inherits the project's name from an image that compose has built.
func (d Daemon) Containers(ctx context.Context, m Model) (all []Container, _ error) {
	var list []struct {
		ID string
		Config
	}
	if err := d.get(ctx, "/containers/json?all=1&filters="+url.QueryEscape(`{"label":["com.docker.compose.project","com.docker.compose.config-hash"]}`), &list); err != nil {
		return nil, err
	}
	for _, entry := range list {
		if c := (Container{ID: entry.ID, Config: entry.Config}); !m.sharesName(c) && !m.isSourceOf(c) {
			all = append(all, c)
		} else if c, err := d.Inspect(ctx, entry.ID); err == nil {
			all = append(all, c)
		} else if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	return all, nil
}

// ForbidRestart removes the restart policy of a container.
func (d Daemon) ForbidRestart(ctx context.Context, c Container) error {
	if policy := c.HostConfig.RestartPolicy.Name; policy == "" || policy == "no" {
		return nil
	}
	return d.change(ctx, "POST", "/containers/"+c.ID+"/update", `{"RestartPolicy":{"Name":"no"}}`)
}

// Stop sends the container's own signal, and kills the container after the grace period.
func (d Daemon) Stop(ctx context.Context, c Container, grace time.Duration) error {
	return d.change(ctx, "POST", fmt.Sprintf("/containers/%s/stop?t=%.0f", c.ID, grace.Seconds()), "")
}

// WasKilled reports whether SIGKILL has ended the container.
func (d Daemon) WasKilled(ctx context.Context, c Container) bool {
	now, _ := d.Inspect(ctx, c.ID)
	return now.State.ExitCode == 128+9
}

// WasSignalled reports whether somebody has stopped the container through Docker since then, or has sent it a signal.
func (d Daemon) WasSignalled(ctx context.Context, c Container, since time.Time) bool {
	now, filter := time.Now(), url.QueryEscape(`{"event":["kill"],"container":["`+c.ID+`"]}`)
	return d.get(ctx, fmt.Sprintf("/events?since=%s&until=%s&filters=%s", stamp(since), stamp(now), filter), &struct{}{}) == nil
}

func stamp(t time.Time) string { return fmt.Sprintf("%d.%09d", t.Unix(), t.Nanosecond()) }

// InStopOrder calls stop() for each container, after the containers that depend on it.
func InStopOrder(all []Container, stop func(Container) error) (err error) {
	var free, needed []Container
	for _, c := range all {
		if slices.ContainsFunc(all, func(other Container) bool { return other.needs(c) }) {
			needed = append(needed, c)
		} else {
			free = append(free, c)
		}
	}
	if len(free) == 0 { // containers from different versions of a file can form a cycle
		free, needed = needed, nil
	}
	var stops sync.WaitGroup
	errs := make([]error, len(free))
	for i, c := range free {
		stops.Go(func() { errs[i] = stop(c) })
	}
	if stops.Wait(); len(needed) > 0 {
		err = InStopOrder(needed, stop)
	}
	return errors.Join(append(errs, err)...)
}
