//go:build linux

package install

import (
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// TestAUnitStaysWithStateThatShowsLater ends with the cure for a cache.
func TestAUnitStaysWithStateThatShowsLater(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const stays = "web can't be moved, and can fail over only if the machine is lost, because /var/lib/cache would stay behind"
	c := newCluster(t, "tail", "{unit: cache.service}", `cat >/etc/systemd/system/cache.service <<'END'
[Service]
DynamicUser=yes
StateDirectory=cache
ExecStart=/bin/sh -c 'echo 1 >/var/lib/cache/x; exec tail -f /dev/null'
END`)
	c.b.awaits(t, checkSays, stays)
	c.b.fails(t, "sudo regent rehearse web --yes", "/var/lib/cache would stay behind")
	c.b.awaits(t, "sudo regent apply --dry-run 2>&1 | tr -s ' \\n' ' '", "data: [/var/lib/cache] and copy_every: 10s")
	c.b.fails(t, "sudo regent drain regent@a --dry-run", "would stay on regent@a")
	c.c.awaits(t, "sudo regent takeover web --to regent@b 2>&1 || true", "without the state that regent@a has in /var/lib/cache")
	c.c.despite(t, electing, "sudo regent takeover web --to regent@b --lose-data")
	c.runsOn(t, c.b)

	const instance = "systemctl show cache --value -p InvocationID"
	before := c.b.asRoot(t, instance)
	for _, m := range c.all {
		m.asRoot(t, "sed -i 's|cache.service|&, disposable: /var/lib/cache|' /etc/regent/cluster.yaml")
	}
	c.b.despite(t, electing, "sudo regent apply --yes")
	c.b.awaits(t, checkSays, "all is well")
	equal(t, "the instance after the cure", c.b.asRoot(t, instance), before)
}

// TestStateIsFoundByLookingAtTheApp has a file that is open, one in the working directory, and one of the app's user.
func TestStateIsFoundByLookingAtTheApp(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "tail", "{command: [/usr/local/bin/shop], dir: /srv/shop, user: shop}", `
useradd -r shop
install -d -o shop /srv/shop /srv/shop/logs /var/cache/shop /var/spool/orders
install -d -m 777 /srv/db
cat >/usr/local/bin/shop <<'END'
#!/bin/sh
exec 3>>/srv/db/rows 4>>/var/cache/shop/pages 5>>logs/today
for fd in 3 4 5; do echo 1 >&$fd; done
echo 1 >>count; echo 1 >/var/spool/orders/1
exec tail -f /dev/null
END
chmod +x /usr/local/bin/shop`)
	const line = "data: [/srv/db, /srv/shop, /var/spool/orders]"
	c.b.awaits(t, checkSays, line)
	for _, m := range c.all {
		m.asRoot(t, "sed -i 's|user: shop|&, "+line+", copy_every: 10s|' /etc/regent/cluster.yaml")
	}
	c.b.despite(t, electing, "sudo regent apply --yes")
	c.b.awaits(t, checkSays, "all is well")
	c.c.despite(t, electing, "sudo regent takeover web --to regent@b")
	c.b.awaits(t, "sudo wc -l /srv/db/rows", "3 ")
}

// TestApplyAsksWhereTheDataIs follows regent's words for a service whose workers are www-data. A dump that appears later costs no failover.
func TestApplyAsksWhereTheDataIs(t *testing.T) {
	t.Parallel()
	c := newCluster(t, "tail", "{command: [tail, -f, /dev/null]}", `
install -d -o www-data /srv/sites/wiki/a/b/pages /home/www
cat >/etc/systemd/system/wiki.service <<'END'
[Service]
ExecStart=/bin/sh -c 'setpriv --reuid www-data sleep 1d; true'
END`)
	edit := func(script string) {
		for _, m := range c.all {
			m.asRoot(t, "sed -i '"+script+"' /etc/regent/cluster.yaml")
		}
	}
	edit(`$a\  wiki: {unit: wiki.service, nodes: all}`)
	c.b.fails(t, "sudo regent apply --yes", "wiki does not say where its data is")
	c.a.asRoot(t, "systemctl start wiki; echo 4711 | install -o www-data /dev/stdin /srv/sites/wiki/a/b/pages/start.html")
	c.b.awaits(t, "sudo regent apply --yes 2>&1 || true", "/srv/sites/wiki/a/b/pages (5 bytes: start.html)")
	edit(`s|wiki.service|&, data: /srv/sites/wiki/a/b/pages, copy_every: 5s|`)
	c.b.despite(t, electing, "sudo regent apply --yes")
	c.b.awaits(t, checkSays, "all is well")

	// The parent of a present directory.
	edit(`s|/srv/sites/wiki/a/b/pages|/srv/sites/wiki|`)
	c.b.despite(t, electing, "sudo regent apply --yes")
	c.b.awaits(t, "sudo ls -a /srv/sites/wiki", ".regent-stamp-wiki")
	c.b.awaits(t, checkSays, "all is well")

	c.a.asRoot(t, "echo dump | install -o www-data /dev/stdin /home/www/wiki.tar")
	c.b.fails(t, "sudo regent takeover wiki --to regent@b", "/home/www/wiki.tar")
	c.b.awaits(t, checkSays, "wiki can't be moved, and can fail over only if the machine is lost, because /home/www/wiki.tar would stay behind")
	c.a.signal(t, syscall.SIGKILL)
	c.b.awaits(t, "sudo regent events", "/home/www/wiki.tar has stayed behind on regent@a")
	equal(t, "the page on b", c.b.asRoot(t, "cat /srv/sites/wiki/a/b/pages/start.html"), "4711")
}

// TestComposeDataNamedAfterItsContainer imitates RabbitMQ, whose directory has the host name that Docker makes up.
func TestComposeDataNamedAfterItsContainer(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const (
		named   = "would not load on a host with another name"
		project = `services:
  mq: {image: worker, init: true, cap_drop: [ALL], volumes: ["mq:/mq"], command: [sh, -c, 'busybox mkdir -p /mq/mnesia/rabbit@$$(busybox hostname)/msg_stores; exec httpd -f']}
volumes: {mq: {}}`
	)
	c := newCluster(t, "httpd", "{compose: /srv/web/compose.yaml, data: mq, copy_every: 5s}", withDocker(t, project))
	c.b.awaits(t, checkSays, named)
	c.b.fails(t, "sudo regent rehearse web --yes", named)
	c.c.awaits(t, "sudo regent takeover web --to regent@b 2>&1 || true", "without the state that regent@a has")
}
