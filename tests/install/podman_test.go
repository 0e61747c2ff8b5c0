//go:build linux

package install

import (
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// The image has only busybox. Its server is the first process of the container, so it ignores SIGTERM. The storage can't be an
// overlay, because the machine's files are one. The machines may not raise limits, and have no controllers for cgroups.
const withImage = `mkdir -p image/bin /etc/containers; cp /bin/busybox image/bin/httpd
	for lib in $(ldd /bin/busybox | grep -o '/[^ ]*'); do install -D $lib image$lib; done
	printf '[storage]\ndriver="vfs"\ngraphroot="/var/lib/containers/storage"\nrunroot="/run/containers/storage"\n' >/etc/containers/storage.conf
	printf '[containers]\ndefault_ulimits=["nofile=1024:1024","nproc=1024:1024"]\npids_limit=0\nno_pivot_root=true\n[engine]\nruntime="runc"\n' >/etc/containers/containers.conf
	mkdir -p /dev/shm; tar -C image -c . | podman import --change 'CMD ["/bin/httpd", "-f"]' - localhost/web
	`

const (
	podmanCommand = "{command: [podman, run, --rm, --replace, --name=web, --cgroups=split, --network=host, localhost/web], nats: false}"
	podmanUnit    = `[Service]
Type=notify
NotifyAccess=all
Delegate=yes
KillMode=mixed
ExecStart=/usr/bin/podman run --detach --rm --replace --name=web --cgroups=split --sdnotify=conmon --network=host localhost/web
ExecStop=/usr/bin/podman stop --ignore --time=5 web
`
)

// recipe returns the block of docs/services.md that has a text.
func recipe(t *testing.T, text string) string {
	for i, part := range strings.Split(read(t, "docs/services.md"), "```") {
		if _, body, _ := strings.Cut(part, "\n"); i%2 == 1 && strings.Contains(body, text) {
			return body
		}
	}
	t.Fatalf("no block has %q", text)
	return ""
}

// webOf returns the keys of the app web in a block of the manual, without the named ones. The cluster has its own list of nodes.
func webOf(recipe string, without ...string) string {
	_, web, _ := strings.Cut(recipe, "  web:")
	for _, key := range append(without, "nodes") {
		web = regexp.MustCompile(`(?m)^    `+key+`:.*\n`).ReplaceAllString(web, "")
	}
	return web
}

func TestPodman(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for name, r := range map[string]struct{ web, prepare string }{
		"command": {web: podmanCommand},
		"unit":    {"{unit: web.service}", "cat >/etc/systemd/system/web.service <<EOF\n" + podmanUnit + "EOF"},
	} {
		t.Run(name, func(t *testing.T) {
			c := newCluster(t, "httpd", r.web, withImage+r.prepare)
			c.suffer(t, machineFaults)
			c.suffer(t, []fault{
				{"pause of the network", true, survivesPause("")},
				{"frozen: SIGCONT", true, staysStill("pkill -CONT -x httpd")},
			})
			c.b.run(t, "sudo regent stop web")
			if len(copies("httpd", c.all)) > 0 {
				t.Error("the container runs after regent stop")
			}
		})
	}
}

// The user of the container has the number 901, which belongs to unrelated users on the machines.
func TestCopiesOfAContainerKeepTheNumbersOfOwners(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	const prepare = `[ $(hostname) = a ] || useradd -r -N -u 902 unrelated
		[ $(hostname) != a ] || { useradd -r -N -u 901 unrelated; install -d -o 901 -m 700 /srv/db; install -o 901 /dev/null /srv/db/table; }
		`
	unit := strings.Replace(podmanUnit, " --rm ", " --rm --volume=/srv/db:/db ", 1)
	c := bootCluster(t, "httpd")
	c.start(t, "{unit: web.service, data: /srv/db, copy_every: 1m, nats: false}",
		withImage+prepare+"cat >/etc/systemd/system/web.service <<EOF\n"+unit+"EOF")
	c.runsOn(t, c.a)
	c.awaitCalm(t)
	c.a.despite(t, electing, "sudo regent takeover web --to regent@b")
	c.runsOn(t, c.b)
	equal(t, "the owners on b", c.b.asRoot(t, "stat -c %u /srv/db /srv/db/table | xargs"), "901 901")
}
