//go:build linux

package install

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

const quadletGenerator = "/usr/libexec/podman/quadlet"

// withQuadlet adds a script to the image, which stores and lists files. The machines boot without generators, so it adds that of podman.
const withQuadlet = `mkdir -p image/bin image/cgi-bin /srv/web /etc/containers/systemd /etc/systemd/system-generators
	ln -s httpd image/bin/sh; echo hello >image/index.html
	printf '#!/bin/sh\ncd /data; [ -z "$QUERY_STRING" ] || echo new >$QUERY_STRING || exit; echo; echo stored *\n' >image/cgi-bin/records
	chmod +x image/cgi-bin/records
	` + withImage + `
	ln -s ` + quadletGenerator + ` /etc/systemd/system-generators/podman-system-generator
	printf '%s\n' [Container] Image=localhost/web Network=host Volume=/srv/web:/data [Service] Restart=always \
		[Install] WantedBy=multi-user.target >/etc/containers/systemd/web.container
	`

func needQuadlet(t *testing.T) {
	if _, err := os.Stat(filepath.Join(*root, quadletGenerator)); err != nil {
		t.Skip("SKIPPED: needs podman 4.4 on the machines: make recipes-trixie")
	}
}

func init() {
	const records = "busybox timeout 5 busybox wget -q -O - http://10.0.0.9/cgi-bin/records"
	addRecipe("podman Quadlet", recipeRow{
		packages: "podman", program: "httpd", // systemd refuses to enable a generated unit
		prepare: func(t *testing.T, _ *cluster) { needQuadlet(t) },
		install: withQuadlet,
		before:  "systemctl daemon-reload; systemctl start web; echo old >/srv/web/0",
		write:   records + "?$N | grep stored",
		read:    records,
		life:    "systemctl daemon-reload; systemctl start web; systemctl restart web",
	})
}

// The generator writes the unit anew at each boot and each reload, and its [Install] starts it on every machine.
func TestQuadletRunsOnce(t *testing.T) {
	needQuadlet(t)
	t.Parallel()
	commands := printedRecipes(t)["podman Quadlet"].first[0].script
	c := newCluster(t, "httpd", "{unit: web.service}", withQuadlet+commands+"systemctl start web")
	const edit = "sed -i %s /etc/containers/systemd/web.container; systemctl daemon-reload"
	skipped := func(t *testing.T, m *machine) {
		m.awaits(t, "sudo journalctl -u web", "Skipped due to 'exec-condition'")
		c.runsOn(t, c.a)
	}
	c.suffer(t, []fault{
		{"without the recipe's line", true, func(t *testing.T, c *cluster) {
			c.b.asRoot(t, fmt.Sprintf(edit, "s/^ExecStartPre/#ExecStartPre/"))
			contains(t, c.a.asRoot(t, "regent apply /etc/regent/cluster.yaml --dry-run"), "recipes.md#podman-quadlet")
			c.b.asRoot(t, fmt.Sprintf(edit, "s/^#ExecStartPre/ExecStartPre/"))
		}},
		{"changed and reloaded", true, func(t *testing.T, c *cluster) {
			for _, m := range c.all {
				m.asRoot(t, "sed -i '/^Image/a Environment=NEW=1' /etc/containers/systemd/web.container; systemctl daemon-reload; systemctl restart web")
			}
			skipped(t, c.b)
		}},
		{"boot of a standby", true, func(t *testing.T, c *cluster) {
			c.withoutPower(t, c.b, func(time.Time) {})
			skipped(t, c.b)
		}},
		// After a typo, the generator makes no unit, and systemd forgets the settings of the running one.
		{"typo on the owner", true, func(t *testing.T, c *cluster) {
			c.a.asRoot(t, fmt.Sprintf(edit, "s/^Network/Netwrk/")+"; kill -9 "+theNode)
			c.runsOn(t, c.b, c.c)
			c.a.asRoot(t, fmt.Sprintf(edit, "s/^Netwrk/Network/"))
		}},
	})
	c.suffer(t, machineFaults)
}
