package config

import (
	"strings"
	"testing"
)

func TestWhichProcessIsAClientOfADaemon(t *testing.T) {
	launch := func(e Escape) Client { return Client{Program: e, Launches: true} }
	for line, want := range map[string]Client{ // the kernel's name, and the arguments
		"docker /usr/bin/docker -H unix:///run/d.sock run --rm x":       launch("docker"),
		"docker-compose /usr/lib/docker/docker-compose compose up":      launch("docker-compose"),
		"podman-compose /usr/bin/python3 -s /usr/bin/podman-compose up": launch("podman-compose"),
		"podman podman run x":                              launch("podman"),
		"systemd-run systemd-run --wait work":              launch("systemd-run"),
		"docker docker exec db worker":                     {Program: "docker"},
		"ssh ssh host ./bot":                               {Program: "ssh"},
		"systemctl systemctl start --wait worker":          {Program: "systemctl"},
		"dockerd dockerd":                                  {Program: "dockerd"},
		"podman podman run --cgroups=split x":              {},
		"conmon /usr/bin/conmon --exit-command podman run": {},
		"docker docker ps":                                 {},
		"docker docker logs -f x":                          {},
		"docker docker events":                             {},
		"ssh ssh -N -L 80:db:80 host":                      {},
		"sh sh -c docker run migrate; ./server":            {},
		"sudo sudo docker run x":                           {},
		"python3 python3 app.py --driver docker run":       {},
		"grep grep docker run":                             {},
		"zombie":                                           {},
	} {
		words := strings.Fields(line)
		if got, ok := ClientOf(words[1:], words[0]); got != want || ok != (want != Client{}) {
			t.Errorf("%s: got %+v, want %+v", line, got, want)
		}
	}
}
