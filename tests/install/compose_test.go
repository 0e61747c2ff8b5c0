//go:build linux

package install

import (
	"cmp"
	"flag"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/kit/wait"
)

var containerdStore = flag.Bool("containerd", false, "give Docker the containerd image store; needs a -root with a newer docker.io")

// daemonSettings returns a script that writes Docker's settings. The storage can't be an overlay, because the machine's files are one.
func daemonSettings(more string) string {
	storage := `"storage-driver": "vfs"`
	if *containerdStore {
		storage = `"storage-driver": "native", "features": {"containerd-snapshotter": true}`
	}
	return "echo '{" + storage + more + "}' >/etc/docker/daemon.json\n"
}

// worker is the program of the services. It notes its starts and its stop signal in /srv/web/notes/NAME, and counts
// its starts in a volume. Its stop takes a moment, which a kill would cut short.
const worker = `#!/bin/sh
for signal in TERM USR1; do trap "sleep 0.3; echo $1 $signal >>/notes/stops; exit 0" $signal; done
trap 'exit 7' USR2
echo >>/data/starts; wc -l </data/starts >/notes/$1
echo "$1 has epoch $REGENT_EPOCH on $REGENT_NODE"
echo hello >/index.html; httpd -f &
wait`

const twoServices = `x-common: &common {image: worker, restart: always, cap_drop: [ALL], volumes: [./notes:/notes, /data]}
services:
  db: {<<: *common, command: [worker, db], stop_signal: SIGUSR1}
  front: {<<: *common, command: [worker, front], depends_on: [db], ports: ["80:80", "5000:5000/udp"]}`

const disposable = `disposable: [/srv/web/notes, "db:/data", "front:/data"]`

// withDocker returns a script that gives a machine a daemon of its own, an image, and a project in /srv/web.
// The daemon may change only the settings of the machine's own network.
func withDocker(t *testing.T, project string) string {
	program := cmp.Or(os.Getenv("COMPOSE"), "/opt/compose/bin/docker-compose")
	onHost, install := filepath.Join(*root, program), "ln -s "+program
	if source, _ := filepath.Abs("../.."); strings.HasPrefix(program, source+"/") {
		onHost, install = program, "cp /src"+strings.TrimPrefix(program, source) // a reboot unmounts /src
	}
	for _, file := range []string{onHost, filepath.Join(*root, "usr/sbin/dockerd")} {
		if _, err := os.Stat(file); err != nil && *enabled {
			t.Fatalf("%v. Install docker.io, and set COMPOSE to the path of compose 2", err)
		}
	}
	return `rm -rf /usr/local/bin/docker* /usr/local/lib*/docker /root/.docker /etc/docker /var/lib/docker /var/lib/containerd
mkdir -p /usr/local/lib/docker/cli-plugins /etc/docker /srv/web/notes image/bin /etc/systemd/system/docker.service.d
` + install + ` /usr/local/lib/docker/cli-plugins/docker-compose
` + daemonSettings("") + `cat >/etc/systemd/system/docker.service.d/test.conf <<'END'
[Unit]
Wants=dbus.service
After=dbus.service
StartLimitIntervalSec=0
[Service]
ExecStartPre=/bin/sh -ec 'mount --bind /proc/sys/net /proc/sys/net; mount -o remount,bind,rw /proc/sys/net'
END
systemctl enable --now docker
cp /bin/busybox image/bin; for name in sh httpd sleep wc cat; do ln -s busybox image/bin/$name; done
for lib in $(ldd /bin/busybox | grep -o '/[^ ]*'); do install -D $lib image$lib; done
install /dev/stdin image/bin/worker <<'END'
` + worker + `
END
tar -C image -c . | docker import - worker
cat >/srv/web/compose.yaml <<'END'
` + project + `
END
`
}

const (
	dockerd    = "$(cat /run/docker.pid)"
	containerd = "$(busybox pidof containerd)"
	killRegent = "echo 1 >/sys/fs/cgroup/system.slice/regent.service/cgroup.kill"
	byHand     = "cd /srv/web; docker compose "
)

// crash returns a script that lets a service exit with 7.
func crash(service string) string { return "kill -USR2 $(" + pidOf(service) + ")" }

func pidOf(service string) string {
	return "docker inspect web-" + service + "-1 --format '{{.State.Pid}}'"
}

