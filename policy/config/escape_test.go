package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestFindEscape(t *testing.T) {
	// Each item is a command with its words separated by spaces, or a script.
	for want, commands := range map[Escape][]string{
		"systemctl": {
			"systemctl start --wait nginx", "/usr/bin/systemctl restart x", "env A=b /bin/systemctl start x", "env -i -u HOME systemctl start x",
			"timeout -s KILL 5s nice -n 5 ionice -c 3 systemctl start x", "flock -n /run/lock systemctl start x", "busybox env systemctl start x",
		},
		"docker":      {"docker run --rm x", "docker compose up", "tini -- docker start -a x", "runuser -u bob -- docker run x", "taskset -c 0,1 docker run x"},
		"podman":      {"podman run --rm x", "podman --log-level debug run --cgroups=enabled x", "podman start -a x"},
		"ssh":         {"ssh host ./bot", "sshpass -f file ssh host ./bot"},
		"dockerd":     {"dockerd", "/usr/bin/snap run docker.dockerd", "/usr/sbin/dockerd -H fd://"},
		"libvirtd":    {"env A=b libvirtd --timeout 120"},
		"/etc/init.d": {"/etc/init.d/nginx start"},
		"sudo":        {"sudo -u bob ./bot", "nohup sudo podman run --cgroups=split x"},
		"": {
			"./bot", "bot --driver docker", "env A=b bot ssh", "nice -n 5 bot sudo", "/opt/docker/bot", "sshd -D", "dockerize", "bot -c systemctl", "sh start.sh docker",
			"podman run --cgroups=split x", "podman run --cgroups split x", "podman pull x", "ssh -N -L 1:a:2 host", "ssh -NL 1:a:2 host", "ssh -fN host", "systemctl is-active x", "env", "sh -c",
		},
	} {
		for _, line := range commands {
			forms := [][]string{strings.Fields(line), {"env", "-S", line}, {"/bin/bash", "-o", "pipefail", "-euc", "--", line}, {"flock", "file", "-c", line}}
			for _, script := range []string{
				"%s", "exec %s", "cd /x&&%s", "a || %s >log 2>&1", "A='b c' %s &\nwait", "if true; then %s; fi", "while :; do (%s); done", "id=$(%s); sleep 9",
				"id=`%s`", "# it's a comment\n%s", `sh -c 'cd "/x y"; %s'`, "2>&1 > log %s", "exec \\\n  %s", "{ %s; }",
			} {
				forms = append(forms, []string{"sh", "-c", fmt.Sprintf(script, line)})
			}
			for _, command := range forms {
				if got := FindEscape(command); got != want {
					t.Errorf("%q: got %q, want %q", command, got, want)
				}
			}
		}
	}
	for script, want := range map[string]Escape{
		`echo "a; docker run x"`: "", "echo 'sudo'; bot # ; ssh host": "", "command -v docker && bot": "", `echo "unclosed`: "", `'`: "", "": "",
		"podman rm -f x; exec podman run --cgroups=split x": "", `"/usr/bin/docker" run x`: "docker", `\docker run x`: "docker",
		"podman run --cgroups=split a; podman run b": "podman", "systemctl is-active x || systemctl start x": "systemctl",
	} {
		if got := FindEscape([]string{"sh", "-c", script}); got != want {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func TestEscapeWarningQuotesNoArgument(t *testing.T) {
	c := yamlConfig(t, "apps:\n  a: {command: [bot], cleanup: [systemctl, stop, x]}\n  b: {command: [docker, run, -e, KEY=secret]}\nlease: 9s")
	if got := fmt.Sprint(c.Warnings); len(c.Warnings) != 1 || c.Warnings[0].Line != 3 || !strings.Contains(got, "app b: the command uses docker") || strings.Contains(got, "secret") {
		t.Errorf("warnings: %s", got)
	}
}
