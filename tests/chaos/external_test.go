//go:build linux

package chaos

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// server is a stock nats-server with default settings, on a host of its own.
type server struct {
	host         *host
	name, config string
	cmd          *exec.Cmd
	end          chan struct{} // closed when the process has ended
}

// startServers starts an external NATS on these hosts. The settings are for its routes.
func (c *cluster) startServers(hosts []*host, settings string) {
	c.t.Helper()
	var routes []string
	for _, h := range hosts {
		routes = append(routes, "nats://"+h.ip+":6222")
	}
	for i, h := range hosts {
		s := &server{host: h, name: fmt.Sprint("s", i+1)}
		dir := c.dir
		if h.volume != nil {
			dir = h.volume.dir
		}
		text := fmt.Sprintf("server_name: %s\nlisten: %s:4222\nlog_file: %q\njetstream { store_dir: %q }\n",
			s.name, h.ip, filepath.Join(c.dir, s.name+".log"), filepath.Join(dir, s.name))
		if len(hosts) > 1 {
			text += fmt.Sprintf("cluster { name: stock, listen: %s:6222, routes: [%s]\n%s\n}\n", h.ip, strings.Join(routes, ", "), settings)
		}
		s.config = c.write(s.name+".conf", text)
		c.servers = append(c.servers, s)
		c.startServer(s)
	}
}

func (c *cluster) startServer(s *server) {
	c.t.Helper()
	cmd := exec.Command(rig.NATSServer(c.t), "-c", s.config)
	cmd.Stderr = os.Stderr
	c.must(s.host.start(cmd))
	s.cmd = cmd
	s.end = make(chan struct{})
	go func(end chan struct{}) {
		_ = cmd.Wait()
		close(end)
	}(s.end)
}

// lameDuck restarts a server as NATS advises: the server first hands over its work and its clients.
func (c *cluster) lameDuck(s *server) {
	c.t.Helper()
	send(syscall.SIGUSR2, s.cmd.Process.Pid)
	select {
	case <-s.end:
	case <-time.After(3 * time.Minute): // lame_duck_duration is 2 minutes
		c.t.Fatalf("%s does not end", s.name)
	}
	c.startServer(s)
}

func (c *cluster) server(name string) *server {
	c.t.Helper()
	i := slices.IndexFunc(c.servers, func(s *server) bool { return s.name == name })
	if i < 0 {
		c.t.Fatalf("there is no server %q", name)
	}
	return c.servers[i]
}

// leadingServer waits until all servers have the current records, and returns the one that leads the store.
func (c *cluster) leadingServer() *server {
	c.t.Helper()
	js, err := jetstream.New(c.obs.nc)
	c.must(err)
	var group *jetstream.ClusterInfo
	wait.For(c.t, "all servers have the current records", func() bool {
		ctx, cancel := context.WithTimeout(c.t.Context(), time.Second)
		defer cancel()
		stream, err := js.Stream(ctx, "KV_regent_"+clusterName)
		if err != nil {
			return false
		}
		group = stream.CachedInfo().Cluster
		return group != nil && group.Leader != "" && len(group.Replicas) == len(c.servers)-1 &&
			!slices.ContainsFunc(group.Replicas, func(p *jetstream.PeerInfo) bool { return !p.Current || p.Offline })
	})
	return c.server(group.Leader)
}
