//go:build linux

package install

import (
	"testing"
	"time"
)

// A record is a row of a table in Mnesia. The release is in testdata/store.
func init() {
	const send = " | busybox nc -w 5 ${SERVER:-10.0.0.9} 8080"
	addRecipe("Run a release with Mnesia", recipeRow{
		packages: "erlang-mnesia", units: "store", program: "beam.smp",
		install: `printf '127.0.0.1 localhost\n127.0.1.1 %s\n' $(hostname) >/etc/hosts
			cp -r /src/tests/install/testdata/store /root; cd /root/store; LANG=C.UTF-8 rebar3 release
			cp -r _build/default/rel/store /opt; useradd --system --create-home --home-dir /var/lib/store --skel /dev/null store
			printf '%s\n' [Service] User=store 'ExecStart=/opt/store/bin/store foreground' [Install] WantedBy=multi-user.target >/etc/systemd/system/store.service`,
		before: "SERVER=127.0.0.1; until echo 0" + send + " | grep ok; do sleep 1; done; /opt/store/bin/store eval 'node().' | grep -x store@a",
		write:  "echo $N" + send + " | grep ok",
		read:   "echo all" + send + " | grep .",
		onLoss: func(t *testing.T, c *cluster) {
			c.instances()[0].asRoot(t, "! pgrep -x -u store epmd")
		},
		recovery: &slowRecovery{unit: "store", file: "records.DCD", takes: 50 * time.Second},
	})
}