// restartsAlone runs a script that must give one service a new process, while another keeps its own.
func (m *machine) restartsAlone(t *testing.T, service, other, script string) {
	t.Helper()
	before, others := m.asRoot(t, pidOf(service)), m.asRoot(t, pidOf(other))
	m.asRoot(t, script)
	m.awaits(t, "pid=$(sudo "+pidOf(service)+"); [ $pid != "+before+" ]; grep regent /proc/$pid/cgroup; sudo regent status --check", "all is well")
	equal(t, "the process of "+other, m.asRoot(t, pidOf(other)), others)
}

// refusesDockerStart also shows that the machine's Docker is at work again.
func (m *machine) refusesDockerStart(t *testing.T) {
	t.Helper()
	m.awaits(t, "echo running: $(sudo docker ps -q).", "running: .")
	m.awaits(t, "! sudo docker start web-db-1", "cgroup")
}

func (c *cluster) serves(t *testing.T) {
	t.Helper()
	c.hub.awaits(t, "timeout 1 busybox wget -qO- http://10.0.0.9/", "hello")
}

// stuckStart begins a start that stays in the frozen containerd of a, and lets it go on after the failover.
func stuckStart(fail, repair func(*testing.T, *cluster)) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		if *containerdStore {
			t.Skip("SKIPPED: with this store, the start stops before it makes the interface for which the test waits")
		}
		c.a.asRoot(t, `docker create --name late --restart always --cap-drop ALL --cgroup-parent regent-web.compose.slice -v /data -v /notes worker worker late
			kill -STOP `+containerd+`; (docker start late || true) >late.log 2>&1 &`)
		c.a.awaits(t, "ip -o link show master docker0", "veth") // only this container is on the default bridge
		fail(t, c)
		c.runsOn(t, c.b, c.c)
		c.a.asRoot(t, "kill -CONT "+containerd)
		c.a.awaits(t, "cat late.log", "cgroup")
		c.a.asRoot(t, "docker rm late")
		repair(t, c)
	}
}

func cutA(t *testing.T, c *cluster)  { c.hub.asRoot(t, "ip link set to-a nomaster") }
func healA(t *testing.T, c *cluster) { c.hub.asRoot(t, "ip link set to-a master br0") }

// stopsInOrder returns a fault in which a must stop its services as the file says.
func stopsInOrder(do func(*testing.T, *cluster)) func(*testing.T, *cluster) {
	return func(t *testing.T, c *cluster) {
		c.serves(t)
		c.a.asRoot(t, "rm -f /srv/web/notes/stops")
		do(t, c)
		equal(t, "the stops", c.a.run(t, "head -n 2 /srv/web/notes/stops"), "front TERM\ndb USR1")
	}
}

