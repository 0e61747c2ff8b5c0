//go:build linux

package install

import "testing"

// TestAUnitStaysWithStateThatShowsLater ends with the cure for a cache.
func TestAUnitStaysWithStateThatShowsLater(t *testing.T) {
	t.Parallel()
	const stays = "its state in /var/lib/cache would stay behind"
	c := newCluster(t, "tail", "{unit: cache.service}", `cat >/etc/systemd/system/cache.service <<'END'
[Service]
DynamicUser=yes
StateDirectory=cache
ExecStart=/bin/sh -c 'echo 1 >/var/lib/cache/x; exec tail -f /dev/null'
END`)
	c.b.awaits(t, checkSays, stays)
	c.b.fails(t, "sudo regent rehearse web --yes", stays)
	c.b.fails(t, "sudo regent apply --yes", "data: [/var/lib/cache] and copy_every: 10s")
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

// TestComposeDataNamedAfterItsContainer imitates RabbitMQ, whose directory has the host name that Docker makes up.
func TestComposeDataNamedAfterItsContainer(t *testing.T) {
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
