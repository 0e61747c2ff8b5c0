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
			"systemctl --user -M bob@ start x", "systemctl enable --now x",
		},
		"docker": {
			"docker run --rm x", "docker compose up", "tini -- docker start -a x", "runuser -u bob -- docker run x", "taskset -c 0,1 docker run x",
			"sudo docker run x", "sudo -n -u docker nice docker container run x", "doas docker exec x bot", "docker -H tcp://h:1 --debug run -c 2 x",
			"docker compose -f a.yaml --profile=b up --wait", "docker service create x", "docker $OPTS run x", "chpst -u bob docker attach x",
		},
		"docker-compose": {"docker-compose -f a.yaml up"},
		"podman":         {"podman run --rm x", "podman --log-level debug run --cgroups=enabled x", "podman start -a x", "podman kube play x", "podman system service"},
		"ssh": {
			"ssh host ./bot", "sshpass -f file ssh host ./bot", "ssh -L 1:a:2 host ./bot", "ssh host ./bot -N", "ssh -iNW host ./bot", "ssh -l N host ./bot",
			"ssh host", "ssh -R 1:a:2 host <script",
		},
		"autossh":     {"autossh -M 0 host ./bot"},
		"dockerd":     {"dockerd", "/usr/bin/snap run docker.dockerd", "/usr/sbin/dockerd -H fd://"},
		"libvirtd":    {"env A=b libvirtd --timeout 120"},
		"/etc/init.d": {"/etc/init.d/nginx start", "sh /etc/init.d/nginx restart"},
		"service":     {"service nginx start"},
		"systemd-run": {"systemd-run --wait ./bot", "sudo systemd-run --scope ./bot"},
		"kubectl":     {"kubectl -n x exec pod -- ./bot"},
		"virsh":       {"virsh -c qemu:///system start vm"},
		"lxc":         {"lxc exec x ./bot"},
		"": {
			"./bot", "bot --driver docker", "env A=b bot ssh", "nice -n 5 bot sudo", "/opt/docker/bot", "sshd -D", "dockerize", "bot -c systemctl", "sh start.sh docker",
			"podman run --cgroups=split x", "podman run --cgroups split x", "podman pull x", "podman logs -f up", "env", "sh -c", "bot --socket /run/containerd",
			"ssh -N -L 1:a:2 host", "ssh -NL 1:a:2 host", "ssh -fN host", "ssh -4CN host", "ssh host -N", "ssh -T -R 1:a:2 host", "ssh -W a:1 host",
			"ssh -o SessionType=none host", "autossh -M 0 -N host", "systemctl is-active x", "systemctl --user -q is-active x", "systemctl reload x", "systemctl enable x",
			"docker logs -f run", "docker compose -f a.yaml logs -f", "docker events", "docker pull x", "docker service logs x", "kubectl port-forward x 80",
			"sudo -u bob ./bot", "sudo -u ssh ./bot", "su - bob -c ./bot", "runuser -u bob -- ./bot", "nohup sudo podman run --cgroups=split x",
			"/opt/shop/service --port 80", "/opt/shop/service start", "service nginx status", "/etc/init.d/nginx status",
		},
	} {
		for _, line := range commands {
			forms := [][]string{
				strings.Fields(line), {"env", "-S", line}, {"/bin/bash", "-o", "pipefail", "-euc", "--", line}, {"flock", "file", "-c", line},
				{"su", "-", "bob", "-s", "/bin/sh", "-c", line}, {"runuser", "bob", "--command=" + line}, {"sudo", "-u", "bob", "sh", "-c", line}, {"sg", "docker", "-c", line},
			}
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
		`id="$(docker run -d x)"; docker wait "$id"`: "docker", `exec bot --peer "$(ssh host hostname)"`: "",
		"podman run --cgroups=split a; podman run b": "podman", "systemctl is-active x || systemctl start x": "systemctl",
	} {
		if got := FindEscape([]string{"sh", "-c", script}); got != want {
			t.Errorf("%q: got %q, want %q", script, got, want)
		}
	}
}

func TestFindEscapeInUnit(t *testing.T) {
	for _, c := range []struct {
		main, before string
		want         Escape
		barsStart    bool
	}{
		{"docker run x", "", "docker", true},
		{"docker wait x", "docker start x", "docker", true},
		{"docker logs -f x", "docker pull x", "", false},
		{"./bot", "docker run --rm migrate", "", false},
		{"podman run --cgroups=split x", "podman rm -f x", "", false},
		{"podman run --cgroups=split x", "podman run --rm migrate", "", false},
		{"ssh -N -R 1:a:2 host", "ssh host fuser -k 1/tcp", "", false},
		{"/etc/init.d/bot start", "", "", false},
		{"sudo -u bob ./bot", "", "", false},
		{"true", "docker compose up -d", "docker", false},
		{"sleep infinity", "docker start x", "docker", false},
		{"./bot", "systemctl start redis", "", false},
		{"lxc start x", "", "lxc", false}, // version 0.6.0 has started these
		{"podman wait x", "podman start x", "podman", false},
		{"chpst -u bob docker run x", "", "docker", false},
	} {
		got, barsStart := FindEscapeInUnit([][]string{strings.Fields(c.main)}, [][]string{strings.Fields(c.before)})
		if got != c.want || barsStart != c.barsStart {
			t.Errorf("%+v: got %q and %t", c, got, barsStart)
		}
	}
}

func TestAnotherCallDoesNotLetAUnitStart(t *testing.T) {
	for _, script := range []string{"docker run x | systemd-cat", "systemd-cat echo hi; docker run x", "podman run -d x; podman wait x"} {
		if _, barsStart := FindEscapeInUnit([][]string{{"sh", "-c", script}}, nil); !barsStart {
			t.Errorf("%s may start", script)
		}
	}
}

func TestOnlyAnAppThatKeepsRunningIsRefusedForItsCommand(t *testing.T) {
	for keys, want := range map[string]string{
		"command: [docker, run, -e, KEY=secret, x]":                                        "the key compose",
		"command: [sudo, systemctl, start, x]":                                             "the key unit",
		"command: [podman, run, x]":                                                        "--cgroups=split",
		"command: [ssh, host, bot, secret]":                                                "ssh -N",
		"command: [lxc, start, x], freeze: 60s":                                            "uses lxc", // a node still boots with it
		"command: [docker, exec, db, dump], schedule: '@daily'":                            "",
		"command: [ssh, host, dump], schedule: '@daily'":                                   "",
		"command: [sh, -c, 'until docker exec db pg_isready; do sleep 1; done; exec bot']": "",
		"command: [sh, -c, 'ssh host bot; exec sleep infinity']":                           "ssh -N",
		"command: [pm2, start, bot.js, --no-daemon]":                                       "",
		"command: [su, '-', bob, -c, bot]":                                                 "",
		"command: [bot], cleanup: [systemctl, restart, x]":                                 "",
		"command: [bot], announce: [ssh, host, point]":                                     "",
		"command: [bot], health: {exec: [docker, exec, x, pg_isready]}":                    "",
	} {
		c := yamlConfig(t, webWith(keys))
		got := fmt.Sprintln(Diagnostics(c.WarningsAndRefusals()))
		if len(c.Warnings) > 0 || (len(c.Refusals()) == 1) != (want != "") || !strings.Contains(got, want) || strings.Contains(got, "secret") {
			t.Errorf("%s: got %s", keys, got)
		}
	}
}
