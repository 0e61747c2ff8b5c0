package vm

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// The emulation needs a long lease: the start of a unit can stall a machine for ten seconds, and a cleanup takes 20 s of the lease.
const clusterConfig = `hosts: {a: 10.0.0.1, b: 10.0.0.2, c: 10.0.0.3}
servers: [regent@a, regent@b]
arbiter: regent@c
lease: 50s
`

// startCluster starts the arbiter, and enables regent's service on both machines. The text is the key "apps" of cluster.yaml.
// It returns when all nodes answer, and starts no app.
func (l *lab) startCluster(apps string) {
	l.t.Helper()
	l.host("install -d -o nobody c")
	must(l.t, os.WriteFile(filepath.Join(l.dir, "c", "cluster.yaml"), []byte(clusterConfig+apps), 0o644))
	for _, args := range [][]string{{"cookie", "init"}, {"config", "check", "c/cluster.yaml"}} {
		if out, err := l.net.output(l.onArbiter(args...)); err != nil {
			l.t.Fatalf("regent %v: %v\n%s", args, err, out)
		}
	}
	l.background(l.onArbiter("node", "--sname", "regent", "--config", "c/cluster.yaml", "--data", "c/data"), "c.log")
	for _, m := range l.machines() {
		m.write("/etc/regent/cookie", "600", l.read("c/cookie"))
		m.write("/etc/regent/cluster.yaml", "644", clusterConfig+apps)
		m.run("systemctl enable --now --no-block regent; sync")
	}
	for _, m := range l.machines() {
		m.await("systemctl is-active regent")
	}
	l.awaitWell()
}

// apply replaces the key "apps" on all machines.
func (l *lab) apply(apps string) {
	l.t.Helper()
	must(l.t, os.WriteFile(filepath.Join(l.dir, "c", "cluster.yaml"), []byte(clusterConfig+apps), 0o644))
	for _, m := range l.machines() {
		m.write("/etc/regent/cluster.yaml", "644", clusterConfig+apps)
	}
	l.regent("apply", "--yes")
}

// onArbiter returns a command of regent for the user nobody. It has a PID namespace, so that no child outlives it.
func (l *lab) onArbiter(args ...string) *exec.Cmd {
	confined := []string{
		"--pid", "--fork", "--kill-child", "--mount-proc",
		"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", "--pdeathsig=keep", filepath.Join(l.dir, "first", "regent"),
	}
	home := filepath.Join(l.dir, "c")
	cmd := exec.Command("unshare", slices.Concat(confined, args)...)
	cmd.Dir = l.dir
	cmd.Env = []string{"PATH=/usr/bin:/bin", "HOME=" + home, "TMPDIR=" + home, "REGENT_COOKIE_FILE=" + filepath.Join(home, "cookie")}
	return cmd
}

// tryRegent runs a command on the arbiter, where it needs no emulation.
func (l *lab) tryRegent(args ...string) (string, error) {
	server := []string{"--server", regentNetwork.address(arbiterNumber) + ":4222"}
	return l.net.output(l.onArbiter(slices.Concat(args, server)...))
}

// regent is like [lab.tryRegent], but waits longer, and fails the test if the command fails.
func (l *lab) regent(args ...string) {
	l.t.Helper()
	out, err := l.tryRegent(slices.Concat(args, []string{"--timeout", patience.String()})...)
	if err != nil {
		l.t.Fatalf("regent %v: %v\n%s", args, err, out)
	}
	l.t.Logf("regent %v\n%s", args, out)
}

// start starts an app. An emulated machine often misses heartbeats, and the command then ends without waiting for the app.
func (l *lab) start(app string) {
	l.t.Helper()
	out, err := l.tryRegent("start", app, "--timeout", patience.String())
	if err != nil && !strings.Contains(out, "is started, and runs as soon as a node can run it") {
		l.t.Fatalf("regent start %s: %v\n%s", app, err, out)
	}
	l.t.Logf("regent start %s\n%s", app, out)
}

// ownerAndStandby waits until an app runs. Of equal nodes, the one that is ready first gets it.
func (l *lab) ownerAndStandby(app string) (owner, standby *machine) {
	l.t.Helper()
	said := l.await("an owner", func() (string, error) {
		out, err := l.tryRegent("why", app)
		if err == nil && !strings.Contains(out, app+" runs on ") {
			err = errors.New("the app does not run")
		}
		return out, err
	})
	if strings.Contains(said, app+" runs on "+l.b.node()) {
		return l.b, l.a
	}
	return l.a, l.b
}

// awaitWell waits until the status reports no trouble.
func (l *lab) awaitWell() {
	l.t.Helper()
	l.await("all is well", func() (string, error) { return l.tryRegent("status", "--check") })
}
