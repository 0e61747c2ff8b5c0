package config

import (
	"strings"
	"testing"
)

func TestAScriptThatHandsItsWorkToADaemon(t *testing.T) {
	for script, want := range map[string]Escape{
		"docker run -v $(pwd):/app x 2>&1 | tee -a log":                  "docker",
		"docker run x &> log":                                            "docker",
		"docker run x &\ntrap 'docker stop x' TERM\nwait $!":             "docker",
		"docker compose up\ndocker compose down":                         "docker",
		"main() {\n\tdocker run x\n}\nmain \"$@\"":                       "docker",
		"case $1 in\nstart) docker run x;;\nstop) docker stop x;;\nesac": "docker",
		"id=$(docker run -d x)\n./watch $id":                             "docker",
		"systemctl start nginx\njournalctl -fu nginx":                    "systemctl",
		"set -e\nssh host ./bot":                                         "ssh",
		"./server\nssh host echo ended":                                  "",
		"exec >>log 2>&1\nsystemctl start redis\nexec ./server":          "",
		"docker run --rm postgres pg_isready -d shop\nexec ./server":     "",
		"docker run --rm flyway -validate\nexec ./server":                "",
		"exec docker run --rm x":                                         "docker",
		"cd /srv/web\ndocker compose up\necho ended":                     "docker",
		"docker run -d --name x x\n./watch":                              "docker",
		"docker run --rm x &\nwait":                                      "docker",
		"if true; then exec podman run x; fi\n./other":                   "podman",
		"systemctl start nginx\nexec sleep infinity":                     "systemctl",
		"exec ssh host ./bot":                                            "ssh",
		"docker run --rm migrate\n./server":                              "",
		"systemctl start redis\nexec ./server":                           "",
		"while true; do ssh host uptime; sleep 9; done":                  "",
		"while sleep 9; do docker exec db vacuum; done":                  "",
		"exec >log\n./server":                                            "",
		"# docker run -d x\n./server":                                    "",
		"cat <<-'END'\n\tdocker run -d x\n\tEND\nexec ./server":          "",
		"cat <<END\nhello\nEND\nexec docker run x":                       "docker",
		"podman run -d --cgroups=split x\nexec podman logs -f x":         "",
		"echo 'try: docker run -d x'\nexec ./server --with docker":       "",
	} {
		if got := FindEscapeInScript("#!/bin/sh\n" + script + "\n"); got != want {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func TestWhereAScriptWrites(t *testing.T) {
	for script, want := range map[string]string{
		"while sleep 2; do echo x >>/var/lib/orders/all.csv; done": "/var/lib/orders",
		"export TOP=/srv/a; F=\"$TOP/n/count\"\necho 1 > \"${F}\"": "/srv/a/n",
		"./server >>/opt/a/out.txt 2>&1":                           "",
		"echo x >>/srv/a/x 2>/dev/null":                            "/srv/a",
		"echo x >/srv/a/x; echo y >/srv/b/y":                       "/srv/a /srv/b",
		"./server 2>/opt/a/errors":                                 "",
		"./server &>/opt/a/all":                                    "",
		"# echo x >/srv/a/x":                                       "",
		"echo x >$UNKNOWN/x":                                       "",
		"cat /srv/a/x >x":                                          "",
	} {
		if got := strings.Join(DirsWrittenBy(script), " "); got != want {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}
