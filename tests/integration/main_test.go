//go:build linux

package integration

import (
	"flag"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/internal/testkit/wait"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
)

func TestMain(m *testing.M) {
	manager.Main()
	flag.StringVar(&rig.Prebuilt, "regent", "", "the program to test, on a machine without Go")
	os.Exit(m.Run())
}

// host adds the steps of these tests to a host.
type host struct{ *rig.Host }

func newHost(t *testing.T) *host {
	t.Helper()
	return &host{rig.NewHost(t)}
}

// awaitEvent waits until the history has an event of this type with this text. Nodes write events
// in the background.
func (m *host) awaitEvent(client, kind, text string) {
	m.T.Helper()
	wait.For(m.T, "the history has "+kind+" with "+text, func() bool {
		lines := strings.Split(m.Run("events", "--json", "--server", "tls://"+client).Out, "\n")
		return slices.ContainsFunc(lines, func(line string) bool { return strings.Contains(line, kind) && strings.Contains(line, text) })
	})
}