var composeFaults = []fault{
	{"cut with a frozen daemon, and thaw", true, func(t *testing.T, c *cluster) {
		c.a.asRoot(t, "kill -STOP "+dockerd+" "+containerd)
		cutA(t, c)
		c.runsOn(t, c.b, c.c)
		c.serves(t)
		c.a.asRoot(t, "kill -CONT "+dockerd+" "+containerd)
		healA(t, c)
		c.a.refusesDockerStart(t)
	}},
	{"a service restarts alone", true, func(t *testing.T, c *cluster) {
		c.a.restartsAlone(t, "front", "db", crash("front"))
		c.b.awaits(t, "sudo regent why web", "service front: running, restarts: 1")
		c.serves(t)
	}},
	{"a restart that is stuck in Docker, and a cut", false, func(t *testing.T, c *cluster) {
		// The scope of a container can't get its process while systemd hangs.
		c.a.asRoot(t, "docker kill web-front-1")
		c.a.signal(t, syscall.SIGSTOP)
		defer c.a.signal(t, syscall.SIGCONT)
		c.b.awaits(t, "sudo regent logs web", "front restarts alone, because it was stopped")
		cutA(t, c)
		c.runsOn(t, c.b, c.c)
		c.a.signal(t, syscall.SIGCONT)
		c.a.refusesDockerStart(t)
		healA(t, c)
	}},
	{"docker start on a standby", false, func(t *testing.T, c *cluster) {
		c.b.refusesDockerStart(t)
		c.c.refusesDockerStart(t) // it has only had containers from before regent
	}},
	{"stuck start and cut", false, stuckStart(cutA, healA)},
	{"stuck start and kill of all of regent", false, stuckStart(
		func(t *testing.T, c *cluster) { c.a.asRoot(t, noRestart+killRegent) }, func(t *testing.T, c *cluster) { c.a.asRoot(t, restart) })},
	{"kill all of regent, and SIGSTOP systemd", false, withoutSystemd(killRegent)},
	{"kill all of regent, and freeze the sentry", false, moves("echo 1 | tee /sys/fs/cgroup/regent.slice/*/*sentry.service/cgroup.freeze; "+killRegent, "")},
	{"SIGSTOP node and systemd", false, withoutSystemd("kill -STOP $node")},
	{"power loss", false, func(t *testing.T, c *cluster) {
		c.a.asRoot(t, "docker update --restart=always web-db-1 web-front-1; systemctl disable regent")
		c.a.reboot(t, func() { c.a.signal(t, syscall.SIGKILL) }, func() { c.runsOn(t, c.b, c.c) })
		c.a.refusesDockerStart(t)
		c.a.asRoot(t, "systemctl enable --now regent")
	}},
	{"reboot", false, stopsInOrder(func(t *testing.T, c *cluster) {
		c.a.reboot(t, func() { _, _ = c.a.try("sudo systemctl reboot") }, func() { c.runsOn(t, c.b, c.c) })
	})},
	{"drain with a frozen daemon", false, stopsInOrder(func(t *testing.T, c *cluster) {
		c.a.asRoot(t, "kill -STOP "+dockerd+"; regent drain regent@a; kill -CONT "+dockerd+"; regent undrain regent@a")
	})},
	{"a standby lacks the image", false, func(t *testing.T, c *cluster) {
		c.c.asRoot(t, "docker tag worker kept; docker rmi worker")
		c.b.awaits(t, "sudo regent status", "the image worker")
		c.c.asRoot(t, "docker tag kept worker")
	}},
	{"a standby lacks a variable and a free port, and has another image", false, func(t *testing.T, c *cluster) {
		c.a.asRoot(t, "echo KEY=secret >/srv/web/.env")
		c.b.awaits(t, "! sudo regent status --check", "regent@c lacks the variable KEY of .env")
		c.b.awaits(t, "sudo regent why web", "the image worker on regent@c differs") // each machine has made its own
		c.a.asRoot(t, "rm /srv/web/.env")
		c.c.asRoot(t, "systemd-run --unit=other busybox httpd -f")
		c.b.awaits(t, "! sudo regent status --check", "the port 80/tcp of the service front is in use")
		c.c.asRoot(t, "systemctl stop other")
	}},
	{"a UDP client during a move", false, func(t *testing.T, c *cluster) {
		c.hub.asRoot(t, "systemd-run --unit=udp bash -c 'exec >/dev/udp/10.0.0.9/5000; while sleep 0.1; do echo; done'")
		c.b.despite(t, "not ready to take over|failed there", "sudo regent takeover web --to regent@b")
		// The kernel has the rule of Docker, and shows a packet to it only if that packet begins a flow.
		c.b.awaits(t, "sudo iptables -t nat -vnL DOCKER | awk '/dpt:5000/ && $1 > 0'", "DNAT")
		c.hub.asRoot(t, "systemctl stop udp")
		c.b.run(t, "sudo regent takeover web --to regent@a")
	}},
}

// TestCompose runs the example of docs/compose.md without its copies. The app has no NATS login, whose missing files would also make "docker start" fail.
func TestCompose(t *testing.T) {
	t.Parallel()
	web := webOf(guide.Opening(read(t, "docs/compose.md")).Config, "data", "copy_every")
	c := newCluster(t, "worker", web+"    nats: false\n    "+disposable, withDocker(t, twoServices)+"[ $(hostname) != c ] || ("+byHand+"create)")
	c.serves(t)
	c.suffer(t, composeFaults)
	contains(t, c.b.run(t, "sudo regent verify"), "no violation")
	if events := c.b.run(t, "sudo regent events"); strings.Contains(events, "to execute the command") {
		t.Errorf("the node is blamed for the time that compose takes:\n%s", events)
	}
	c.b.run(t, "sudo regent stop web")
	wait.For(t, "no container runs", func() bool { return len(copies("worker", c.all)) == 0 })
	equal(t, "the file", c.a.run(t, "cat /srv/web/compose.yaml"), twoServices)
}
