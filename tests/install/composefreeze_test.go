//go:build linux

package install

import (
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

// frozenProjectFaults need a project like twoServices.
var frozenProjectFaults = []fault{
	{"pause of the network", true, survivesPause("systemctl daemon-reload; ! timeout 5 docker exec web-db-1 sh -c :")},
	{"the owner loses only the other nodes", false, losesOnlyTheOthers(portRefuses)},
	{"frozen: exec", false, writesNothing("docker exec web-db-1 sh -c 'echo >/notes/stops'")},
	{"frozen: unpause", false, writesNothing(whileNodeHangs("docker pause web-db-1; docker unpause web-db-1; docker kill -s CONT web-db-1"))},
	{"frozen: stop", false, writesNothing("docker stop -t 1 web-db-1")},
	{"frozen: restart", false, writesNothing(whileNodeHangs("docker restart -t 1 web-db-1"))},
	{"frozen: thaw of the scopes", false, writesNothing(whileNodeHangs("systemctl freeze 'docker-*.scope'; systemctl thaw 'docker-*.scope'"))},
	{"frozen: restart of Docker", false, writesNothing("systemctl restart docker")},
	{"frozen: kill all of regent", false, writesNothing(killRegent)},
}

// writesNothing is like staysStill. A signal waits for each worker, so that would write a note if it ran for a moment.
func writesNothing(script string) func(*testing.T, *cluster) {
	return cutOffWhile(func(t *testing.T, c *cluster) {
		notes := c.a.asRoot(t, "rm -f /srv/web/notes/*; kill $(busybox pidof worker); ("+script+") >/dev/null 2>&1 || true; sleep 1; ls /srv/web/notes")
		if notes != "" {
			promise.Broken(t, "the frozen copy has written: %s", notes)
		}
	})
}

// TestFrozenProject has a healthcheck that fails several times while the project is frozen.
func TestFrozenProject(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	project := strings.Replace(twoServices, "restart: always", "healthcheck: {test: [CMD, sleep, '0'], interval: 1s, retries: 2}", 1)
	c := newCluster(t, "worker", "{compose: /srv/web/compose.yaml, floating_ip: 10.0.0.9/24, "+disposable+"}", withDocker(t, project))
	before := c.a.asRoot(t, pidOf("db"))
	survivesPause("until docker ps | grep -q unhealthy; do sleep 0.5; done; sleep 3")(t, c)
	c.serves(t)
	c.b.awaits(t, "sudo regent why web", "service db: running, healthy")
	c.b.awaits(t, "sudo regent status --check", "all is well")
	equal(t, "the process of db", c.a.asRoot(t, pidOf("db")), before)
	c.suffer(t, frozenProjectFaults)
}
