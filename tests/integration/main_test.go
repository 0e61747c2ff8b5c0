//go:build linux

package integration

import (
	"flag"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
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

// despite runs a command that changes something. It repeats the command only after a refusal that matches the pattern.
func (m *host) despite(refusal string, args ...string) {
	m.T.Helper()
	var r rig.Result
	wait.Seeing(m.T, fmt.Sprint("regent accepts ", args), func() (string, bool) {
		r = m.Run(args...)
		return r.ErrOut, r.Code == 0 || !regexp.MustCompile(refusal).MatchString(r.ErrOut)
	})
	if r.Code != 0 {
		m.T.Fatalf("regent %s: %+v", strings.Join(args, " "), r)
	}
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
