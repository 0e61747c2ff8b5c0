//go:build linux

package install

import (
	"regexp"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// advice waits until a script prints a text that matches the pattern, and returns the groups of the pattern.
func (m *machine) advice(t *testing.T, script, pattern string) (groups []string) {
	t.Helper()
	wait.Seeing(t, script+" prints "+pattern, func() (string, bool) {
		out, _ := m.try(script)
		groups = regexp.MustCompile("(?m)" + pattern).FindStringSubmatch(out)
		return out, groups != nil
	})
	return groups[1:]
}

// The app edge is stopped, as on a standby. The dry run makes the checks of a standby for web.
func TestComposeAdviceWorks(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const edge, dryRun = "edge: {compose: /srv/edge/compose.yaml}\n", "sudo regent apply --dry-run"
	m := alone(t, edge)
	m.asRoot(t, withDocker(t, common+`services: {shop: {<<: *c, networks: [front], ports: ["80:80"], command: [httpd, -f]}}
networks: {front: {external: true}}`)+"mkdir /srv/edge")
	m.run(t, "sudo tee /srv/edge/compose.yaml", common+`services: {proxy: {<<: *c, restart: always, networks: [front], command: [sleep, "9999"]}}
networks: {front: {name: front}}`)
	m.asRoot(t, "systemctl start regent")
	m.awaits(t, property("StatusText"), "runs no app")
	m.configure(t, edge+"web: {compose: /srv/web/compose.yaml}")
	makeNetwork := func() {
		t.Helper()
		said := m.advice(t, dryRun, `the external network front is missing, which the app edge makes.* run in (\S+): (docker compose create)`)
		m.asRoot(t, "cd "+said[0]+"; "+said[1])
		m.awaits(t, "sudo docker inspect edge-proxy-1 --format '{{.HostConfig.CgroupParent}}'", "regent-edge")
		m.awaits(t, dryRun, "")
	}

	t.Log("the network of another project is missing")
	makeNetwork()

	t.Log("a prune has removed it, and has left the containers")
	m.asRoot(t, "docker network prune --force")
	makeNetwork()

	t.Log("another program has a port")
	m.asRoot(t, "systemd-run --unit=other busybox httpd -f")
	said := m.advice(t, dryRun, `the port 80/tcp of the service shop is in use.* run: (ss .*:80)`)
	m.says(t, "sudo "+said[0], "busybox")
	m.asRoot(t, "systemctl stop other")
	m.awaits(t, dryRun, "")
	m.run(t, "sudo regent apply --yes; sudo regent start edge; sudo regent start web")
	m.awaits(t, allWell, "all is well")
}

// manyKeys has keys that could work against regent's settings, or against its way to call compose.
const manyKeys = common + `include: [parts/cache.yaml]
x-idle: &idle {<<: *c, init: true, command: [sleep, "9999"]}
services:
  shop:
    <<: *idle
    extends: {file: parts/base.yaml, service: base}
    restart: unless-stopped
    depends_on: {cache: {condition: service_started, restart: true}}
    links: ["cache:memory"]
    configs: [inline]
    secrets: [token]
    volumes: ["files:/files"]
    post_start: [{command: [sh, -c, "echo hook >/files/hook"]}]
  guest: {<<: *idle, network_mode: "service:shop", pid: "service:shop", volumes_from: [shop], logging: {driver: none}}
  locked: {<<: *idle, read_only: true, tmpfs: [/run], user: "1000", mem_limit: 64m, stdin_open: true, tty: true}
  none: {<<: *idle, scale: 0}
  seed: {<<: *c, volumes: ["files:/files"], command: [sh, -c, "[ -e /files/mended ]"]}
configs: {inline: {content: "costs $$5"}}
secrets: {token: {environment: TOKEN}}
volumes: {files: {labels: {version: "1"}}}`

func TestComposeRunsAProjectOrRefusesItBeforeItStops(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const idle = "idle: {command: [sleep, infinity]}\n"
	m := alone(t, idle)
	m.asRoot(t, withDocker(t, manyKeys)+`systemctl start regent; mkdir /srv/web/parts; cd /srv/web; echo TOKEN=secret >.env
		echo 'services: {cache: {image: worker, cap_drop: [ALL], init: true, command: [sleep, "9999"]}}' >parts/cache.yaml
		echo 'services: {base: {env_file: base.env}}' >parts/base.yaml; echo WORD=fine >parts/base.env
		docker compose up --detach; docker exec web-shop-1 sh -c 'echo old >/files/x; busybox rm /files/hook'; docker wait web-seed-1`)
	shop := m.asRoot(t, pidOf("shop"))

	t.Log("Docker goes on after a failed task, but the app would not")
	m.configure(t, idle+"web: {compose: /srv/web/compose.yaml, disposable: files}")
	said := m.advice(t, "sudo regent apply --yes", `the service seed has ended with the exit code 1.* run: (docker start \S+)`)
	equal(t, "the process of shop", m.asRoot(t, pidOf("shop")), shop)

	t.Log("compose offers to delete a volume whose labels have changed")
	m.asRoot(t, "docker exec web-shop-1 sh -c 'echo >/files/mended'; "+said[0]+`; sed -i 's/version: "1"/version: "2"/' /srv/web/compose.yaml`)
	m.awaits(t, "sudo regent apply --dry-run", "stop web.compose")
	m.run(t, "sudo regent apply --yes")
	m.awaits(t, allWell+"; sudo regent why web | grep '^  service' | xargs",
		"service cache: running service guest: running service locked: running service seed: finished service shop: running")
	m.says(t, `sudo docker exec web-shop-1 sh -c 'echo $WORD $(cat /inline; echo; cat /run/secrets/token; echo; cat /files/x /files/hook)'`, "fine costs $5 secret old hook")
}
