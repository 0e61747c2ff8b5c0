package rig

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// Server is a stock nats-server with a configuration file. Its log is its standard error.
type Server struct {
	*Process
	T                    testing.TB
	Name                 string
	Port, Monitor, Route int
	Conf                 string // the path of the configuration
}

// JetStream is the part of a server's configuration that turns JetStream on.
const JetStream = "jetstream { max_file: 256MB, max_mem: 16MB }\n"

// NewServer writes a configuration with free ports and some additions. It starts nothing.
func NewServer(t testing.TB, name, additions string) *Server {
	t.Helper()
	dir, p := t.TempDir(), port.Free(t, 3)
	s := &Server{T: t, Name: name, Port: p[0], Monitor: p[1], Route: p[2], Conf: filepath.Join(dir, name+".conf")}
	additions = strings.Replace(additions, "jetstream {", fmt.Sprintf("jetstream { store_dir: %q,", filepath.Join(dir, "data")), 1)
	s.Write(fmt.Sprintf("server_name: %s\nlisten: 127.0.0.1:%d\nhttp: 127.0.0.1:%d\n%s", name, s.Port, s.Monitor, additions))
	return s
}

// StartServer starts a single server, and waits until it is healthy.
func StartServer(t testing.TB, additions string) *Server {
	t.Helper()
	s := NewServer(t, "alone", additions)
	s.Boot()
	AwaitHealthy(s)
	return s
}

// StartServers starts the cluster of s1, s2 and s3 with JetStream, and waits until it is healthy.
func StartServers(t testing.TB, additions string) (servers []*Server) {
	t.Helper()
	var routes []string
	for i := range 3 {
		servers = append(servers, NewServer(t, fmt.Sprint("s", i+1), JetStream+additions))
		routes = append(routes, fmt.Sprint("nats://127.0.0.1:", servers[i].Route))
	}
	for _, s := range servers {
		conf, err := os.ReadFile(s.Conf)
		Check(t, err)
		s.Write(fmt.Sprintf("%scluster { name: stock, listen: 127.0.0.1:%d, routes: [%s] }\n", conf, s.Route, strings.Join(routes, ", ")))
		s.Boot()
	}
	AwaitHealthy(servers...)
	return servers
}

// Write replaces the configuration.
func (s *Server) Write(conf string) {
	s.T.Helper()
	Check(s.T, os.WriteFile(s.Conf, []byte(conf), 0o600))
}

// Reload replaces a text in the configuration, and waits until the server has read it.
func (s *Server) Reload(old, text string) {
	s.T.Helper()
	conf, err := os.ReadFile(s.Conf)
	if err != nil || !strings.Contains(string(conf), old) {
		s.T.Fatalf("the configuration of %s has no\n%s\n%v", s.Name, old, err)
	}
	reloads := func() int { return strings.Count(s.Stderr(), "Reloaded server configuration") }
	before := reloads()
	s.Write(strings.Replace(string(conf), old, text, 1))
	s.Signal(syscall.SIGHUP)
	wait.For(s.T, s.Name+" has read its configuration", func() bool { return reloads() > before })
}

// NATSServer returns the path of nats-server, in the version that regent embeds. $TEST_NATS_SERVER names another program.
func NATSServer(t testing.TB) string {
	t.Helper()
	if other := os.Getenv("TEST_NATS_SERVER"); other != "" {
		return other
	}
	return Build(t, "github.com/nats-io/nats-server/v2")
}

// Boot starts the server, and does not wait for it.
func (s *Server) Boot() {
	s.T.Helper()
	s.Process = Start(s.T, exec.Command(NATSServer(s.T), "-c", s.Conf))
	_ = syscall.Setpriority(syscall.PRIO_PGRP, s.PID, nodeNice) // otherwise the nodes of parallel tests starve it: see KeepUpWithNodes
}

// Restart stops the server gracefully and starts it again.
func (s *Server) Restart() {
	s.T.Helper()
	s.Terminate()
	s.Boot()
}

// AwaitHealthy waits until each server reports that all its streams are up to date.
func AwaitHealthy(servers ...*Server) {
	for _, s := range servers {
		s.T.Helper()
		wait.For(s.T, s.Name+" is healthy", func() bool {
			resp, err := http.Get(fmt.Sprintf("http://127.0.0.1:%d/healthz", s.Monitor))
			return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
		})
	}
}

// URL returns the address for clients. The login stands before the @, and may be empty.
func (s *Server) URL(login string) string {
	if login != "" {
		login += "@"
	}
	return fmt.Sprintf("nats://%s127.0.0.1:%d", login, s.Port)
}

// URLs returns the addresses of all servers, as --server takes them.
func URLs(servers []*Server) string {
	var all []string
	for _, s := range servers {
		all = append(all, s.URL(""))
	}
	return strings.Join(all, ",")
}
