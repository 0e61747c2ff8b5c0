//go:build linux

package install

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

const (
	common  = "x-common: &c {image: worker, cap_drop: [ALL], stop_grace_period: 1s}\n"
	allWell = "sudo regent status --check"
)

// project replaces the files of the stopped app web. Its services can see the files in /srv/web/notes.
func (m *machine) project(t *testing.T, keys, text string) {
	t.Helper()
	m.asRoot(t, "regent stop web; rm -f /srv/web/notes/*")
	m.run(t, "sudo tee /srv/web/compose.yaml", strings.Replace(common, "}", ", volumes: [./notes:/notes]}", 1)+text)
	m.configure(t, "web: {compose: /srv/web/compose.yaml, on_crash_loop: stop, disposable: /srv/web/notes"+keys+"}")
	m.run(t, "sudo regent reload; sudo regent reset web")
}

func (m *machine) startsWithoutWaiting(t *testing.T) {
	t.Helper()
	m.asRoot(t, "regent start web --timeout 3s || true")
}

func TestComposeServicesFailAndRecover(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, "web: {compose: /srv/web/compose.yaml, on_crash_loop: stop}")
	m.asRoot(t, withDocker(t, "services: {db: {image: worker, command: [worker]}}"))
	m.startApps(t)

	t.Log("a service waits for its database by restarting, while compose waits for that service")
	m.project(t, "", `services:
  once: {<<: *c, command: [sh, -c, "echo ran >>/notes/once"]}
  db: {<<: *c, restart: always, depends_on: {once: {condition: service_completed_successfully}, extra: {condition: service_started, required: false}},
    command: [sh, -c, "until [ -e /notes/go ]; do sleep 0.1; done; exec httpd -f -h /notes"]}
  shop: {<<: *c, restart: always, depends_on: [db], command: [sh, -c, "busybox wget -qO- db/go || exit 1; exec httpd -f"],
    healthcheck: {test: "busybox pidof httpd && ! [ -e /notes/ill ]", interval: 1s, retries: 2, start_period: 1h}}
  proxy: {<<: *c, depends_on: {shop: {condition: service_healthy}}, command: [sleep, "9999"]}
  extra: {<<: *c, profiles: [more], build: {context: ., ssh: ["key=./notes"]}}`)
	m.startsWithoutWaiting(t)
	m.awaits(t, "sudo regent why web", "service shop: restarting, restarts: 5")
	m.fails(t, allWell, "web should run")
	db := m.asRoot(t, pidOf("db")+"; touch /srv/web/notes/go")
	m.awaits(t, allWell, "all is well")
	m.awaits(t, "sudo regent why web | grep '^  service' | xargs", "service db: running service once: finished service proxy: running service shop: running, healthy")
	equal(t, "the process of db, and the runs of the task", m.asRoot(t, pidOf("db")+"; cat /srv/web/notes/once"), db+"\nran")
	m.restartsAlone(t, "proxy", "db", byHand+"restart proxy")
	m.restartsAlone(t, "shop", "db", "docker stop web-shop-1")

	t.Log("a one-off command runs in the slice, also for an inactive service")
	const oneOff = "sudo sh /run/regent-units/web.compose.d/run "
	m.says(t, oneOff+`shop sh -c 'echo "on $REGENT_NODE"; busybox wget -qO- db/once'`, "on regent@alone\nran")
	m.run(t, oneOff+"extra sleep 9999 >/dev/null 2>&1 &")
	m.awaits(t, "sudo docker inspect $(sudo docker ps -qf name=extra) --format '{{.HostConfig.CgroupParent}}'", "regent-web")
	equal(t, "the process of db", m.asRoot(t, pidOf("db")), db)

	t.Log("a healthcheck counts as health, and as ready")
	m.asRoot(t, "touch /srv/web/notes/ill")
	m.awaits(t, "sudo regent events", "the service shop fails its healthcheck")
	m.awaits(t, "sudo regent why web", "service shop: starting")
	m.fails(t, allWell, "web should run")
	m.asRoot(t, "rm /srv/web/notes/ill")
	m.awaits(t, allWell, "all is well")
	m.asRoot(t, "regent stop web")
	m.fails(t, oneOff+"shop sleep 0", "cgroup")

	t.Log("the app's own check replaces the healthchecks, and docker-proxy does not pass it")
	m.project(t, ", health: {tcp: '127.0.0.1:80', interval: 1s}", `services:
  shop: {<<: *c, ports: ["80:80"], command: [sh, -c, "httpd; sleep 9999"], healthcheck: {test: "false", interval: 1h}}`)
	m.run(t, "sudo regent start web")
	m.awaits(t, "sudo docker exec web-shop-1 busybox killall httpd || true; sudo regent events", "only docker-proxy answers on port 80")

	t.Log("a server that nothing declares has crashed when it exits with 0")
	m.project(t, "", `services:
  db: {<<: *c, command: [sh, -c, "trap 'exit 0' USR2; httpd; sleep 5; echo >/notes/seen; sleep 9999 & wait"]}
  shop: {<<: *c, depends_on: [db], command: [sleep, "9999"]}`)
	m.run(t, "sudo regent start web")
	m.awaits(t, "ls /srv/web/notes", "seen")
	m.asRoot(t, crash("db"))
	m.awaits(t, "sudo regent events", "the service db has ended with the exit code 0")

	t.Log("so has one in the machine's network")
	m.project(t, "", `services:
  dns: {<<: *c, network_mode: host, command: [sh, -c, "trap 'exit 0' USR2; httpd -p 8080; sleep 5; echo >/notes/seen; sleep 9999 & wait"]}
  shop: {<<: *c, command: [sleep, "9999"]}`)
	m.run(t, "sudo regent start web")
	m.awaits(t, "ls /srv/web/notes", "seen")
	m.asRoot(t, crash("dns"))
	m.awaits(t, "sudo regent events", "the service dns has ended with the exit code 0")

	t.Log("the restarts of a service count against the app's limit")
	m.project(t, ", restart: {max: 2, within: 1h}", `services:
  shop: {<<: *c, restart: always, command: [sh, -c, "echo >>/notes/starts; sleep 1; exit 3"]}`)
	m.startsWithoutWaiting(t)
	m.awaits(t, "sudo regent why web", "the service shop has used up the app's restarts")
	m.awaits(t, "sudo regent why web", "no node starts it again")
	equal(t, "the starts", m.run(t, "wc -l </srv/web/notes/starts"), "3")

	t.Log("a hook that would run outside the slice")
	m.run(t, "sudo tee /srv/web/compose.yaml", "services: {db: {image: worker, pre_start: [{command: [sh]}]}}")
	m.configure(t, "web: {compose: /srv/web/compose.yaml}")
	m.awaits(t, "sudo regent apply --dry-run 2>&1 | grep -oE 'has pre_start|compose refuses'", "s") // compose 2 does not know the key
}

