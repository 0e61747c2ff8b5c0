//go:build linux

package install

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// testExamples tests examples/run on the cluster that TestInstall has made.
func testExamples(t *testing.T, machines map[string]*machine) {
	all := slices.Collect(maps.Values(machines))
	for _, m := range all {
		m.run(t, "sudo install -m 644 /src/examples/run/* .")
	}
	p := page{strings.Split(read(t, "examples/run/README.md"), "\n## "), machines}
	p.follow(t, "systemd")
	p.follow(t, "cron")
	if block.MatchString(strings.Join(p.sections, "")) {
		t.Error("the page has more commands")
	}
	for name, test := range map[string]func(*testing.T, []*machine){"systemd": testService, "cron": testCron, "kubernetes": testPods} {
		// Parallel subtests would queue behind all other tests, and the five machines would run for that long.
		t.Run(name, func(t *testing.T) { test(t, all) })
	}
}

// worksOn waits until a unit runs worker.py with an epoch, and returns that machine.
func worksOn(t *testing.T, all []*machine, unit string, epoch int) *machine {
	t.Helper()
	var found []*machine
	text := fmt.Sprintf("epoch %d: working", epoch)
	wait.Seeing(t, unit+" prints "+text, func() (logs string, _ bool) {
		for _, m := range all {
			log := m.run(t, "sudo journalctl -u "+unit)
			if logs += log + "\n"; strings.Contains(log, text) {
				found = append(found, m)
			}
		}
		return logs, len(found) > 0
	})
	if len(found) > 1 {
		t.Fatalf("%d machines print %q", len(found), text)
	}
	return found[0]
}

func testService(t *testing.T, all []*machine) {
	equal(t, "systemd-analyze verify", all[0].run(t, "sudo systemd-analyze verify worker.service"), "")
	first := worksOn(t, all, "worker", 1)
	first.run(t, "sudo systemctl kill --kill-who=main --signal=KILL worker")
	second := worksOn(t, all, "worker", 2)
	second.awaits(t, "sudo regent events | grep ' failover  *worker '", "epoch 2")
	second.awaits(t, "sudo regent events", "proved by its warden") // so systemd has not killed the warden
	first.awaits(t, "sudo systemctl show worker --value -p NRestarts", "1")
	second.run(t, "sudo systemctl stop worker")
	second.awaits(t, "sudo journalctl -u worker", "epoch 2: stopped")
	worksOn(t, all, "worker", 3)
	for _, m := range all {
		equal(t, "the result of the stop", m.run(t, "sudo systemctl disable --quiet --now worker; sudo systemctl show worker --value -p Result"), "success")
	}
}

// testCron runs one tick on all machines, with the shell and the environment of Debian's cron.
func testCron(t *testing.T, all []*machine) {
	line := regexp.MustCompile(`(?m)^(?:[\d*/,-]+ ){5}(\w+) ([^%\n]+)$`).FindStringSubmatch(all[0].run(t, "cat /etc/cron.d/report"))
	if line == nil {
		t.Fatal("report.cron has no job")
	}
	var outputs []string
	for _, m := range all {
		m.run(t, "sudo install /dev/stdin /usr/local/bin/report", "#!/bin/sh\necho the report\n")
		outputs = append(outputs, m.run(t, "sudo -u "+line[1]+" env -i HOME=/root PATH=/usr/bin:/bin sh || echo $?", line[2]))
	}
	equal(t, "output and exit codes", strings.Join(outputs, ", "), "the report, 75, 75")
}

// testPods starts the Dockerfile's entry point as the first process of a PID namespace, with the
// variables of the Deployment. Each machine has one pod, and its own files stand in for the base image.
func testPods(t *testing.T, all []*machine) {
	var deployment struct {
		Spec struct {
			Replicas int
			Template struct {
				Spec struct {
					Containers []struct {
						Env []struct{ Name, Value string }
					}
				}
			}
		}
	}
	rig.Check(t, yaml.Unmarshal([]byte(read(t, "examples/run/deployment.yaml")), &deployment))
	var env []string
	for _, v := range deployment.Spec.Template.Spec.Containers[0].Env {
		if v.Value == "" { // from the secret
			v.Value = all[0].run(t, "sudo cat /etc/regent/cookie")
		}
		env = append(env, v.Name+"="+v.Value)
	}
	var copies, user string
	var entryPoint []string
	for line := range strings.Lines(read(t, "examples/run/Dockerfile")) {
		switch words := strings.Fields(line); {
		case words[0] == "COPY" && strings.HasPrefix(words[1], "--from=regent:"):
			copies += "mount --bind root" + words[2] + " " + words[3] + "\n"
		case words[0] == "COPY":
			copies += "mount --bind " + words[1] + " " + words[2] + "\n"
		case words[0] == "USER":
			user = words[1]
		case words[0] == "ENTRYPOINT":
			rig.Check(t, json.Unmarshal([]byte(strings.TrimPrefix(line, "ENTRYPOINT")), &entryPoint))
		}
	}
	pods := all[:deployment.Spec.Replicas]
	for _, m := range pods {
		m.run(t, "image=$(echo regent_*.image.tar)"+unpackImage+"cat >pod.sh; echo 10.0.0.1 nats | sudo tee -a /etc/hosts", copies,
			"exec setpriv --reuid=", user, " --regid=0 --clear-groups env -i PATH=/usr/bin HOME=/ ", strings.Join(slices.Concat(env, entryPoint), " "))
		// unshare ignores SIGTERM while it waits, so the signal goes to its child.
		// The pod gets a node's priority, because the worker has less than a second to report a lost lease.
		m.run(t, "sudo systemd-run --unit=pod --same-dir nice -n -10 unshare --pid --fork --mount-proc sh -e pod.sh")
	}
	const stopPod = "pid=$(sudo systemctl show pod --value -p MainPID); sudo sh -c \"kill $(cat /proc/$pid/task/$pid/children)\""

	first := worksOn(t, pods, "pod", 1)
	first.run(t, stopPod)
	first.awaits(t, "sudo journalctl -u pod", "epoch 1: stopped")
	second := worksOn(t, pods, "pod", 2)
	second.run(t, "sudo nft -f -", "table inet cut { chain out { type filter hook output priority 0; meta skuid "+user+" drop; }; }\n")
	worksOn(t, pods, "pod", 3)
	second.awaits(t, "sudo journalctl -u pod", "epoch 2: lost the lease")
	for _, m := range pods {
		m.run(t, "sudo systemctl kill --signal=KILL pod || true") // the first pod has ended already
	}
	first.awaits(t, "! sudo regent status --check", "container-worker has failed")
	first.run(t, "sudo regent forget container-worker")
}
