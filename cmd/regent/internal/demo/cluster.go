package demo

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/regent/regent/internal/async"
	"github.com/regent/regent/internal/lazy"
	"github.com/regent/regent/policy/node"
)

const (
	node1 = node.Name("node1@localhost")
	node2 = node.Name("node2@localhost")
	node3 = node.Name("node3@localhost")

	configFile = "cluster.yaml"
	appLog     = "myapp.log"
)

var allNodes = []node.Name{node1, node2, node3}

// cluster is the temporary directory of the demo and its processes.
type cluster struct {
	executable string
	dir        string
	firstPort  int                    // first of six ports in a row: three for clients, three for routes
	nodes      map[node.Name]*process // the latest process of each node
}

func newCluster(executable string) (c *cluster, err error) {
	c = &cluster{executable: executable, nodes: map[node.Name]*process{}}
	if c.firstPort, err = freePorts(2 * len(allNodes)); err != nil {
		return nil, err
	}
	if c.dir, err = os.MkdirTemp("", "regent-demo-"); err != nil {
		return nil, err
	}
	if err := c.writeFiles(); err != nil {
		c.close()
		return nil, err
	}
	return c, nil
}

func (c *cluster) path(name string) string { return filepath.Join(c.dir, name) }

// config returns the file that all nodes read.
func (c *cluster) config() string {
	return fmt.Sprintf(`ports: {client: %d, cluster: %d}
servers: [node1@localhost, node2@localhost, node3@localhost]   # the voters
apps:
  myapp:
    command: [%q, demo-app, %q]
    nodes: all
`, c.firstPort, c.firstPort+len(allNodes), c.executable, c.path(appLog))
}

func (c *cluster) writeFiles() error {
	if err := os.WriteFile(c.path(configFile), []byte(c.config()), 0o600); err != nil {
		return err
	}
	if err := os.WriteFile(c.path(appLog), nil, 0o600); err != nil {
		return err
	}
	return os.Mkdir(c.path("run"), 0o700)
}

// freePorts returns the first of n free ports in a row. They are below the ports that operating systems
// use for outgoing connections.
func freePorts(n int) (first int, err error) {
	first = 20000 + rand.IntN(9000)
	for port := first; port < 30000; port++ {
		var l net.Listener
		if l, err = net.Listen("tcp", fmt.Sprintf("127.0.0.1:%d", port)); err != nil {
			first = port + 1
			continue
		}
		if err := l.Close(); err != nil || port-first+1 == n {
			return first, err
		}
	}
	return 0, fmt.Errorf("found no %d free ports in a row: %v", n, err)
}

// userSetting matches the environment variables that would lead a node to the user's own files or
// cluster.
var userSetting = lazy.Compile(`^(REGENT_|NATS_|XDG_|HOME=|TMPDIR=)`)

// command returns a regent command that uses only the directory of the demo.
func (c *cluster) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, c.executable, args...)
	cmd.Dir = c.dir
	cmd.Env = append(slices.DeleteFunc(os.Environ(), userSetting.MatchString),
		"REGENT_HOSTS=localhost=127.0.0.1",
		"REGENT_COOKIE_FILE="+c.path("cookie"),
		"HOME="+c.dir,
		"TMPDIR="+c.dir,
		"XDG_STATE_HOME="+c.dir,
		"XDG_RUNTIME_DIR="+c.path("run"),
	)
	setProcessGroup(cmd)
	return cmd
}

// process is the OS process of one node.
type process struct {
	*exec.Cmd
	done     <-chan struct{} // closed when the process has ended
	signaled bool            // the demo has sent a signal to stop the process
}

// start starts a node and appends its output to its log.
func (c *cluster) start(n node.Name, cmd *exec.Cmd) error {
	log, err := os.OpenFile(c.path(n.Base()+".log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	defer func() { _ = log.Close() }() // the child has its own file descriptor
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start %s: %w", n, err)
	}
	c.nodes[n] = &process{Cmd: cmd, done: async.Go(func() { _ = cmd.Wait() })} // the result is in ProcessState
	return nil
}

func (p *process) signal(s os.Signal) error {
	p.signaled = true
	return p.Process.Signal(s)
}

func (c *cluster) printLogs(out io.Writer) {
	for _, n := range allNodes {
		if text, err := os.ReadFile(c.path(n.Base() + ".log")); err == nil {
			lines := strings.Split(strings.TrimSpace(string(text)), "\n")
			fmt.Fprintf(out, "\nThe end of the log of %s:\n  %s\n", n, strings.Join(lines[max(0, len(lines)-12):], "\n  "))
		}
	}
}

// close ends all processes and removes the directory. It ignores errors.
func (c *cluster) close() {
	for _, p := range c.nodes {
		_ = p.Process.Kill()
		<-p.done
	}
	instances, _ := readLog(c.path(appLog))
	_ = os.Remove(c.path(appLog)) // an orphaned instance exits when its log is gone
	deadline := time.Now().Add(2 * time.Second)
	for _, in := range instances {
		for !gone(in.PID) && time.Now().Before(deadline) {
			time.Sleep(5 * time.Millisecond)
		}
	}
	_ = os.RemoveAll(c.dir)
}
