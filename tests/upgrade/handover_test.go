//go:build linux

package upgrade

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/manager/unstable"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// heir is an app that reports what it has inherited.
type heir chan string

func (h heir) Start(_ context.Context, s manager.Start) error { h <- string(s.Payload); return nil }
func (h heir) Run(ctx context.Context) error                  { <-ctx.Done(); return nil }

// The first release kept the state that an app hands over in the app's record, and so in backups.
func TestStateOfFirstReleaseIsHandedOver(t *testing.T) {
	s := firstSite(t, 1)
	s.Configure("cluster.yaml", "distributed: [{app: counter, timeout: 0s, nodes: [node1@lxw]}]", "node1@lxw")
	const size = 511 << 10 // the whole record had to fit into 512 KiB
	source := rig.Source(t, first.Commit)
	file := source + "/examples/embedded/counter.go"
	text, err := os.ReadFile(file)
	padded := fmt.Sprintf(`
func (c *counter) Stop(ctx context.Context) ([]byte, error) {
	state, err := c.stop(ctx)
	for len(state) < %d {
		state = append(state, 'x')
	}
	return state, err
}`, size)
	rig.Check(t, err, os.WriteFile(file, []byte(strings.Replace(string(text), ") Stop(", ") stop(", 1)+padded), 0o600))
	example := rig.BuildIn(t, source, "./examples/embedded")
	old := rig.Start(t, s.Command(example, "-name", "node1@lxw", "-config", "cluster.yaml", "-data", "data", "-cookie-file", "cookie"))
	wait.For(t, "the example counts", func() bool { return strings.Contains(old.Stdout(), "count 1\n") })
	config, err := manager.LoadConfig(s.File("cluster.yaml"))
	rig.Check(t, err)
	s.flags = []string{"--server", "tls://" + config.Addresses["node1@lxw"].Client}
	s.do("stop", "counter", "--on", "node1@lxw")
	wait.For(t, "the record has the count", func() bool { return strings.Contains(s.records()["app.counter"], `"payload"`) })
	s.do("backup", "backup.json")
	old.Terminate()
	count := regexp.MustCompile(`stopped at (\d+)`).FindStringSubmatch(old.Stdout())[1]

	s.upgrade()
	rig.KeepUpWithNodes() // the node in this process has only a second to read the state
	for _, dir := range []string{"data", "restored"} {
		inherited := make(heir, 10)
		n, err := manager.New(manager.Options{
			Name: "node1@lxw", Config: config, Cookie: rig.Cookie(t, s.Read("cookie")), DataDir: s.File(dir), Shared: true, Settings: unstable.Settings{NewCluster: dir == "restored"},
			Apps:   map[string]func() manager.Application{"counter": func() manager.Application { return inherited }},
			Logger: slog.New(slog.DiscardHandler),
		})
		rig.Check(t, err)
		ctx, stop := context.WithCancel(t.Context())
		ended := make(chan manager.Exit, 1)
		go func() { ended <- n.Run(ctx) }()
		if dir == "restored" {
			s.do("restore", "backup.json")
		}
		s.do("start", "counter", "--on", "node1@lxw")
		if got := <-inherited; got != count+strings.Repeat("x", size-len(count)) {
			t.Errorf("%s: the app has inherited %d bytes %.10q, want the count %s", dir, len(got), got, count)
		}
		if record := s.records()["app.counter"]; strings.Contains(record, "payload") {
			t.Errorf("%s: the record still has the state: %.200s", dir, record)
		}
		stop()
		<-ended
	}
}
