//go:build linux

package security

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/kv"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/local/samehost"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/testcookie"
	"github.com/regent/regent/tests/kit/wait"
)

const (
	nodeName = "n1@lxw"
	nobody   = 65534
	// nodeDir is an environment variable that makes this program run as a node.
	// Its value is the directory with the configuration.
	nodeDir = "SECURITY_TEST_NODE"
	// nodeUser is an environment variable with the UID of the node's user.
	nodeUser = "SECURITY_TEST_USER"
)

func TestMain(m *testing.M) {
	manager.Main() // the node also runs this binary as its warden and to start commands
	if dir := os.Getenv(nodeDir); dir != "" {
		e := runNode(dir)
		fmt.Fprintln(os.Stderr, "ended:", e.Reason, e.Hint)
		os.Exit(e.Code)
	}
	os.Exit(m.Run())
}

func testCookie() (manager.Cookie, error) {
	return cred.NewCookie(testcookie.Of("node"), false)
}

func runNode(dir string) manager.Exit {
	config, err := manager.LoadConfig(filepath.Join(dir, "node.yaml"))
	cookie, errCookie := testCookie()
	if err := errors.Join(err, errCookie); err != nil {
		return manager.Exit{Code: manager.ExitFailed, Reason: err.Error()}
	}
	if uid, err := strconv.Atoi(os.Getenv(nodeUser)); err == nil {
		if err := syscall.Setuid(uid); err != nil {
			return manager.Exit{Code: manager.ExitFailed, Reason: err.Error()}
		}
	}
	n, err := manager.New(manager.Options{
		Name: nodeName, Config: config, Cookie: cookie, DataDir: filepath.Join(dir, "data"), Settings: unstable.Settings{NewCluster: true},
		Start: []manager.StartRequest{{App: "web"}}, Logger: slog.New(slog.NewTextHandler(os.Stderr, nil)),
	})
	if err != nil {
		return manager.Exit{Code: manager.ExitConfig, Reason: err.Error()}
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	return n.Run(ctx)
}

// target is a node to attack. It runs as its own process, with the app web.
type target struct {
	t    *testing.T
	dir  string // contains the configuration and the data directory "data"
	url  string
	conn *nats.Conn // set by the records method
	*rig.Process
}

// newTarget writes a node's configuration. The argument holds the settings of
// the app "web".
func newTarget(t *testing.T, web string) *target {
	t.Helper()
	a := rig.NewAddresses(t, nodeName)
	n := &target{t: t, dir: t.TempDir(), url: "nats://" + a[nodeName].Client}
	rig.Check(t, os.WriteFile(filepath.Join(n.dir, "node.yaml"), fmt.Appendf(nil, `hosts: {lxw: 127.0.0.1}
distributed: [{app: web, nodes: [%s]}]
apps: {web: %s}
%s%s`, nodeName, web, a.YAML(), rig.LongLease), 0o600))
	return n
}

func (n *target) start(env ...string) {
	n.t.Helper()
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(append(os.Environ(), nodeDir+"="+n.dir), env...)
	n.Process = rig.Start(n.t, cmd)
	n.t.Cleanup(func() { n.Terminate() })
}

// said returns the log of the node, with the output of its app.
func (n *target) said() string { return n.Stdout() + n.Stderr() }

// records opens the store with write access. It waits until the app runs, so
// that no attack hits a node that is still booting.
func (n *target) records() *kv.Store {
	n.t.Helper()
	cookie, err := testCookie()
	rig.Check(n.t, err)
	a, err := cred.Derive(cookie, "default")
	rig.Check(n.t, err)
	login := a.Access(cred.Cluster)
	var store *kv.Store
	wait.For(n.t, "connected to the records", func() bool {
		ctx, cancel := context.WithTimeout(n.t.Context(), time.Second)
		defer cancel()
		conn, err := bus.Dial(ctx, login.At(n.url), bus.Options{Name: "mallory"})
		if err != nil {
			return false
		}
		if store, err = kv.Bind(ctx, conn.NATS(), kv.Options{Cluster: "default", Node: "mallory@lxw", Attempt: wait.Patience}); err != nil {
			conn.Close()
			return false
		}
		n.t.Cleanup(conn.Close)
		n.conn = conn.NATS()
		return true
	})
	wait.For(n.t, "the app runs", func() bool { return webRuns(n.t, store) })
	return store
}

// webRuns reports whether the record of the app says that it runs.
func webRuns(t *testing.T, store *kv.Store) bool {
	r, err := store.Read(t.Context(), policy.AppKey("web"))
	return err == nil && r.App != nil && r.App.Want == policy.WantRun && r.App.Phase == policy.PhaseRunning
}

// bystander starts a process that belongs to no node.
func bystander(t *testing.T) samehost.Process {
	t.Helper()
	p, err := samehost.Find(rig.Start(t, exec.Command("sleep", "1000")).PID)
	rig.Check(t, err)
	return p
}

func alive(pid int) bool {
	p, err := samehost.Find(pid)
	return err == nil && !p.Gone()
}

func needRoot(t *testing.T) {
	t.Helper()
	if os.Getuid() != 0 {
		t.Skip("SKIPPED: only root can act as another user")
	}
}
