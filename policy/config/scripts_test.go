package config

import (
	"strings"
	"testing"
)

func TestAScriptThatHandsItsWorkToADaemon(t *testing.T) {
	for script, want := range map[string]Escape{
		"id=$(docker run -d x)\n./watch $id":                             "docker",
		"docker run -d --name x x\n./watch":                              "docker",
		"docker compose up -d\n./watch":                                  "docker",
		"docker exec -d db worker\nsleep infinity":                       "docker",
		"cat <<END\nhello\nEND\ndocker start x":                          "docker",
		"systemctl start nginx\njournalctl -fu nginx":                    "systemctl",
		"systemctl start nginx\nexec sleep infinity":                     "systemctl",
		"systemctl start $(cat name) 2>&1 | tee -a log":                  "systemctl",
		"if true; then exec systemctl start x; fi\n./other":              "systemctl",
		"systemctl start x &> log":                                       "systemctl",
		"main() {\n\tsystemctl start x\n}\nmain \"$@\"":                  "systemctl",
		"case $1 in\nstart) virsh start x;;\nstop) virsh stop x;;\nesac": "virsh",
		"set -e\nssh host 'nohup ./bot &'":                               "ssh",
		"exec docker run --rm x":                                         "", // its process shows it
		"docker compose up\ndocker compose down":                         "",
		"./server\nssh host echo ended":                                  "",
		"exec >>log 2>&1\nsystemctl start redis\nexec ./server":          "",
		"docker run --rm postgres pg_isready -d shop\nexec ./server":     "",
		"docker run --rm flyway -validate\nexec ./server":                "",
		"systemctl start redis\nexec ./server":                           "",
		"while true; do ssh host uptime; sleep 9; done":                  "",
		"while sleep 9; do docker exec db vacuum; done":                  "",
		"exec >log\n./server":                                            "",
		"# docker run -d x\n./server":                                    "",
		"cat <<-'END'\n\tdocker run -d x\n\tEND\nexec ./server":          "",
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
