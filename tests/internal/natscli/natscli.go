// Package natscli provides the normal nats CLI for tests. It is built once and kept in the user's
// cache directory.
package natscli

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"sync"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// The version of the nats CLI for which docs/nats.md was written.
const (
	natsPackage = "github.com/nats-io/natscli/nats"
	natsVersion = "v0.5.1"
)

// unreachable matches the errors of the go command when it can't reach the
// module proxy.
var unreachable = regexp.MustCompile(`dial tcp|no such host|connection refused|i/o timeout|TLS handshake timeout|proxyconnect|network is unreachable|module lookup disabled`)

var tooEarly = regexp.MustCompile(`temporarily unavailable|deadline exceeded|no responders|timeout|no results received`)

// CameTooEarly reports whether an error of the nats CLI says that the servers were busy, or were electing a leader.
func CameTooEarly(errOut string) bool { return tooEarly.MatchString(errOut) }

// View returns the output of "nats stream view", which needs a terminal. It is "" if there is no script(1) to make one.
//
// The CLI asks its new consumer at once, and crashes on the answer 503 if the route between the servers does not know the
// consumer yet. View repeats the command after only that crash.
func View(t *testing.T, prepare func(program string, args ...string) *exec.Cmd, line string) string {
	t.Helper()
	if _, err := exec.LookPath("script"); err != nil {
		t.Log("SKIPPED: stream view needs a terminal, and there is no script(1) to make one")
		return ""
	}
	var out []byte
	var err error
	wait.For(t, "the consumer of stream view answers", func() bool {
		out, err = prepare("timeout", "90", "script", "-qec", line, "/dev/null").CombinedOutput()
		return err == nil || !bytes.Contains(out, []byte("Status: 503")) && !CameTooEarly(string(out))
	})
	if err != nil || len(out) == 0 {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return string(out)
}

var building sync.Mutex

// Path returns the path of the nats CLI. If it can't be downloaded, the test is
// skipped.
func Path(t *testing.T) string {
	t.Helper()
	cache, err := os.UserCacheDir()
	if err != nil {
		cache = os.TempDir()
	}
	dir := filepath.Join(cache, "regent-test", "natscli-"+natsVersion)
	path := filepath.Join(dir, "nats")
	building.Lock()
	defer building.Unlock()
	if _, err := os.Stat(path); err == nil {
		return path
	}
	// A test may have the priority of a node, at which the compiler would starve the commands of all other tests.
	install := exec.Command("nice", "-n", "10", "go", "install", natsPackage+"@"+natsVersion)
	install.Env = append(os.Environ(), "GOBIN="+dir)
	out, err := install.CombinedOutput()
	switch {
	case err != nil && unreachable.Match(out):
		t.Skipf("SKIPPED: the nats CLI is not here and can't be fetched: %s", bytes.TrimSpace(out))
	case err != nil:
		t.Fatalf("install the nats CLI: %v\n%s", err, out)
	}
	return path
}
