package config

import (
	"strings"
	"testing"
)

func TestAScriptThatHandsItsWorkToADaemon(t *testing.T) {
	for script, want := range map[string]Escape{
		"exec docker run --rm x":                                   "docker",
		"cd /srv/web\ndocker compose up\necho ended":               "docker",
		"docker run -d --name x x\n./watch":                        "docker",
		"docker run --rm x &\nwait":                                "docker",
		"if true; then exec podman run x; fi\n./other":             "podman",
		"systemctl start nginx\nexec sleep infinity":               "systemctl",
		"exec ssh host ./bot":                                      "ssh",
		"docker run --rm migrate\n./server":                        "",
		"systemctl start redis\nexec ./server":                     "",
		"while true; do ssh host uptime; sleep 9; done":            "",
		"while sleep 9; do docker exec db vacuum; done":            "",
		"exec >log\n./server":                                      "",
		"# docker run -d x\n./server":                              "",
		"cat <<-'END'\n\tdocker run -d x\n\tEND\nexec ./server":    "",
		"cat <<END\nhello\nEND\nexec docker run x":                 "docker",
		"podman run -d --cgroups=split x\nexec podman logs -f x":   "",
		"echo 'try: docker run -d x'\nexec ./server --with docker": "",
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
