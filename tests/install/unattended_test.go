//go:build linux

package install

import (
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/natscli"
	"github.com/regent/regent/tests/internal/rig"
)

// freshMachines boots a, b and c with the package. It returns the blocks of a page.
func freshMachines(t *testing.T, name string) (p page, all []*machine, blocks []string) {
	all = []*machine{boot(t, "a"), boot(t, "b"), boot(t, "c")}
	connect(t, boot(t, "switch"), all...)
	for _, m := range all {
		m.run(t, "sudo dpkg -i regent_*.deb")
	}
	for _, b := range block.FindAllStringSubmatch(read(t, name), -1) {
		blocks = append(blocks, b[3])
	}
	return page{machines: map[string]*machine{"a": all[0], "b": all[1], "c": all[2]}}, all, blocks
}

// atOnce runs a script on all machines, and returns what they have printed.
func atOnce(t *testing.T, all []*machine, script func(*machine) string) string {
	t.Helper()
	outs, errs := make([]string, len(all)), make([]error, len(all))
	var running sync.WaitGroup
	for i, m := range all {
		running.Go(func() { outs[i], errs[i] = m.try(script(m)) })
	}
	running.Wait()
	if slices.ContainsFunc(errs, func(err error) bool { return err != nil }) {
		t.Fatalf("%v\n%s", errs, strings.Join(outs, "\n\n"))
	}
	return strings.Join(outs, "\n")
}

// changesApps adds, changes and removes an app, each with one edit and one command on the first machine.
func changesApps(t *testing.T, all []*machine) {
	a := all[0]
	edit := func(script string) string {
		t.Helper()
		out := a.run(t, script+"; sudo regent apply cluster.yaml --yes")
		t.Log(out)
		for _, m := range all {
			equal(t, "the file of "+m.name, m.run(t, "sudo stat -c '%U %a' /etc/regent/cluster.yaml; sudo cat /etc/regent/cluster.yaml"), "root 600\n"+a.run(t, "cat cluster.yaml"))
		}
		return out
	}
	contains(t, edit("echo '  web: {unit: nginx.service, data: none, floating_ip: 10.0.0.9/24, nodes: all}' >>cluster.yaml"), "web runs on regent@a")
	all[1].awaits(t, "bash -c ': </dev/tcp/10.0.0.9/80'", "")
	edit("sed -i s/10.0.0.9/10.0.0.8/ cluster.yaml")
	all[1].awaits(t, "bash -c ': </dev/tcp/10.0.0.8/80'", "")
	contains(t, edit("sed -i /web:/d cluster.yaml"), "stopped web", "regent release nginx.service")
	a.fails(t, "busybox pidof nginx", "")
	a.awaits(t, "sudo regent status --check", "all is well")
	a.fails(t, "sudo regent doctor | grep nginx | grep -v ^ok", "")
	a.fails(t, "sudo systemctl start nginx; busybox pidof nginx", "") // an enabled unit would start on each machine at its next boot
	if again := a.run(t, "sudo regent apply cluster.yaml --yes"); strings.Contains(again, "nginx") {
		t.Errorf("the next command still names the unit:\n%s", again)
	}
}

