package guide

import (
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/tests/internal/rig"
)

// Sleeper completes a file of docs/install.md with myapp, the app that other guides show in their output.
// With the key sync, its first start is on a, also if a test boots all nodes at once.
const Sleeper = `sync: {optional: [regent@a, regent@b, regent@c], timeout: 3s}
apps:
  myapp: {command: [/bin/sleep, infinity], user: nobody, nats: false, nodes: all}
`

// Cluster returns the first file of docs/install.md, with [Sleeper].
func Cluster(t testing.TB) string {
	t.Helper()
	page, err := os.ReadFile(rig.Path("docs/install.md"))
	if err != nil {
		t.Fatal(err)
	}
	_, rest, found := strings.Cut(string(page), "```yaml\n")
	if !found {
		t.Fatal("docs/install.md has no YAML")
	}
	machines, _, _ := strings.Cut(rest, "```")
	return machines + Sleeper
}
