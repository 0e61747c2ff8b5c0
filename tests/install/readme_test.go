//go:build linux

package install

import (
	"regexp"
	"strings"
	"testing"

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

// TestReadmeHasTheFileOfTheFirstCluster lets TestFirstCluster speak for the README too. It needs no machine.
func TestReadmeHasTheFileOfTheFirstCluster(t *testing.T) {
	blocks := yamlBlock.FindAllStringSubmatch(read(t, "docs/install.md"), -1)
	grown := blocks[0][1] + blocks[len(blocks)-1][1]
	config, _ := readmeFiles(t)
	equal(t, "the README's file", config, regexp.MustCompile(` +#.*`).ReplaceAllString(grown, ""))
}

// TestReadmeExample applies the README's file, and types the lines for the nats CLI.
func TestReadmeExample(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, _ := installed(t)
	_, section, _ := strings.Cut(read(t, "README.md"), "\n## How can I use it?")
	steps := guide.Opening(section).Steps
	if len(steps) != 2 {
		t.Fatalf("the README has the commands %q, want two", steps)
	}
	config, _ := readmeFiles(t)
	c.edit(t, config)
	contains(t, c.a.run(t, "sudo regent apply cluster.yaml --yes"), "web runs on regent@a")
	c.a.run(t, "sudo sh -c 'cat >/usr/bin/nats; chmod +x /usr/bin/nats'", readFile(t, natscli.Path(t)))
	for _, step := range steps {
		c.a.typesLine(t, step)
	}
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
