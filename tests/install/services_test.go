//go:build linux

package install

import (
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
)

// bareMachines boots a, b and c, and a hub that connects them. It also returns an empty page for them.
func bareMachines(t *testing.T) (*cluster, *page) {
	c := &cluster{a: boot(t, "a"), b: boot(t, "b"), c: boot(t, "c"), hub: boot(t, "hub")}
	c.all = []*machine{c.a, c.b, c.c}
	connect(t, c.hub, c.all...)
	return c, &page{machines: map[string]*machine{"a": c.a, "b": c.b, "c": c.c}}
}

// installed makes the cluster of docs/install.md, with myapp in place of the page's service. It returns the machines and their configuration.
func installed(t *testing.T) (c *cluster, config string) {
	c, p := bareMachines(t)
	c.a.run(t, "sudo dpkg -i regent_*.deb")
	c.b.run(t, "sudo rpm -U regent_*.rpm")
	c.c.run(t, "sudo dpkg -i regent_*.deb")
	config = guide.Cluster(t)
	c.edit(t, config)
	p = p.from(t, "docs/install.md", "4. Start the first machine")
	p.follow(t, "4. Start the first machine")
	p.follow(t, "5. Invite the others")
	c.b.run(t, "sudo regent start myapp")
	return c, config
}

// edit changes the reader's copy of the file, which is on a.
func (c *cluster) edit(t *testing.T, config string) { c.a.run(t, "cat >cluster.yaml", config) }

// writeConfig replaces the files of the nodes.
func (c *cluster) writeConfig(t *testing.T, config string) {
	for _, m := range c.all {
		m.run(t, "sudo tee /etc/regent/cluster.yaml", config)
	}
}

// TestServicesGuide follows the first steps of docs/services.md in a running cluster, while nginx serves on all machines.
// nginx must keep its process until the last line, and run again when that line ends. Then the test takes the way back.
func TestServicesGuide(t *testing.T) {
	t.Parallel()
	c, config := installed(t)
	for _, m := range c.all {
		m.run(t, "sudo systemctl enable --now nginx")
	}
	const process, answers = "cat /run/nginx.pid", "bash -c ': </dev/tcp/10.0.0.9/80'"
	before := c.a.run(t, process)
	example := guide.Opening(read(t, "docs/services.md"))
	c.writeConfig(t, example.AddTo(config))
	c.b.run(t, "sudo sed -i s,0.9/,0.8/, /etc/regent/cluster.yaml")
	c.a.fails(t, "sudo regent apply --yes", "the files of regent@b differ")
	c.writeConfig(t, example.AddTo(config))
	c.a.fails(t, "sudo regent reload --all", "nginx.service runs there, and will stop")
	c.writeConfig(t, config)
	c.edit(t, example.AddTo(config))
	for _, step := range example.Steps {
		equal(t, "the process of nginx before "+step.Line, c.a.run(t, process), before)
		out, err := c.a.try(step.Line)
		if t.Logf("$ %s\n%s", step.Line, out); !step.Shows(rig.WithoutSlowNotices(out), err != nil) {
			t.Fatalf("error: %v; the page shows:\n%s", err, step.Output)
		}
	}
	if found := copies("nginx", c.all); len(found) != 1 || found[0] != c.a {
		t.Fatalf("nginx runs on %d machines, want only a", len(found))
	}
	c.hub.awaits(t, answers, "")
	c.a.awaits(t, "sudo regent status --check", "all is well")
	t.Run("the next steps", func(t *testing.T) {
		rig.Slow(t)
		c.addDataAndBackup(t, config)
	})

	c.edit(t, config)
	contains(t, c.a.run(t, "sudo regent apply cluster.yaml --yes"), "regent release nginx.service")
	c.a.awaits(t, "sudo regent status", "regent release nginx.service")
	for _, m := range c.all {
		m.run(t, recipe(t, "sudo regent release"))
	}
	c.a.run(t, "sudo systemctl enable --now nginx; sudo systemctl is-active nginx")
	c.a.awaits(t, "sudo regent status --check", "all is well")

	t.Log("systemd's reload asks nothing, so the status names the unit that it has stopped")
	c.writeConfig(t, example.AddTo(config))
	c.a.run(t, "sudo systemctl reload regent")
	c.a.awaits(t, "sudo regent status", "a reload has stopped nginx.service")
	c.a.run(t, "sudo regent apply --yes; sudo systemctl is-active nginx")
}

// addDataAndBackup goes on from nginx on a: it rehearses, keeps copies of a directory, adds the nightly backup, and restores it.
func (c *cluster) addDataAndBackup(t *testing.T, config string) {
	const apply = "sudo regent apply cluster.yaml --yes"
	t.Log(c.a.run(t, "sudo regent rehearse web --yes"))

	w := newSite(t, c.all...)
	c.a.asRoot(t, "echo hello >/srv/www/index.html")
	w.write(c.a, "first")
	config = guide.Example{Config: w.config}.AddTo(config)
	c.edit(t, config)
	t.Log(c.a.run(t, apply))
	w.isCopiedTo(c.b)
	c.awaitCalm(t)
	contains(t, c.a.run(t, "sudo regent rehearse web --yes"), "regent@b  passed", "regent@c  passed")

	recipe := readBackupRecipe(t)
	for _, m := range c.all {
		recipe.prepare(t, m)
		m.asRoot(t, recipe.init)
	}
	process := c.a.run(t, "cat /run/nginx.pid")
	c.edit(t, guide.Example{Config: "apps:\n" + recipe.job}.AddTo(config))
	t.Log(c.a.run(t, apply))
	contains(t, c.a.run(t, "sudo regent trigger backup --wait 2>&1"), "has succeeded on regent@a")
	t.Log(c.a.run(t, "sudo regent status"))
	equal(t, "the process of nginx", c.a.run(t, "cat /run/nginx.pid"), process)

	t.Log("the job follows a move")
	w.write(c.a, "before-the-move")
	c.b.asRoot(t, "regent takeover web --to regent@b")
	w.runsOn(c.b)
	c.awaitCalm(t)
	contains(t, c.a.run(t, "sudo regent trigger backup --wait 2>&1"), "has succeeded on regent@b")

	t.Log("a starts on its backup")
	c.a.asRoot(t, "regent takeover web --to regent@a")
	c.a.asRoot(t, recipe.wholeApp)
	w.rows = w.rows[:1]
	w.runsOn(c.a)
}