// The image has a VOLUME with a slash at its end, and the build has dropped the image of the running containers.
const builtProject = `services:
  db: {<<: *c, image: built, init: true, volumes: [/anonymous/, "named:/named"], command: [sleep, "9999"]}
  pool: {<<: *c, init: true, scale: 2, volumes: [/anonymous], command: [sleep, "9999"]}
  shop: {<<: *c, init: true, depends_on: [db, pool], command: [sleep, "9999"]}
volumes: {named: {}, seeded: {}}`

func TestComposeLosesNoVolume(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const (
		idle  = "idle: {command: [sleep, infinity]}\n"
		app   = `web: {compose: /srv/web/compose.yaml, restart: {max: 99}, mount: {device: /dev/disk/by-id/one, path: /srv/disk}, data: ["db:/anonymous"], disposable: ["db:/image", "pool:/anonymous"`
		build = `mkdir -p image/seeded; echo seed >image/seeded/x; date +%N >image/version; tar -C image -c . | docker import -c 'VOLUME /image/' - built; `
	)
	m := alone(t, idle)
	disk := m.attach(t, newImage(t, "mkfs.ext4"), "one")
	m.asRoot(t, withDocker(t, common+builtProject)+build+"systemctl start regent; ("+byHand+`up --detach)
		docker exec web-db-1 sh -c 'for dir in anonymous image named; do echo $dir >/$dir/x; done; echo loose >/x'
		for n in 1 2; do docker exec web-pool-$n sh -c "echo $n >/anonymous/x"; done; `+build)
	keepsData := func() {
		t.Helper()
		m.awaits(t, allWell+`; sudo docker inspect web-db-1 | grep -q regent-web.compose.slice
			echo $(sudo docker exec web-db-1 cat /anonymous/x /image/x /named/x; for n in 1 2; do sudo docker exec web-pool-$n cat /anonymous/x; done)`, "anonymous image named 1 2")
	}

	t.Log("a takeover after a build")
	m.configure(t, idle+app+", named]}")
	m.awaits(t, "sudo regent apply --dry-run", "stop web.compose")
	m.run(t, "sudo regent apply --yes")
	keepsData()
	m.says(t, "sudo docker run --rm --cap-drop ALL --network none $(sudo docker images -q 'regent-saved:web-db-*') cat /x", "loose")

	t.Log("compose run, and a prune")
	m.asRoot(t, byHand+"run --rm -T shop sleep 0 || true")
	keepsData()
	m.asRoot(t, "regent stop web; docker container prune --force; regent start web")
	keepsData()

	t.Log("volume_dir refuses to hide data, and its advice works")
	m.configure(t, idle+app+"], volume_dir: /srv/disk/volumes}")
	out, _ := m.try("sudo regent apply --yes")
	_, advice, _ := strings.Cut(out, "volume_dir would hide the data in the local volume web_named. Stop the project, mount the disk, and run: ")
	if advice, _, _ = strings.Cut(advice, ". Then"); advice == "" {
		t.Fatalf("no advice in: %s", out)
	}
	m.says(t, "sudo docker exec web-db-1 cat /named/x", "named")
	m.asRoot(t, "regent stop web; mount /dev/disk/by-id/one /srv/disk; "+advice+`; umount /srv/disk
		sed -i 's|"named:/named"|&, "seeded:/seeded"|' /srv/web/compose.yaml; regent reload; regent start web`)
	keepsData()
	m.asRoot(t, "regent restart web; docker exec web-db-1 sh -c 'echo new >/named/y'")
	keepsData()
	equal(t, "the files on the disk", m.asRoot(t, "cd /srv/disk/volumes; cat named/x named/y seeded/x"), "named\nnew\nseed")
	if m.asRoot(t, "regent stop web"); disk.mount("ext4") != 0 {
		t.Error("the disk is still mounted")
	}

	t.Log("without the key, the app does not start on an empty volume")
	m.configure(t, idle+app+", named, seeded]}")
	m.awaits(t, "! sudo regent apply --dry-run", "the volume web_named exists with another driver")
}

func TestComposeProjectOfTheLastReleaseKeepsItsVolumes(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := alone(t, "web: {compose: /srv/web/compose.yaml}")
	old, err := os.ReadFile(rig.Release(t, rig.Releases[3].Commit)) // the first with the key compose
	rig.Check(t, err)
	m.run(t, "sudo mv /usr/bin/regent new; sudo install /dev/stdin /usr/bin/regent", string(old))
	m.asRoot(t, withDocker(t, twoServices)+withOverride)
	m.startApps(t, "web")
	m.awaits(t, "sudo docker exec web-db-1 sh -c 'echo old >/data/x; echo old >/named/x'; cat /srv/web/notes/db", "1")

	t.Log("the new node notes the volumes before it starts the app, as a standby does")
	m.asRoot(t, "regent stop web; mv new /usr/bin/regent; systemctl restart regent")
	m.awaits(t, "sudo cat /var/lib/regent-units/web.compose.volumes", "/data")
	m.asRoot(t, "docker rm web-front-1")
	m.despite(t, electing, "sudo regent start web")
	m.awaits(t, "echo $(sudo docker exec web-db-1 cat /data/x /named/x; cat /srv/web/notes/db /srv/web/notes/front)", "old old 2 2")
}
