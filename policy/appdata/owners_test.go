package appdata

import (
	"strings"
	"testing"
)

func TestWhichAppsKeepTheNumbersOfOwners(t *testing.T) {
	for _, c := range []struct {
		user, command string
		want          bool
	}{
		{"", "/usr/bin/podman run --name=systemd-db --cidfile=/run/db.cid --replace --rm --cgroups=split -d -v /srv/db:/db db", true},
		{"root", "/usr/bin/podman --log-level info start db", true},
		{"", "podman kube play --replace db.yaml", true},
		{"", "systemd-nspawn -D /srv/box", true},
		{"bob", "docker run --rm db", true},
		{"", "flock /run/lock/db env A=1 podman run db", true},
		{"", "sh -c podman rm -f db; A=1 exec podman \\\n run db", true},
		{"", "sh -c id=$(\"/usr/bin/podman\" run -d db)", true},
		{"901", "/usr/bin/db", true},
		{"", "setpriv --reuid=901 --clear-groups db", true},
		{"", "chroot --userspec 901:901 /srv/box db", true},
		{"", "sh -c exec gosu 901:901 db", true},
		{"", "sh -c runuser -u bob -- prepare; exec ${PODMAN} run db; echo done", true},

		{"", "sh -c docker start redis; exec runuser -u postgres -- postgres", false},
		{"", "sh -c docker exec proxy ctl start; db", false},
		{"", "/usr/sbin/nginx -g daemon on; master_process on;", false},
		{"0", "/usr/bin/db", false},
		{"postgres", "/usr/bin/db --port 5432", false},
		{"", "setpriv --reuid=postgres db", false},
		{"bob", "podman run --cgroups=split db", false},
		{"", "runuser -u bob -- podman run db", false},
		{"", "su - bob -c 'podman run db'", false},
		{"", "sudo -H -u bob podman run db", false},
		{"", "sh -c podman pull db; exec db run", false},
		{"", "ci-agent --runtime docker run", false},
		{"", "sh -c echo 'or try docker run db'\n# podman run db\ndb # ; podman run db", false},
	} {
		asCommand := Launch{User: c.user, Commands: [][]string{{"true"}, strings.Split(c.command, " ")}}
		asScript := Launch{User: c.user, Scripts: []string{"#!/bin/sh\n" + strings.TrimPrefix(c.command, "sh -c ")}}
		if asCommand.KeepsNumbers() != c.want || asScript.KeepsNumbers() != c.want {
			t.Errorf("%q as %q: got %v, and %v in a script", c.command, c.user, asCommand.KeepsNumbers(), asScript.KeepsNumbers())
		}
	}
}

func TestAHookDoesNotStartTheApp(t *testing.T) {
	l := Launch{Commands: [][]string{{"/usr/bin/db", "--backup-hook", "/opt/backup.sh"}, {"sh", "-e", "start.sh"}}}
	if got := strings.Join(l.Files(), " "); got != "/usr/bin/db start.sh" {
		t.Errorf("got %s", got)
	}
}
