//go:build linux

package install

import "testing"

// TestStateOfAUnitDoesNotStayBehindInSilence ends with the cure for a cache.
func TestStateOfAUnitDoesNotStayBehindInSilence(t *testing.T) {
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
	contains(t, c.b.run(t, "sudo regent drain regent@a --dry-run"), stays)
	contains(t, c.c.despite(t, electing, "sudo regent takeover web --to regent@b"), stays)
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

// TestComposeDataNamedAfterItsContainer imitates RabbitMQ, whose directory has the host name that Docker makes up.
func TestComposeDataNamedAfterItsContainer(t *testing.T) {
	t.Parallel()
	const (
		named   = "has the name of its host"
		project = `services:
  mq: {image: worker, init: true, cap_drop: [ALL], volumes: ["mq:/mq"], command: [sh, -c, 'busybox mkdir -p /mq/mnesia/rabbit@$$(busybox hostname)/msg_stores; exec httpd -f']}
volumes: {mq: {}}`
	)
	c := newCluster(t, "httpd", "{compose: /srv/web/compose.yaml, data: mq, copy_every: 5s}", withDocker(t, project))
	c.b.awaits(t, checkSays, named)
	c.b.fails(t, "sudo regent rehearse web --yes", named)
	contains(t, c.c.despite(t, electing, "sudo regent takeover web --to regent@b"), named)
}
