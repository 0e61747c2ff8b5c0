//go:build linux

package integration

import (
	"archive/tar"
	"compress/gzip"
	"io"
	"os"
	"strings"
	"testing"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// report runs "regent report" and returns the unpacked files. It fails the test if a secret is in a file,
// in a file's name, or in the command's output.
func (m *host) report(args ...string) map[string]string {
	m.T.Helper()
	r := m.Run(append([]string{"report", "r.tar.gz"}, args...)...)
	info, err := os.Stat(m.File("r.tar.gz"))
	if r.Code != 0 || err != nil || info.Mode().Perm() != 0o600 {
		m.T.Fatalf("report %v: %+v, %v, %v", args, r, info, err)
	}
	zip, err := gzip.NewReader(strings.NewReader(m.Read("r.tar.gz")))
	if err != nil {
		m.T.Fatal(err)
	}
	files := map[string]string{"output": r.Out}
	for archive := tar.NewReader(zip); ; {
		header, err := archive.Next()
		if err == io.EOF {
			break
		} else if err != nil {
			m.T.Fatal(err)
		}
		text, _ := io.ReadAll(archive) // Next reports the error
		files[strings.TrimPrefix(header.Name, "regent-report/")] = string(text)
	}
	for name, text := range files {
		for _, secret := range []string{"SECRET", strings.TrimSpace(m.Read("cookie")), "PRIVATE KEY", "NKEY SEED"} {
			if strings.Contains(name+text, secret) {
				m.T.Errorf("report %v: %s has the secret %q:\n%s", args, name, secret, text)
			}
		}
	}
	m.T.Logf("report %v:\n%s", args, files["output"])
	return files
}

func reportHas(t *testing.T, files, want map[string]string) {
	t.Helper()
	for name, text := range want {
		if !strings.Contains(files[name], text) {
			t.Errorf("%s lacks %q:\n%s", name, text, files[name])
		}
	}
}

const appsWithSecrets = `
distributed:
  - {app: myapp, nodes: [node1@lxw, node2@lxw, node3@lxw]}
  - {app: crasher, nodes: [node1@lxw]}
  - {app: phased, nodes: [node1@lxw]}
  - {app: unfit, nodes: [node1@lxw]}
  - {app: unreached, nodes: [node1@lxw]}
application_env: {myapp: {password: SECRET-setting}}
cookies: {far@away: {file: cookie, server: "tls://user:SECRET-url@127.0.0.1:1"}}
apps:
  myapp:
    command: [/bin/sh, -c, "echo SECRET-output; exec sleep 1000", SECRET-argument]
    env: {PASSWORD: SECRET-env}
    args: {SECRET-key: [SECRET-args]}
    health: {exec: [/bin/sh, -c, "echo SECRET-check; exit 1"], interval: 100ms, retries: 1000}
    cleanup: [/bin/true, SECRET-cleanup]
  crasher:
    command: [/bin/sh, -c, "echo $PASSWORD $REGENT_ARGS $INHERITED >&2; exit 3"]
    env: {PASSWORD: SECRET-printed}
    args: SECRET-printed-args
    restart: {max: 0}
  phased: {command: [sleep, "1000"], start_phases: [{connect: SECRET-phase}]}
  unfit: {command: [sleep, "1000"], eligible: {exec: [/bin/sh, -c, "echo SECRET-eligible; exit 1"], interval: 200ms}}
  unreached: {command: [sleep, "1000"], eligible: {http: "http://127.0.0.1:1/SECRET-path?token=SECRET-query", interval: 200ms}}
  oneliner:
    command: ["/no/such/program --password=SECRET-line"]
    ready: {http: "http://user:SECRET-http@127.0.0.1:1/SECRET-path?token=SECRET-query"}
`

func TestReportHasNoSecrets(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	m := newHost(t)
	m.Env = append(m.Env, "INHERITED=SECRET-inherited")
	clients := m.Configure("three.yaml", "# SECRET-comment\n"+outlastingLease+appsWithSecrets, three...)
	var nodes []*rig.Process
	for _, n := range three {
		nodes = append(nodes, m.Begin("node", "--sname", n, "--config", "three.yaml", "--start", "myapp", "--start", "crasher", "--start", "unfit", "--start", "unreached"))
	}
	at := clients["node1@lxw"]
	m.UntilAll("the nodes are up", clients, func(d manager.ClusterStatus) bool { return d.Quorum.OK && len(d.Quorum.Up) == 3 })
	m.awaitEvent(at, "app_", "with status 3")
	m.Run("start", "oneliner", "--on", "node1@lxw")
	m.Run("rpc", "node1@lxw", "echo", "SECRET-rpc")
	wait.For(t, "the logs have secrets", func() bool {
		out := m.Run("why", "crasher").Out + m.Run("why", "myapp").Out + m.Run("why", "unfit").Out
		return strings.Contains(out, "SECRET-printed") && strings.Contains(out, "SECRET-check") && strings.Contains(out, "SECRET-eligible")
	})

	files := m.report()
	reportHas(t, files, map[string]string{
		"output": "wrote r.tar.gz", "README.txt": "Left out", "version.json": "0.8.0", "host.json": "linux", "status.txt": "myapp",
		"status/node3@lxw.json": `"node": "node3@lxw"`, "machines/node2@lxw.json": "free_bytes", "why/crasher.txt": "with status 3",
		"doctor.txt": "quorum", "events.txt": "app_started", "events.jsonl": `"claimed"`, "verify.txt": "no violation",
		"specification.yaml": "crasher", "config/node1@lxw.yaml": `PASSWORD: "(removed)"`,
	})
	m.prints("cookie", "creds", "--role", "viewer", "--name", "vera", "--dir", "vera")
	reportHas(t, m.report("--creds", "vera"), map[string]string{"machines/node2@lxw.json": "free_bytes", "output": "this needs the role admin"})
	m.Fails(4, []string{"needs the role admin"}, "voters", "node1@lxw", "--creds", "vera")

	nodes[1].Kill()
	nodes[2].Kill()
	m.awaitNoQuorum(at)
	wait.For(t, "the report has events from the files of node1", func() bool { // the command waits only a second for them
		files = m.report()
		return strings.Contains(files["events.txt"], "app_started")
	})
	reportHas(t, files, map[string]string{
		"status/node1@lxw.json": "myapp", "why/myapp.txt": "myapp",
		"events.txt": "app_started", "verify.txt": "INCOMPLETE", "doctor.txt": "no quorum", "README.txt": "Missing:",
	})

	nodes[0].Kill()
	reportHas(t, m.report("--config", "three.yaml"), map[string]string{"config/given.yaml": "/bin/sh", "output": "no node of cluster", "doctor.txt": "is missing"})
	m.Write("broken.yaml", "lease: SECRET-typo\napps: {a: {command: [x], health: {http: SECRET-nourl}}}")
	reportHas(t, m.report("--config", "broken.yaml", "--server", "nats://user:SECRET-flag@127.0.0.1:1", "--timeout", "1s"), map[string]string{"README.txt": "broken.yaml:1:"})
	m.Write("unknown.yaml", "SECRET-key: SECRET-value\napps: {a: {command: [x], password: SECRET-value}}")
	reportHas(t, m.report("--config", "unknown.yaml"), map[string]string{"README.txt": "unknown.yaml:1:"})
	m.Write("sys.config", `[{kernel, [{unknown, "SECRET"}]}, {db, [{login, {'SECRET', <<"SECRET">>}}]},
		{regent, [{apps, [{a, [{command, ["x", "$SECRET"]}, {eligible, [{exec, ["probe", "SECRET"]}]}]}]}]}].`)
	reportHas(t, m.report("--config", "sys.config"), map[string]string{"config/given.yaml": `[probe, "(removed)"]`})
	m.Fails(1, []string{"three.yaml exists and is not a report"}, "report", "three.yaml")
}
