//go:build linux

package install

import (
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/internal/testkit/wait"
	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
)

var yamlBlock = regexp.MustCompile("(?s)```yaml\n(.*?)```")

// readmeFiles returns the README's file for nginx, and the same file for the reader's own NATS.
func readmeFiles(t *testing.T) (builtIn, ownNATS string) {
	blocks := yamlBlock.FindAllStringSubmatch(read(t, "README.md"), -1)
	if len(blocks) != 2 {
		t.Fatalf("the README has %d blocks of YAML, want two", len(blocks))
	}
	builtIn = blocks[0][1]
	return builtIn, regexp.MustCompile(`(?m)^servers:.*\n`).ReplaceAllLiteralString(builtIn, blocks[1][1])
}

// TestReadmeExample types the commands of the README, and pulls the plug before the last one.
func TestReadmeExample(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, _ := installed(t)
	for _, m := range c.all {
		m.run(t, "sudo systemctl enable --now nginx")
	}
	readme := read(t, "README.md")
	_, section, _ := strings.Cut(readme, "\n## How do I try it?")
	look, try := guide.Opening(readme).Steps, guide.Opening(section).Steps
	if len(look) != 2 || len(try) != 4 {
		t.Fatalf("the README has the commands %q and %q, want two and four", look, try)
	}
	shown := func(m *machine, step guide.Step) (string, bool) {
		out, err := m.try(step.Line)
		t.Logf("%s$ %s\n%s", m.name, step.Line, out)
		return out, step.Shows(rig.WithoutSlowNotices(out), err != nil)
	}
	shows := func(m *machine, step guide.Step) {
		if out, ok := shown(m, step); !ok {
			t.Fatalf("$ %s\n%s\nbut the README shows\n%s", step.Line, out, step.Output)
		}
	}
	soonShows := func(m *machine, step guide.Step) {
		wait.Seeing(t, "the README shows\n$ "+step.Line+"\n"+step.Output, func() (string, bool) { return shown(m, step) })
	}
	const getPage = "busybox wget -qO- http://10.0.0.9/"
	config, _ := readmeFiles(t)
	c.a.asRoot(t, "echo my site >/var/www/html/index.html")
	c.edit(t, config)
	shows(c.a, try[0])
	soonShows(c.a, try[1])
	c.hub.awaits(t, getPage, "my site")

	c.a.run(t, "sudo sh -c 'cat >/usr/bin/nats; chmod +x /usr/bin/nats'", readFile(t, natscli.Path(t)))
	shows(c.a, look[0])
	soonShows(c.a, look[1])
	shows(c.a, try[2])
	soonShows(c.a, try[1])

	c.hub.asRoot(t, "ip link set to-a nomaster")
	c.a.signal(t, syscall.SIGKILL)
	c.hub.awaits(t, "timeout 1 "+getPage, "my site")
	soonShows(c.b, try[3])
}

// TestReadmeOnOwnNATS changes the README's file as the README says, for three stock servers.
func TestReadmeOnOwnNATS(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	p, all, _ := freshMachines(t, "docs/nats.md")
	server := readFile(t, rig.NATSServer(t))
	_, config := readmeFiles(t)
	a := all[0]
	a.run(t, "cat >cluster.yaml", config)
	a.run(t, "sudo regent init cluster.yaml >regent.conf")
	const settings = `jetstream {store_dir: /var/lib/nats}
cluster {name: own, port: 6222, routes: [nats://10.0.0.1:6222, nats://10.0.0.2:6222, nats://10.0.0.3:6222]}`
	for _, m := range all {
		m.run(t, "sudo sh -c 'cat >/usr/bin/nats-server; chmod +x /usr/bin/nats-server'", server)
		m.run(t, "sudo tee /etc/nats.conf", "server_name: "+m.name+"\n"+settings+"\n"+a.run(t, "cat regent.conf"))
		m.run(t, "sudo systemd-run --unit nats nats-server -c /etc/nats.conf")
	}
	a.asRoot(t, "echo my site >/var/www/html/index.html")
	p.run(t, a, `sudo regent init cluster.yaml
sudo regent invite | ssh b sudo regent join
sudo regent invite | ssh c sudo regent join
sudo regent start web`)
	all[1].awaits(t, "busybox wget -qO- http://10.0.0.9/", "my site")
	all[1].awaits(t, "cat /var/www/html/index.html", "my site")
}
