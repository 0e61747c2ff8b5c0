//go:build linux

package install

import (
	"fmt"
	"net"
	"net/http"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// The override file brings a migration, a profile, a variable from .env, and settings that work against regent's.
const withOverride = `cat >/srv/web/compose.override.yaml <<'END'
services:
  db: {init: false, deploy: {restart_policy: {condition: on-failure, max_attempts: 3}}, environment: {WORD: "$WORD", PRICE: "$$5"}, volumes: ["named:/named"]}
  front: {depends_on: {migrate: {condition: service_completed_successfully}}}
  migrate: {image: worker, cap_drop: [ALL], network_mode: none, command: [sh, -c, "echo migrated >&2; exit $CODE"]}
  seed: {image: worker, cap_drop: [ALL], network_mode: none, command: [sleep, "0"]}
  extra: {image: worker, cap_drop: [ALL], network_mode: none, command: [worker, extra], volumes: [/notes, /data], profiles: [more], tty: true}
  debug: {image: missing, profiles: [debug]}
volumes: {named: {}}
END
printf 'WORD=fine\nCODE=0\n' >/srv/web/.env
`

// TestComposeFromTakeoverToRelease follows one project, because each daemon is expensive. The dash in the app's name needs an escape in its slice.
func TestComposeFromTakeoverToRelease(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const (
		idle = "idle: {command: [sleep, infinity]}\n"
		app  = "my-web: {compose: /srv/web/compose.yaml, restart: {max: 99, backoff: 0s}, start_timeout: 5m, env: {COMPOSE_PROFILES: more}, ready: {http: 'http://127.0.0.1/'}"
		line = `data: [/srv/web/notes, "db:/data", "extra:/data", "extra:/notes", "front:/data", named]`
	)
	m := alone(t, idle)
	m.asRoot(t, withDocker(t, twoServices)+withOverride+"systemctl start regent; "+byHand+"--profile more up --detach; docker exec web-db-1 sh -c 'echo old >/data/x; echo old >/named/x; echo loose >/x'")
	t.Cleanup(func() {
		if events, _ := m.try("sudo regent events"); t.Failed() {
			t.Log(events)
		}
	})
	keepsData := func() {
		t.Helper()
		m.awaits(t, `sudo docker exec web-db-1 sh -c 'echo $(cat /data/x /named/x) $WORD $PRICE'`, "old old fine $5")
	}
	const theDB = "docker inspect web-db-1 --format '{{.State.Pid}}'"
	restartsAfter := func(script, event string) {
		t.Helper()
		before := m.asRoot(t, theDB)
		m.asRoot(t, script)
		m.awaits(t, "sudo regent events", event)
		m.awaits(t, "pid=$(sudo "+theDB+"); [ $pid != "+before+" ]; grep regent /proc/$pid/cgroup; sudo regent status --check", "all is well")
		m.asRoot(t, "regent reset my-web") // a second restart would fail the check for a minute
		keepsData()
	}

	t.Log("a project that would lose a service or its data is left alone")
	for env, want := range map[string]string{"A: b": "Set COMPOSE_PROFILES", "COMPOSE_FILE: compose.yaml": "COMPOSE_FILE"} {
		m.configure(t, idle+"my-web: {compose: /srv/web/compose.yaml, env: {"+env+"}}")
		m.awaits(t, "! sudo regent apply --dry-run", want)
		m.fails(t, "sudo regent apply --yes", want)
	}
	m.asRoot(t, "systemctl restart regent")
	m.awaits(t, "! sudo regent status --check", "may run without regent, and the container")
	keepsData()

	t.Log("takeover")
	m.configure(t, idle)
	m.asRoot(t, "systemctl restart regent")
	m.configure(t, idle+app+"}")
	m.awaits(t, "sudo regent apply --dry-run", "stop my-web.compose")
	m.run(t, "sudo regent apply --yes")
	equal(t, "the stops", m.run(t, "cat /srv/web/notes/stops"), "front TERM\ndb USR1")
	keepsData()
	m.says(t, "sudo docker run --rm --cap-drop ALL --network none $(sudo docker images -q 'regent-saved:web-db-*') cat /x", "loose")
	for _, line := range []string{"db | db has epoch 1 on regent@alone", "migrate | migrated", "extra | extra has"} {
		m.awaits(t, "sudo regent logs my-web", line)
	}
	m.says(t, `sudo docker exec web-db-1 sh -c 'cat $REGENT_NATS_CA; echo $REGENT_NATS_URL'`, "CERTIFICATE")
	equal(t, "the restart policy", m.asRoot(t, "docker inspect web-db-1 --format '{{.HostConfig.RestartPolicy.Name}}'"), "no")
	equal(t, "the starts", m.run(t, "cat /srv/web/notes/db"), "2")

	t.Log("a project that may move must say where its data lives")
	m.asRoot(t, "sed -i 's/my-web, nodes: .regent@alone/&, regent@other/' /etc/regent/cluster.yaml")
	m.awaits(t, "! sudo regent apply --yes", line)
	m.configure(t, idle+app+", data: nmaed}")
	m.awaits(t, "! sudo regent apply --yes", "no active service has that volume")
	m.configure(t, idle+app+", "+line+", disposable: cache}")
	m.says(t, "sudo regent apply --yes", "no volume or bind mount matches cache in disposable")
	m.awaits(t, "! sudo regent status --check", "matches cache in disposable")
	m.configure(t, idle+app+", "+line+"}")
	m.run(t, "sudo regent apply --yes")
	m.awaits(t, "sudo regent status --check", "all is well")
	m.run(t, "sudo docker exec web-db-1 cat /data/.regent-stamp-my-web /named/.regent-stamp-my-web /notes/.regent-stamp-my-web")

	t.Log("a volume without the data keeps the app down")
	const named = "/var/lib/docker/volumes/web_named/_data"
	m.asRoot(t, "regent stop my-web; mkdir kept; mv "+named+"/x "+named+"/.regent-stamp-my-web kept")
	m.awaits(t, "sudo regent why my-web; ! sudo regent start my-web --timeout 5s", "named is empty or missing")
	m.asRoot(t, "cp -a kept/. "+named)
	m.awaits(t, "sudo regent start my-web; sudo regent status --check", "all is well")

	t.Log("crashes")
	m.restartsAlone(t, "db", "front", "docker exec web-db-1 sh -c 'kill -USR2 1' || true")
	m.awaits(t, "sudo regent events", "the service db has ended with the exit code 7")
	m.restartsAlone(t, "extra", "db", byHand+"restart extra")
	restartsAfter("docker stop web-extra-1", "the service extra was stopped through Docker")
	restartsAfter(byHand+"up --detach || true", "")
	restartsAfter(daemonSettings(`, "live-restore": true`)+"systemctl restart docker", "")

	t.Log("with live-restore, the project survives a restart of Docker")
	before := m.asRoot(t, theDB)
	m.asRoot(t, "systemctl restart docker; docker exec web-db-1 sh -c 'echo later >/proc/1/fd/1'")
	m.awaits(t, "sudo regent logs my-web", "db | later")
	equal(t, "the process of db", m.asRoot(t, theDB), before)
	m.asRoot(t, "docker pause web-db-1")
	m.awaits(t, "! sudo regent status --check", "web-db-1 is paused")
	m.asRoot(t, "docker unpause web-db-1")

	t.Log("a container without an init dies with regent")
	m.asRoot(t, noRestart+killRegent)
	wait.For(t, "no container runs", func() bool { return !m.has("worker") })
	restartsAfter(restart, "")

	t.Log("compose up by hand while the app does not run here")
	m.asRoot(t, "regent stop my-web; "+byHand+"up --detach db")
	m.awaits(t, "sudo docker inspect web-db-1 --format '{{.HostConfig.CgroupParent}}'", "regent-my")
	m.refusesDockerStart(t)

	t.Log("a failed migration")
	m.asRoot(t, "sed -i s/CODE=0/CODE=3/ /srv/web/.env")
	m.fails(t, "sudo regent start my-web", "exit 3")
	m.asRoot(t, "regent stop my-web; sed -i s/CODE=3/CODE=0/ /srv/web/.env")

	t.Log("release")
	m.fails(t, "sudo regent release my-web.compose", "a running node has")
	m.configure(t, idle)
	m.run(t, "sudo regent apply --yes")
	m.awaits(t, "sudo regent status", "regent release my-web.compose")
	m.says(t, "sudo regent release my-web.compose", "docker compose up")
	equal(t, "files that are left", m.asRoot(t, "find /etc/systemd /run -name '*web.compose*' ! -name 'log-extra-fields:*'"), "") // those are systemd's
	m.asRoot(t, byHand+"up --detach")
	keepsData()
	equal(t, "the settings", m.asRoot(t, "docker inspect web-front-1 --format '{{.HostConfig.CgroupParent}}{{.HostConfig.RestartPolicy.Name}}'"), "always")
}

func TestComposeOnADiskAndRefusals(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, "web: {compose: /srv/disk/stack.yml, mount: {device: /dev/disk/by-id/one, path: /srv/disk}}")
	disk := m.attach(t, newImage(t, "mkfs.ext4"), "one")
	m.asRoot(t, withDocker(t, strings.Replace(twoServices, "stop_signal: SIGUSR1", "stop_signal: SIGWINCH, stop_grace_period: 1s", 1))+
		"mkdir /srv/disk; mount /dev/disk/by-id/one /srv/disk; cp /srv/web/compose.yaml /srv/disk/stack.yml; umount /srv/disk\n"+
		"sed -i 's/regent@alone/&, regent@other/; s/^{/{servers: [regent@alone], /' /etc/regent/cluster.yaml; systemctl start regent") // only an app that can move leaves data behind
	m.awaits(t, property("StatusText"), "runs no app")
	m.run(t, "sudo regent start web")
	m.awaits(t, "cat /srv/disk/notes/front", "1")
	m.awaits(t, "! sudo regent status --check", `data: ["db:/data", "front:/data"]`) // the notes are on the disk
	m.says(t, "sudo regent stop web", "stop_grace_period")
	if disk.mount("ext4") != 0 {
		t.Error("the disk is still mounted")
	}

	rootless, err := net.Listen("unix", "/proc/"+m.pid+"/root/run/rootless.sock")
	rig.Check(t, err)
	defer func() { _ = rootless.Close() }()
	go func() {
		_ = http.Serve(rootless, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprint(w, `{"SecurityOptions": ["name=rootless"]}`)
		}))
	}()

	t.Log("regent refuses a network that somebody else has made only if this version of compose does")
	m.run(t, "sudo tee /srv/web/compose.yaml", "{services: {db: {image: worker, command: [worker], networks: [own]}}, networks: {own: {}}}")
	m.configure(t, "web: {compose: /srv/web/compose.yaml}")
	if m.asRoot(t, "docker network create web_own >/dev/null; "+byHand+"create >/dev/null 2>&1 || echo refused; docker rm -f web-db-1 >/dev/null 2>&1 || true") != "" {
		m.awaits(t, "! sudo regent apply --dry-run", "docker network rm web_own")
	} else {
		m.awaits(t, "sudo regent apply --dry-run", "")
	}

	t.Log("other refusals")
	for _, c := range []struct{ service, env, script, want string }{
		{script: "rm /srv/web/compose.yaml", want: "Copy the project"},
		{service: "nonsense: 1", want: "compose refuses"},
		{service: "env_file: secrets.env", want: "needs /srv/web/secrets.env"},
		{service: "cgroup_parent: own.slice", want: "has cgroup_parent"},
		{service: "networks: [proxy]", script: "printf '\\nnetworks: {proxy: {external: true}}' >>/srv/web/compose.yaml", want: "docker network create proxy"},
		{service: "environment: {A: '${KEY:?}'}", want: "needs the variable KEY"},
		{service: "devices: [/dev/ttyUSB7]", want: "the device /dev/ttyUSB7"},
		{service: "container_name: taken", script: "docker create --name taken worker sh", want: "docker rename taken"},
		{service: "volumes: ['vol:/v']", script: "docker volume create web_vol; printf '\\nvolumes: {vol: {driver_opts: {type: none, o: bind, device: /srv}}}' >>/srv/web/compose.yaml",
			want: "the volume web_vol exists with another driver"},
		{service: "profiles: [x]", want: "no active service"},
		{env: "DOCKER_HOST: 'tcp://127.0.0.1:1'", want: "is remote"},
		{env: "DOCKER_HOST: 'unix:///run/rootless.sock'", want: "is rootless"},
		{script: byHand + "--project-name shop create", want: "started as the project shop"},
		{script: byHand + "create; sed -i s/one:/two:/ compose.yaml", service: "volumes: ['./one:/data']", want: "has data in /srv/web/one"},
		{script: "cd /srv/web; echo 'services: {db: {user: x}}' >prod.yaml; docker compose -f compose.yaml -f prod.yaml create", want: "settings from /srv/web/prod.yaml"},
		{script: "cp -r /srv/web /opt; cd /opt/web; docker compose create --force-recreate", want: "in /opt/web is also named web"},
		{script: "rm -r /usr/local/lib/docker", want: "compose plugin"},
		{script: "systemctl stop docker.socket docker", want: "daemon does not answer"},
		{script: daemonSettings(`, "exec-opts": ["native.cgroupdriver=cgroupfs"]`) + "systemctl start docker", want: "cgroup driver cgroupfs"},
	} {
		m.run(t, "sudo tee /srv/web/compose.yaml", "services: {db: {image: worker, command: [worker], "+c.service+"}}")
		m.asRoot(t, c.script)
		m.configure(t, "web: {compose: /srv/web/compose.yaml, env: {"+c.env+"}}")
		m.awaits(t, "! sudo regent apply --dry-run", c.want)
	}

	t.Log("a node that is not root")
	m.asRoot(t, "systemctl stop regent; install -m 644 /etc/regent/cluster.yaml own.yaml")
	m.run(t, "regent node --sname regent --config own.yaml >node.log 2>&1 &")
	m.awaits(t, "cat node.log", "Run the node as root")
}