func TestUnattendedInstall(t *testing.T) {
	t.Parallel()
	_, all, blocks := freshMachines(t, "docs/unattended.md")
	makeCookie, setUp, apply := blocks[0], blocks[1], blocks[2]
	for _, tool := range blocks[3:5] { // Ansible and cloud-init run the same commands
		commands := regexp.MustCompile(`(?m) regent .*\n`).FindAllString(strings.ReplaceAll(tool, "/root/", ""), -1)
		equal(t, "the commands of\n"+tool, strings.Join(commands, ""), " regent init cluster.yaml\n"+strings.TrimPrefix(apply, "sudo"))
		contains(t, setUp, commands[0])
	}
	a, b := all[0], all[1]
	a.fails(t, "sudo regent status", "sudo regent init FILE")
	cookie := a.run(t, "{ "+makeCookie+"} >/dev/null; cat cookie")
	for _, m := range all {
		m.run(t, "rm -f cookie; cat >cookie", cookie+"\n")
		m.run(t, "cat >cluster.yaml", guide.Cluster(t))
	}
	contains(t, b.run(t, setUp), "All voters are needed at the very first boot. Start regent@a and regent@c")
	var processes string
	for round, changes := range []int{1, 0} {
		atOnce(t, all, func(*machine) string { return setUp })
		if out := atOnce(t, all, func(*machine) string { return apply }); strings.Count(out, `"changed":true`) != changes {
			t.Fatalf("round %d:\n%s", round, out)
		}
		now := a.run(t, property("MainPID")+";"+appProcess)
		if round > 0 {
			equal(t, "the node and the app after the second round", now, processes)
		}
		processes = now
	}

	t.Log("a round with an edited file")
	contains(t, atOnce(t, all, func(*machine) string { return "sed -i s/infinity/999999/ cluster.yaml\n" + setUp + apply }), `"changed":true`)
	a.awaits(t, "busybox ps", "sleep 999999")

	t.Log("three commands at once, with three files")
	atOnce(t, all, func(m *machine) string {
		return "(cat cluster.yaml; echo '# from " + m.name + "') | sudo regent apply /dev/stdin --yes"
	})
	if last := strings.Fields(atOnce(t, all, func(*machine) string { return "sudo tail -c 2 /etc/regent/cluster.yaml" })); len(slices.Compact(last)) != 1 {
		t.Fatalf("the files are from %v", last)
	}
	changesApps(t, all)

	t.Log("the rest of the package")
	contains(t, a.run(t, "zcat /usr/share/man/man1/regent-apply.1.gz /usr/share/man/man5/regent.yaml.5.gz"), ".TH REGENT-APPLY 1", "remote_apply")
	a.run(t, "cd /usr/share; ls regent/cluster.schema.json zsh/vendor-completions/_regent fish/vendor_completions.d/regent.fish bash-completion/completions/regent")
	contains(t, a.run(t, "sudo regent __complete restart my"), "myapp")
	b.run(t, "sudo systemctl kill --kill-who=main --signal=KILL regent")
	b.awaits(t, "sudo journalctl -u regent -o cat", "warden has certified")
	b.fails(t, `sudo journalctl -u regent -o cat | grep -e '^time=' -e '=""' -e ' epoch=0'`, "")
	b.fails(t, "sudo journalctl -u regent -o cat -p info..info | grep -e level=WARN -e level=ERROR", "")
	b.awaits(t, "sudo journalctl -u regent -o cat -p warning", "level=")
	b.awaits(t, "sudo regent undrain b", "regent@b is a full voter")
	b.fails(t, "sudo systemctl stop regent; sudo regent status", "sudo systemctl start regent")
}

func TestInstallOnThreeExternalServers(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	p, all, blocks := freshMachines(t, "docs/nats.md")
	settings, file, first, rest := blocks[0], blocks[1], blocks[2], blocks[3]
	if out, err := exec.Command("go", "build", "-o", "../../bin/nats-server", "github.com/nats-io/nats-server/v2").CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	a, b := all[0], all[1]
	serve := func(accounts string) {
		for _, m := range all {
			m.run(t, "sudo tee /etc/nats.conf", fmt.Sprintf("server_name: %s\n%s%s\n", m.name, settings, accounts))
			m.run(t, "sudo systemctl stop nats || true; sudo systemd-run --collect --unit nats /src/bin/nats-server -c /etc/nats.conf")
		}
	}
	serve("accounts {other {users: [{user: u, password: p}]}}")
	a.run(t, "cat >cluster.yaml", file)
	contains(t, p.run(t, a, first), "sync_interval: always", "sudo regent init cluster.yaml")
	a.refuses(t, "sudo regent init cluster.yaml", "", "add the accounts above")
	b.refuses(t, "sudo regent join", a.run(t, "sudo regent invite")+"\n", "REGENT_default {")
	accounts := a.run(t, "cat regent.conf")
	serve(accounts)
	contains(t, p.run(t, a, rest), "ssh c sudo regent join", "myapp runs on regent@a; standbys: regent@b, regent@c")
	changesApps(t, all)
	a.fails(t, "grep -v ^nats cluster.yaml | sudo regent apply /dev/stdin --yes", "would begin a second cluster")

	t.Log("a viewer with the nats CLI")
	a.run(t, "sudo sh -c 'cat >/usr/bin/nats; chmod +x /usr/bin/nats'", readFile(t, natscli.Path(t)))
	line := regexp.MustCompile(`\{ nkey.*`).FindString(a.run(t, "sudo regent cookie creds --role viewer --name bob --context bob"))
	serve(strings.Replace(accounts, "/viewer {\n    users: [", "/viewer {\n    users: [\n"+line, 1))
	for command, want := range map[string]string{
		"kv ls": "regent_default", "kv ls regent_default": "app.myapp", "kv get regent_default app.myapp": "owner", "kv history regent_default app.myapp": "PUT",
		"micro info regent": "cluster: default", "sub 'regent.default.hb.>' --count 1": `"node":"regent@`,
	} {
		a.awaits(t, "sudo nats --context bob "+command, want)
	}
	a.awaits(t, "sudo timeout 20 script -qec 'nats --context bob stream view regent_default_events 25 --subject regent.default.event.app_started.myapp' /dev/null", `"type":"app_started"`)
	a.fails(t, "sudo nats --context bob kv get regent_default config", "role admin")
	a.fails(t, "sudo nats --context bob kv put regent_default app.myapp x", "")
}

func readFile(t *testing.T, path string) string {
	content, err := os.ReadFile(path)
	rig.Check(t, err)
	return string(content)
}
