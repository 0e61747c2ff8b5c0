//go:build linux

package install

import (
	"syscall"
	"testing"

	"github.com/regent/regent/internal/testkit/wait"
	"github.com/regent/regent/tests/internal/guide"
	"github.com/regent/regent/tests/internal/rig"
)

// TestReadmeExample types the first example of the README, and pulls the plug before its last command.
func TestReadmeExample(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, _ := installed(t)
	for _, m := range c.all {
		m.run(t, "sudo systemctl enable --now nginx")
	}
	example := guide.Opening(read(t, "README.md"))
	if len(example.Steps) != 3 {
		t.Fatalf("the README has the commands %q, want three", example.Steps)
	}
	shows := func(m *machine, step guide.Step) {
		wait.Seeing(t, "the README shows\n$ "+step.Line+"\n"+step.Output, func() (string, bool) {
			out, err := m.try(step.Line)
			t.Logf("%s$ %s\n%s", m.name, step.Line, out)
			return out, step.Shows(rig.WithoutSlowNotices(out), err != nil)
		})
	}
	const answers = "timeout 1 bash -c ': </dev/tcp/10.0.0.9/80'"
	c.a.run(t, "cat >cluster.yaml", example.Config)
	shows(c.a, example.Steps[0])
	shows(c.a, example.Steps[1])
	c.hub.awaits(t, answers, "")
	c.a.awaits(t, "sudo regent status --check", "all is well")

	c.hub.asRoot(t, "ip link set to-a nomaster")
	c.a.signal(t, syscall.SIGKILL)
	c.hub.awaits(t, answers, "")
	shows(c.b, example.Steps[2])
}

func TestProductionChecklist(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	c, _ := installed(t)
	c.a.awaits(t, "sudo regent status --check", "all is well")
	p := (&page{machines: map[string]*machine{"a": c.a, "b": c.b, "c": c.c}}).from(t, "docs/production.md", "1. Prove each standby")
	contains(t, p.follow(t, "1. Prove each standby"), "regent@b  passed", "regent@c  passed")
	contains(t, p.follow(t, "2. Get told about problems"), "all is well")
	p.follow(t, "3. Make a backup")
	contains(t, c.a.run(t, "sudo cat cluster.json"), "myapp")
	contains(t, p.follow(t, "4. Choose the lease"), "sees a quorum")
}