// The services ignore their stop signal, so the test decides when each stop ends.
func TestComposeContainerThatStartsDuringATakeover(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, "web: {compose: /srv/web/compose.yaml, "+disposable+"}")
	project := strings.NewReplacer("restart: always", "stop_signal: SIGWINCH, stop_grace_period: 1h", ", stop_signal: SIGUSR1", "").Replace(twoServices)
	m.asRoot(t, withDocker(t, project)+byHand+"create; docker start web-db-1; systemctl start regent")
	m.awaits(t, "! sudo regent status --check", "started without regent")
	m.asRoot(t, "docker start web-front-1; docker kill web-db-1")
	m.awaits(t, "sudo docker events --since 1 --until 0s --filter event=kill", "web-front-1")
	m.fails(t, "sudo regent status --check", "started without regent")
	equal(t, "images that were saved too early", m.asRoot(t, "docker images -q regent-saved"), "")
	m.asRoot(t, "docker kill web-front-1")
	m.awaits(t, "sudo docker inspect web-front-1 --format '{{.HostConfig.CgroupParent}}'", "regent-web")
	m.awaits(t, "sudo regent why web", "stopped containers that ran without regent: web-db-1, web-front-1")

	t.Log("a container from a built or a saved image is no part of the project")
	m.asRoot(t, "docker run --name trial --cap-drop ALL --network none -l com.docker.compose.project=web -l com.docker.compose.service=db worker sleep 0") // as from an image that compose has built
	m.asRoot(t, "docker run --detach --name rescue --cap-drop ALL --network none $(docker images -q 'regent-saved:web-db-*') sleep 1000; regent start web")
	m.awaits(t, "cat /srv/web/notes/db", "2")
	m.says(t, "sudo docker exec rescue cat /index.html", "hello")
	m.awaits(t, "sudo regent status --check", "all is well")
}
