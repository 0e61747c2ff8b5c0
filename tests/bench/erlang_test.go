//go:build linux

package bench

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// erlang starts three nodes of Erlang/OTP. One app has three equal nodes. Many apps have them in order of priority,
// because with equal nodes Erlang's nodes may wait for each other.
func (b *lab) erlang(k kind, apps int) *erlang {
	b.t.Helper()
	e := &erlang{lab: b, dir: b.tempDir("erlang"), port: port.Free(b.t, 1)[0], apps: appNames(apps)}
	e.stamps = stampFile{b.t, filepath.Join(e.dir, "stamps")}
	e.env = append(os.Environ(), "HOME="+e.dir, "ERL_EPMD_PORT="+strconv.Itoa(e.port), "ERL_EPMD_ADDRESS=127.0.0.1", "STAMP_FILE="+e.stamps.path)
	if k == processApp {
		e.env = append(e.env, "STAMP_PROGRAM="+b.path("stamp"))
	}
	nodes := `'n1@127.0.0.1', 'n2@127.0.0.1', 'n3@127.0.0.1'`
	list, specs := nodes, []string{}
	if apps == 1 {
		list = "{" + nodes + "}"
	}
	for _, app := range e.apps {
		specs = append(specs, fmt.Sprintf("{%s, 0, [%s]}", app, list))
	}
	config := fmt.Sprintf("[{kernel, [{distributed, [%s]}, {sync_nodes_optional, [%s]}, {sync_nodes_timeout, 10000}]}].", strings.Join(specs, ","), nodes)
	if err := os.WriteFile(filepath.Join(e.dir, "bench.config"), []byte(config), 0o600); err != nil {
		b.t.Fatal(err)
	}
	e.epmd = exec.Command("epmd", "-port", strconv.Itoa(e.port), "-address", "127.0.0.1")
	e.epmd.Env = e.env
	if err := e.epmd.Start(); err != nil {
		b.t.Fatal(err)
	}
	b.t.Cleanup(e.end)
	for i := range 3 {
		e.nodes = append(e.nodes, &node{name: fmt.Sprintf("n%d@127.0.0.1", i+1)})
	}
	for _, n := range e.nodes {
		e.boot(n)
	}
	e.stamps.after(0)
	return e
}

// compileErlang writes the code and the descriptions of all apps into the directory "ebin".
func (b *lab) compileErlang() {
	err := os.Mkdir(b.path("ebin"), 0o700)
	for _, app := range appNames(appCount) {
		text := fmt.Sprintf(`{application, %s, [{vsn, "1"}, {applications, [kernel, stdlib]}, {mod, {bench, %[1]s}}]}.`, app)
		err = errors.Join(err, os.WriteFile(filepath.Join(b.path("ebin"), app+".app"), []byte(text), 0o600))
	}
	if out, failed := exec.Command("erlc", "-o", b.path("ebin"), "erlang/bench.erl").CombinedOutput(); failed != nil || err != nil {
		b.t.Fatalf("erlc: %v, %v\n%s", failed, err, out)
	}
}

type erlang struct {
	*lab
	dir    string
	port   int
	apps   []string
	epmd   *exec.Cmd
	env    []string
	nodes  []*node
	stamps stampFile
	ends   []time.Duration // from each kill until the process was gone
}

func (e *erlang) ready(n *node) string { return filepath.Join(e.dir, n.name+".ready") }

func (e *erlang) boot(n *node) {
	e.t.Helper()
	_ = os.Remove(e.ready(n))
	eval := fmt.Sprintf(`[application:start(A) || A <- [%s]], ok = file:write_file(%q, "")`, strings.Join(e.apps, ","), e.ready(n))
	// Without this option the other nodes drop their connections when a node is lost.
	n.cmd = exec.Command("erl", "-noinput", "-name", n.name, "-setcookie", "bench", "-pa", e.path("ebin"),
		"-config", filepath.Join(e.dir, "bench"), "-kernel", "prevent_overlapping_partitions", "false", "-eval", eval)
	n.cmd.Env, n.cmd.Dir = e.env, e.dir
	if err := rig.Spawn(n.cmd); err != nil {
		e.t.Fatal(err)
	}
}

func (e *erlang) awaitReady() {
	for _, n := range e.nodes {
		wait.For(e.t, n.name, func() bool { _, err := os.Stat(e.ready(n)); return err == nil })
	}
	time.Sleep(settle)
}

// measure kills the app's node n times and measures each failover.
func (e *erlang) measure(n int) (times []time.Duration) {
	e.t.Helper()
	for range n {
		e.awaitReady()
		all := e.stamps.all()
		i := slices.IndexFunc(e.nodes, func(n *node) bool { return n.name == all[len(all)-1].node })
		owner := e.nodes[i]
		begin := time.Now()
		if err := owner.cmd.Process.Kill(); err != nil {
			e.t.Fatal(err)
		}
		_ = owner.cmd.Wait()
		e.ends = append(e.ends, time.Since(begin))
		times = append(times, e.stamps.after(len(all)).at.Sub(begin))
		_ = syscall.Kill(-owner.cmd.Process.Pid, syscall.SIGKILL)
		e.boot(owner)
	}
	return times
}

func (e *erlang) end() {
	for _, n := range e.nodes {
		if n.cmd != nil {
			_ = syscall.Kill(-n.cmd.Process.Pid, syscall.SIGKILL)
			_ = n.cmd.Wait()
			n.cmd = nil
		}
	}
	if e.epmd != nil {
		_ = e.epmd.Process.Kill()
		_ = e.epmd.Wait()
		e.epmd = nil
	}
}
