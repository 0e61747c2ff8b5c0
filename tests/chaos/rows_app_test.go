//go:build linux

package chaos

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/regent/regent/tests/kit/wait"
)

// appRows returns the faults of a second app, "bad". The app "one" and the nodes must not suffer.
func appRows() []row {
	// The check hangs while the file "hang" exists. It ignores SIGTERM, and has a child.
	const check = `, restart: {max: 1}, start_timeout: 2s, health: {interval: 100ms, timeout: 500ms, retries: 2,
    exec: [sh, -c, "trap '' TERM; if test -e hang; then sleep 1000 & wait; fi"]}`
	// The app prints up to 2 MB per second, and then the content of the file "word".
	const chatter = `while sleep 0.1; do seq -f %01000g 200; cat word; echo; touch printed; done &`
	chatty := withBadApp(chatter, "")
	chatty.before = logDisk
	return []row{
		{name: "crash-loop", what: "another app crashes in a loop, on all nodes", plan: withBadApp("", ""), do: func(r *run) {
			r.unharmed(func() {
				r.goesRound(func() {
					for _, in := range r.rec.alive("bad") {
						send(syscall.SIGKILL, leaderOf(in))
					}
				})
				r.says("app_exited.*crash loop", "events")
			})
		}},
		{name: "hanging-checks", what: "the health checks of another app hang, on all nodes", plan: withBadApp("", check), do: func(r *run) {
			r.unharmed(r.hangChecks)
		}},
		{name: "full-logs", what: "all log disks are full; another app prints and moves", plan: chatty, do: func(r *run) {
			r.unharmed(r.fillLogDisks)
		}},
	}
}

// withBadApp plans the apps "one" and "bad", which both prefer node1. "bad" first runs a script.
func withBadApp(script, keys string) plan {
	return plan{apps: []string{"one", "bad"}, yaml: func(app func(string) string) string {
		return `distributed:
  - {app: one, nodes: [node1@h1, node2@h2, node3@h3]}
  - {app: bad, nodes: [node1@h1, node2@h2, node3@h3]}
apps:
  one: ` + app("") + `
  bad: ` + strings.Replace(app(keys), "[", `[sh, -c, '`+script+` exec "$@"', sh, `, 1) + "\n"
	}}
}

// unharmed runs a fault from its beginning to its end. "one" must stay, no node may end, and "bad"
// must run again without help.
func (r *run) unharmed(fault func()) {
	r.t.Helper()
	wait.For(r.t, "the app runs on node1", func() bool {
		alive := r.rec.alive("one")
		return len(alive) == 1 && alive[0].Node == nodeName(1)
	})
	r.strike(func(*member) { fault() })
	r.calm()
	r.stays(quiet)
	for _, m := range r.nodes[1:] {
		if !m.running() {
			r.fail("exit", "%s has ended", m.name)
		}
	}
	r.verify()
}

// goesRound calls f until "bad" has run on all nodes, and a second round has begun.
func (r *run) goesRound(f func()) {
	r.t.Helper()
	wait.For(r.t, "the bad app begins its second round", func() bool {
		tried, last := map[string]bool{}, ""
		for _, in := range r.rec.instances("bad") {
			if in.Begin() < r.hitAt {
				continue
			}
			if len(tried) == 3 && in.Node != last {
				return true
			}
			tried[in.Node], last = true, in.Node
		}
		f()
		return false
	})
}

func (r *run) hangChecks() {
	hanging := func() (n int) {
		for _, h := range r.net.hosts[1:] {
			n += len(h.named("sleep"))
		}
		return n
	}
	hang, most := r.write("hang", ""), 0
	r.goesRound(func() { most = max(most, hanging()) })
	if most == 0 || most > 2 { // a killed check may still be there when the next one begins
		r.fail("checks", "%d checks hung at once", most)
	}
	r.says("app_exited.*health check", "events")
	r.must(os.Remove(hang))
	wait.For(r.t, "no check is left", func() bool { return hanging() == 0 })
}

// logDisk gives a node a small file system for the logs of its apps.
func logDisk(c *cluster, m *member) {
	c.write("word", "before")
	c.must(os.MkdirAll(m.logs(), 0o700))
	c.must(m.host.run("", "mount", "-t", "tmpfs", "-o", "size=64m,mode=0700", "chaos", m.logs()))
}

func (m *member) logs() string { return filepath.Join(m.data, "logs") }

func (r *run) fillLogDisks() {
	keepsPrinting := func() {
		for range 50 { // more than all buffers can hold
			wait.For(r.t, "the app prints", func() bool { return os.Remove(filepath.Join(r.dir, "printed")) == nil })
		}
	}
	for _, m := range r.nodes[1:] {
		r.fillDisk(m.host, m.logs())
	}
	keepsPrinting()
	r.takeOver("bad", 2)
	keepsPrinting()
	for _, m := range r.nodes[1:] {
		r.freeDisk(m.host, m.logs())
	}
	r.write("word", "repaired")
	r.says(`(?s)dropped \d+ lines.*repaired`, "logs", "bad", "--node", nodeName(2), "--since", "1h")
}
