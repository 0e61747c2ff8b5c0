//go:build linux

package integration

import (
	"encoding/pem"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// An app starts slowly, becomes unhealthy and is restarted. Then its node is killed during a check.
func TestReadyAndHealthChecks(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Write("sockets", "")
	m.Write("checks", "")
	m.Write("check.sh", "")
	client := m.Configure("one.yaml", oneNode+`
apps:
  myapp:
    command: [sh, -c, "echo $NOTIFY_SOCKET >>sockets; exec sleep 1000"]
    ready: notify
    start_timeout: 10m
    health: {exec: [sh, check.sh], interval: 100ms, timeout: 10m, retries: 2}`, "node1@lxw")["node1@lxw"]
	node := m.beginNode1("--start", "myapp")
	notify := func(instance int, message string) {
		wait.For(t, "the app runs", func() bool { return strings.Count(m.Read("sockets"), "\n") > instance })
		conn, err := net.Dial("unixgram", strings.Split(m.Read("sockets"), "\n")[instance])
		if err != nil {
			t.Fatal(err)
		}
		_, _ = conn.Write([]byte(message))
		_ = conn.Close()
	}
	shows := func(state, text string) {
		m.Until(state+", "+text, client, func(d manager.ClusterStatus) bool {
			return string(d.Apps[0].State) == state && d.Apps[0].StatusText == ""
		})
		wait.For(t, "why says "+text, func() bool { return strings.Contains(m.Run("why", "myapp").Out, "myapp on node1@lxw says: "+text) })
	}

	notify(0, "STATUS=loading")
	shows("starting", "loading")
	for _, command := range [][]string{{"status"}, {"why", "myapp"}} {
		wait.For(t, command[0]+" shows the check", func() bool {
			return strings.Contains(m.Run(command...).Out, "has not sent READY=1")
		})
	}
	notify(0, "READY=1\nSTATUS=serving")
	shows("running", "serving")

	m.Write("check.sh", "echo stuck; exit 1")
	m.awaitEvent(client, "app_exited", "health check failed (2 of 2): exit status 1")
	notify(1, "STATUS=again")
	shows("starting", "again")
	if why := m.Must("why", "myapp"); !strings.Contains(why, "last lines of its check: stuck") {
		t.Errorf("after the restart:\n%s", why)
	}

	m.Write("check.sh", "sleep 1000 & echo $! >>checks; wait")
	notify(1, "READY=1")
	var pid int
	wait.For(t, "a check hangs", func() bool { _, err := fmt.Sscan(m.Read("checks"), &pid); return err == nil })
	node.Kill()
	wait.For(t, "the check ends with the node", func() bool { return !alive(pid) })
}

// startFails starts myapp, which runs into its start_timeout. The node may still be booting, or may still
// count as failed after the last start.
func (m *host) startFails() {
	m.T.Helper()
	expected := regexp.MustCompile("start_timeout|runs as soon as a node can run it")
	if r := m.Run("start", "myapp"); !rig.IsUnavailable(r.ErrOut) && !expected.MatchString(r.ErrOut) {
		m.T.Fatalf("regent start: %+v", r)
	}
}

func TestStartTimeoutQuotesTheLastLines(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Configure("one.yaml", oneNode+`
apps:
  myapp: {command: [sh, -c, "echo no database; exec sleep 1000"], ready: notify, start_timeout: 500ms}`, "node1@lxw")
	m.beginNode1()
	wait.For(t, "why has the last lines", func() bool {
		m.startFails() // on a busy machine, the timeout may come before the first line
		why := m.Run("why", "myapp").Out
		return strings.Contains(why, "(start_timeout): not ready: the app has not sent READY=1") && strings.Contains(why, "last lines: no database")
	})
}

func TestAppAsksForMoreTimeToStart(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	m.Write("socket", "")
	m.Configure("one.yaml", oneNode+`
apps:
  myapp: {command: [sh, -c, "echo $NOTIFY_SOCKET >socket; exec sleep 1000"], ready: notify, start_timeout: 500ms}`, "node1@lxw")
	m.beginNode1()
	go func() {
		for last := ""; t.Context().Err() == nil; time.Sleep(10 * time.Millisecond) {
			socket, _ := os.ReadFile(m.File("socket"))
			if conn, err := net.Dial("unixgram", strings.TrimSpace(string(socket))); err == nil {
				if last != string(socket) {
					_, _ = conn.Write([]byte("EXTEND_TIMEOUT_USEC=1000000"))
				}
				last, _ = string(socket), conn.Close()
			}
		}
	}()
	wait.For(t, "a start fails only after a second", func() bool {
		m.startFails() // on a busy machine, the timeout may come before the message
		return regexp.MustCompile(`not complete after [\d.]+s `).MatchString(m.Run("status").Out)
	})
}

func TestHTTPSCheckFindsItsCAInTheDirectoryOfTheApp(t *testing.T) {
	t.Parallel()
	m := newHost(t)
	server := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(server.Close)
	dir := t.TempDir()
	if err := os.WriteFile(dir+"/ca.pem", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	client := m.Configure("one.yaml", oneNode+fmt.Sprintf(`
apps:
  myapp: {command: [sleep, "1000"], dir: %q, ready: {http: %q, ca_file: ca.pem}}`, dir, server.URL), "node1@lxw")["node1@lxw"]
	m.beginNode1("--start", "myapp")
	m.Until("the app is ready", client, func(d manager.ClusterStatus) bool { return d.Apps[0].State == "running" })
}
