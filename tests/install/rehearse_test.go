//go:build linux

package install

import (
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

const (
	dropHTTP   = "nft 'add table inet shut; add chain inet shut input { type filter hook input priority filter; }; add rule inet shut input iifname != lo tcp dport 80 drop'"
	admitHTTP  = "nft delete table inet shut"
	checkSays  = "sudo regent status --check || true"
	rehearseB  = "sudo regent rehearse web --on regent@b --yes"
	nginxDrops = "/etc/systemd/system/nginx.service.d"
)

// answers waits until nginx on a serves a client at the floating address.
func (c *cluster) answers(t *testing.T) {
	t.Helper()
	c.runsOn(t, c.a)
	c.hub.awaits(t, `timeout 2 bash -c 'exec 3<>/dev/tcp/10.0.0.9/80; printf "GET / HTTP/1.0\r\n\r\n" >&3; cat <&3'`, "Server: nginx")
}

// knownAtRest checks that the status names a problem of b, that nothing stops the app for it, and that the status sees the repair.
func (c *cluster) knownAtRest(t *testing.T, app, breaks, repair, words string) {
	t.Helper()
	process := "sudo regent why " + app + " | sed -n 1p | grep -oE 'on regent@[a-z]+, epoch [0-9]+'"
	before := c.a.run(t, process)
	c.b.asRoot(t, breaks)
	c.a.fails(t, "sudo regent takeover "+app+" --to regent@b", words)
	c.a.awaits(t, checkSays, words)
	c.a.fails(t, "sudo regent rehearse "+app+" --on regent@b --yes", "skipped")
	c.a.awaits(t, "sudo regent why "+app+" --without regent@a", app+" would move to regent@c")
	equal(t, "the node and the epoch", c.a.run(t, process), before)
	c.b.asRoot(t, repair)
	c.a.awaits(t, checkSays, "all is well")
}

// foundByRehearsal checks that a rehearsal names a problem of b, and that the status remembers it until b passes.
func (c *cluster) foundByRehearsal(t *testing.T, breaks, repair, words string) {
	t.Helper()
	c.b.asRoot(t, breaks)
	c.a.fails(t, rehearseB, words)
	c.answers(t)
	c.c.awaits(t, checkSays, "regent@b has failed its rehearsal")
	c.b.asRoot(t, repair)
	contains(t, c.a.run(t, rehearseB), "passed", "another node has connected to 10.0.0.9:80")
	c.c.awaits(t, checkSays, "all is well")
}

// breakStandby breaks b in ordinary ways. CI runs one that the status names, and one that a rehearsal finds.
func (c *cluster) breakStandby(t *testing.T) {
	const site = "/etc/nginx/conf.d/broken.conf"
	const restoreNginx = "mv /usr/sbin/nginx.was /usr/sbin/nginx"
	dropIn := func(line string) string {
		return "printf '[Service]\\n" + line + "\\n' >" + nginxDrops + "/broken.conf; systemctl daemon-reload"
	}
	const noDropIn = "rm " + nginxDrops + "/broken.conf; systemctl daemon-reload"
	for _, f := range []fault{
		{"a typo", false, func(t *testing.T, c *cluster) {
			c.foundByRehearsal(t, "echo 'sever {}' >"+site, "rm "+site, `unknown directive "sever"`)
		}},
		{"a missing certificate", false, func(t *testing.T, c *cluster) {
			c.foundByRehearsal(t, "echo 'server { listen 443 ssl; ssl_certificate /etc/ssl/web.pem; ssl_certificate_key /etc/ssl/web.key; }' >"+site, "rm "+site, "/etc/ssl/web.pem")
		}},
		{"a port that is taken", false, func(t *testing.T, c *cluster) {
			c.foundByRehearsal(t, "systemd-run --unit=squatter -p Type=forking busybox httpd -p 80 -h /var/www/html", "systemctl stop squatter", "bind()")
		}},
		{"a port that is taken, without a rehearsal", false, func(t *testing.T, c *cluster) {
			c.b.asRoot(t, "systemd-run --unit=stray -p Type=forking busybox httpd -p 80 -h /var/www/html")
			c.c.awaits(t, checkSays, "regent@b: another program has the port 80/tcp")
			c.b.asRoot(t, "systemctl stop stray")
			c.c.awaits(t, checkSays, "all is well")
		}},
		{"another version", false, func(t *testing.T, c *cluster) {
			const differs = "the program on regent@b differs from that on regent@a"
			c.b.asRoot(t, "mv /usr/sbin/nginx /usr/sbin/nginx.was; cp /usr/sbin/nginx.was /usr/sbin/nginx; echo >>/usr/sbin/nginx")
			contains(t, c.a.run(t, rehearseB), "passed", differs)
			for _, command := range []string{"status", "why web", "doctor || true"} {
				c.c.awaits(t, "sudo regent "+command, differs)
			}
			c.b.asRoot(t, restoreNginx)
			c.c.awaits(t, "sudo regent why web | grep -c differs || true", "0")
		}},
		{"a unit without its program", true, func(t *testing.T, c *cluster) {
			c.knownAtRest(t, "web", "mv /usr/sbin/nginx /usr/sbin/nginx.was", restoreNginx, "nginx.service lacks its program")
		}},
		{"a unit without its user or secrets", false, func(t *testing.T, c *cluster) {
			c.knownAtRest(t, "web", dropIn("User=absent"), noDropIn, "lacks its user absent")
			c.knownAtRest(t, "web", dropIn("EnvironmentFile=/etc/web.env"), "touch /etc/web.env", "lacks its EnvironmentFile")
			c.knownAtRest(t, "web", "systemctl mask web.socket; "+dropIn(`[Unit]\nRequires=web.socket`), noDropIn, "needs web.socket, which is masked")
		}},
		{"a firewall", true, func(t *testing.T, c *cluster) {
			c.b.asRoot(t, dropHTTP)
			c.a.fails(t, rehearseB, "no other node can connect to 10.0.0.9:80")
			c.answers(t)
			c.c.awaits(t, checkSays, "regent@b has failed its rehearsal")
			c.b.asRoot(t, admitHTTP)
			c.a.despite(t, electing, "sudo regent reset web")
		}},
		{"a firewall on the owner", false, func(t *testing.T, c *cluster) {
			c.a.asRoot(t, dropHTTP)
			c.b.awaits(t, checkSays, "web: it runs on regent@a, but no other node can connect to 10.0.0.9:80")
			c.runsOn(t, c.a)
			c.b.asRoot(t, dropHTTP)
			c.b.run(t, "sudo regent reset web --forget-ports")
			c.b.awaits(t, checkSays, "all is well")
			contains(t, c.a.run(t, rehearseB), "passed", "10.0.0.9:80 was not tested")
			c.a.asRoot(t, admitHTTP)
			c.b.asRoot(t, admitHTTP)
		}},
		{"a masked unit", false, func(t *testing.T, c *cluster) {
			c.knownAtRest(t, "web", "systemctl mask nginx", "systemctl unmask nginx", "nginx.service is masked")
		}},
		{"a command without its user", false, func(t *testing.T, c *cluster) {
			for _, m := range c.all {
				m.asRoot(t, `useradd -r api; cp /etc/regent/cluster.yaml was.yaml
					echo '  api: {command: [sleep, infinity], user: api, nodes: all}' >>/etc/regent/cluster.yaml`)
			}
			c.a.run(t, "sudo regent apply --yes")
			c.knownAtRest(t, "api", "userdel api", "useradd -r api", "unknown user api")
			for _, m := range c.all {
				m.asRoot(t, "cat was.yaml >/etc/regent/cluster.yaml")
			}
			c.a.run(t, "sudo regent apply --yes")
		}},
	} {
		if !t.Run(f.name, func(t *testing.T) {
			if !f.main {
				rig.Slow(t)
			}
			f.do(t, c)
			c.answers(t)
			c.a.awaits(t, checkSays, "all is well")
		}) {
			t.FailNow()
		}
	}
}

// rehearses moves a shared disk while a client commits, and offers a standby a clone of that disk.
func (d *database) rehearses(t *testing.T) {
	rig.Slow(t)
	home, standby := d.owner, d.standbys[0]
	contains(t, home.run(t, "sudo regent rehearse db --yes"), "regent@"+standby.name+"  passed", "regent@"+d.standbys[1].name+"  passed")
	d.settle(t)
	equal(t, "the owner", d.owner.name, home.name)

	clone := newImage(t)
	home.asRoot(t, "sync -f "+dataPath)
	onHost(t, "cp", "/dev/"+d.loops[standby].name, clone)
	standby.attach(t, clone, "clone")
	standby.asRoot(t, "cd /dev/disk/by-id; mv shared right; mv clone shared")
	home.fails(t, "sudo regent rehearse db --yes --on regent@"+standby.name, "is an older copy of the disk")
	standby.asRoot(t, "cd /dev/disk/by-id; mv right shared; regent reset db")
	d.settle(t)
	equal(t, "the owner", d.owner.name, home.name)
}

func TestRehearsalOfAComposeProject(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const (
		containers = "sudo docker ps --quiet --filter name=web-"
		keys       = "{compose: /srv/web/compose.yaml, floating_ip: 10.0.0.9/24, health: {http: 'http://10.0.0.9/'}, " + disposable + "}"
	)
	c := newCluster(t, "worker", keys, withDocker(t, twoServices))
	forbidTwoHolders(t, c.hub)
	c.c.asRoot(t, `printf '#!/bin/sh\nexit 3\n' >image/bin/worker; tar -C image -c . | docker import - worker`)
	c.a.fails(t, "sudo regent rehearse web --yes | tee rows; ! grep failed rows", "regent@c  failed")
	contains(t, c.a.run(t, "cat rows"), "regent@b  passed", "another node has connected to 10.0.0.9:80")
	t.Log(c.a.run(t, "cat rows"))
	c.runsOn(t, c.a)
	c.serves(t)

	before := c.a.run(t, containers)
	c.b.asRoot(t, "docker tag worker kept; docker rmi worker")
	c.a.fails(t, rehearseB, "skipped")
	c.b.asRoot(t, "docker tag kept worker")
	equal(t, "the containers", c.a.run(t, containers), before)

	t.Log("the volumes have no place")
	for _, m := range c.all {
		m.asRoot(t, "sed -i 's/, disposable:.*/}/' /etc/regent/cluster.yaml")
	}
	c.a.fails(t, "sudo regent apply --yes", "db:/data")
	for _, m := range c.all { // a reload takes the file anyway
		m.asRoot(t, "systemctl reload regent")
	}
	c.a.awaits(t, checkSays, "db:/data")
	c.serves(t)
	before = c.a.run(t, containers)
	c.a.fails(t, rehearseB, "might start without its data")
	equal(t, "the containers", c.a.run(t, containers), before)
	contains(t, c.b.run(t, "sudo regent verify"), "no violation")
}
