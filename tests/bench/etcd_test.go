//go:build linux

package bench

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// etcd is a cluster of three members, with the default settings and without TLS.
type etcd struct {
	*lab
	dir   string
	urls  []string
	nodes []*node
}

func (b *lab) etcd() *etcd {
	b.t.Helper()
	e, ports := &etcd{lab: b, dir: b.tempDir("etcd")}, port.Free(b.t, 6)
	url := func(port int) string { return fmt.Sprint("http://127.0.0.1:", port) }
	members := fmt.Sprintf("e0=%s,e1=%s,e2=%s", url(ports[3]), url(ports[4]), url(ports[5]))
	b.t.Cleanup(e.end)
	for i := range 3 {
		name, client, peer := fmt.Sprint("e", i), url(ports[i]), url(ports[3+i])
		e.urls = append(e.urls, client)
		e.start("etcd", "--name", name, "--data-dir", filepath.Join(e.dir, name), "--initial-cluster", members,
			"--listen-client-urls", client, "--advertise-client-urls", client, "--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer)
	}
	wait.For(b.t, "a write to etcd", func() bool {
		resp, err := (&http.Client{Timeout: time.Second}).Post(e.urls[0]+"/v3/kv/put", "application/json", strings.NewReader(`{"key":"YQ==","value":"YQ=="}`))
		return err == nil && resp.Body.Close() == nil && resp.StatusCode == http.StatusOK
	})
	return e
}

func (e *etcd) start(args ...string) *node {
	n := &node{cmd: exec.Command(args[0], args[1:]...)}
	n.cmd.Env = append(os.Environ(), "ETCDCTL_API=3", "ETCDCTL_ENDPOINTS="+strings.Join(e.urls, ","))
	if err := rig.Spawn(n.cmd); err != nil {
		e.t.Fatal(err)
	}
	e.nodes = append(e.nodes, n)
	return n
}

// handOvers stops the holder of a lock n times, and measures until the command of the waiting "etcdctl lock" starts.
func (e *etcd) handOvers(n int) (times []time.Duration) {
	stamps := stampFile{e.t, filepath.Join(e.dir, "stamps")}
	lock := func() *node { return e.start("etcdctl", "lock", "bench", e.path("stamp"), stamps.path, "etcd") }
	holder := lock()
	stamps.after(0)
	for i := range n {
		next := lock()
		time.Sleep(settle)
		begin := time.Now()
		_ = syscall.Kill(-holder.cmd.Process.Pid, syscall.SIGTERM)
		times, holder = append(times, stamps.after(i+1).at.Sub(begin)), next
	}
	return times
}

func (e *etcd) end() {
	for _, n := range e.nodes {
		_ = syscall.Kill(-n.cmd.Process.Pid, syscall.SIGKILL)
		_ = n.cmd.Wait()
	}
	e.nodes = nil
}
