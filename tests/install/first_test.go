//go:build linux

package install

import (
	"runtime"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// serveRelease starts a stand-in for GitHub on a machine, and deletes the packages that boot has brought.
// Like GitHub, it answers the link to the latest release with a redirect.
const serveRelease = `rm regent_*
mkdir -p /srv/release/files; cp /src/bin/packages/* /srv/release/files
cat >/srv/release/serve.py <<'EOF'
import http.server, socketserver
class Release(http.server.SimpleHTTPRequestHandler):
    def do_GET(self):
        folder, _, name = self.path.rpartition("/")
        if folder != "/regent/regent/releases/latest/download":
            return super().do_GET()
        self.send_response(302)
        self.send_header("Location", "/files/" + name)
        self.end_headers()
socketserver.TCPServer(("127.0.0.1", 8999), Release).serve_forever()
EOF
systemd-run --unit release --working-directory /srv/release python3 serve.py`

// forRPM changes a block as the first step of docs/install.md says.
func forRPM(t *testing.T, script string) string {
	t.Helper()
	contains(t, read(t, "docs/install.md"), "write `.rpm` for `.deb`, and `rpm -U --nosignature` for `dpkg -i`")
	return strings.NewReplacer(".deb", ".rpm", "dpkg -i", "rpm -U --nosignature").Replace(script)
}

// download follows "How do I download a release?", with the rpm on b. Each machine first gets a damaged package, which it must not install.
func (p *page) download(t *testing.T) {
	t.Helper()
	const heading = "How do I download a release?"
	lines := p.from(t, "docs/unattended.md", heading).take(t, heading, 1)[0]
	lines = strings.NewReplacer("https://github.com", "http://127.0.0.1:8999", "amd64", runtime.GOARCH).Replace(lines)
	for name, script := range map[string]string{"a": lines, "b": forRPM(t, lines), "c": lines} {
		m := p.machines[name]
		m.asRoot(t, serveRelease)
		m.awaits(t, "curl -fsS http://127.0.0.1:8999/files/SHA256SUMS", "regent_linux_")
		m.asRoot(t, "truncate -s +1 /srv/release/files/*.deb /srv/release/files/*.rpm")
		m.fails(t, "set +e\n"+script, "did NOT match") // a reader's shell goes on after an error
		m.fails(t, "ls /usr/bin/regent", "No such file")
		m.asRoot(t, "cp /src/bin/packages/* /srv/release/files")
		contains(t, m.run(t, script), ": OK")
		m.asRoot(t, "systemctl stop release; rm -r /srv/release")
	}
}

// types runs the lines of a block that have a prompt, and compares their output with the page.
func (m *machine) types(t *testing.T, text string) {
	t.Helper()
	steps := guide.Opening("```\n" + text + "```").Steps
	if len(steps) == 0 {
		t.Fatalf("no line has a prompt:\n%s", text)
	}
	for _, step := range steps {
		m.typesLine(t, step)
	}
}

// typesLine repeats a line that only looks, as the reader would. Any other line has one try.
func (m *machine) typesLine(t *testing.T, step guide.Step) {
	t.Helper()
	onlyLooks := slices.ContainsFunc([]string{"regent status", "curl ", " kv get "}, func(s string) bool { return strings.Contains(step.Line, s) })
	wait.Seeing(t, "the page shows\n$ "+step.Line+"\n"+step.Output, func() (string, bool) {
		out, err := m.try(step.Line)
		shown := step.Shows(rig.WithoutSlowNotices(out), err != nil)
		if shown {
			t.Logf("%s$ %s\n%s", m.name, step.Line, out)
		} else if !onlyLooks {
			t.Fatalf("%s$ %s\n%s\nbut the page shows\n%s", m.name, step.Line, out, step.Output)
		}
		return out, shown
	})
}

// take returns the texts of the n blocks in the next section.
func (p *page) take(t *testing.T, heading string, n int) (texts []string) {
	t.Helper()
	section := p.sections[0]
	p.sections = p.sections[1:]
	equal(t, "the next section", strings.Split(section, "\n")[0], heading)
	for _, b := range block.FindAllStringSubmatch(section, -1) {
		texts = append(texts, b[3])
	}
	if len(texts) != n {
		t.Fatalf("%q has %d blocks, want %d", heading, len(texts), n)
	}
	return texts
}

// TestFirstCluster follows docs/install.md from its first line to its last.
func TestFirstCluster(t *testing.T) {
	t.Parallel()
	lendGo(t)
	c, p := bareMachines(t)
	p = p.from(t, "docs/install.md", "1. Install the program")
	p.sections = slices.DeleteFunc(p.sections, func(s string) bool { return strings.HasPrefix(s, "What if I have only two machines?") }) // see TestTwoMachines
	p.installFromClone(t)
	p.follow(t, "3. Write the configuration")
	contains(t, p.follow(t, "4. Start the first machine"), "no quorum")
	contains(t, p.follow(t, "5. Invite the others"), "quorum ok")

	for _, m := range c.all {
		m.run(t, "sudo systemctl enable --now nginx") // as Debian's package does
	}
	service := p.take(t, "6. Add your service", 3)
	c.a.run(t, service[0])
	c.a.run(t, "cat >>cluster.yaml", service[1])
	c.a.types(t, service[2])
	c.a.types(t, p.take(t, "7. Rehearse", 1)[0])

	plug := p.take(t, "8. Pull the plug", 2)
	c.a.reboot(t, func() {
		c.hub.asRoot(t, "ip link set to-a nomaster")
		c.a.signal(t, syscall.SIGKILL)
	}, func() {
		c.b.types(t, plug[0])
		c.hub.awaits(t, "curl -s -m 1 http://10.0.0.9/", "hello")
		c.b.asRoot(t, "echo meanwhile >/var/www/html/new.html")
		c.hub.asRoot(t, "ip link set to-a master br0")
	})
	c.a.types(t, plug[1])
	c.hub.awaits(t, "curl -s -m 1 http://10.0.0.9/new.html", "meanwhile")

	p.follow(t, "How do I change something?")
	c.a.awaits(t, "sudo regent status --check", "all is well")
	contains(t, p.follow(t, "Before you go to production"), "sees a quorum")
	contains(t, c.a.run(t, "sudo cat cluster.json"), "web")
	equal(t, "sections that were not followed", strings.Join(p.sections, ""), "")
}
