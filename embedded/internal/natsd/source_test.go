package natsd

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
)

// If a test of this package fails after an upgrade of nats-server, follow docs/dev/nats-server.md.

// sourceIn returns the Go files of a directory, without tests, as one text.
func sourceIn(dir string) (string, error) {
	var all strings.Builder
	files, _ := filepath.Glob(filepath.Join(dir, "*.go"))
	for _, file := range files {
		if !strings.HasSuffix(file, "_test.go") {
			text, err := os.ReadFile(file)
			if err != nil {
				return "", err
			}
			all.Write(text)
		}
	}
	return all.String(), nil
}

var readServerSource = sync.OnceValues(func() (string, error) {
	dir, err := exec.Command("go", "list", "-f", "{{.Dir}}", module+"/server").Output()
	if err != nil {
		return "", err
	}
	return sourceIn(strings.TrimSpace(string(dir)))
})

func sourceHas(t *testing.T, text string) {
	t.Helper()
	source, err := readServerSource()
	if err != nil {
		t.Fatal(err)
	}
	if !strings.Contains(source, text) {
		t.Errorf("nats-server %s no longer has: %s", server.VERSION, text)
	}
}

func TestTheLinkedServerFits(t *testing.T) {
	if err := Check(); err != nil {
		t.Fatal(err)
	}
}

func TestOtherServersAreRefused(t *testing.T) {
	for _, version := range Tested {
		if err := check(version, fields); err != nil {
			t.Error(err)
		}
	}
	newest := Tested[len(Tested)-1]
	pin := "go get " + module + "@v" + newest
	for _, version := range []string{"2.15.2", newest + "0", newest + "-dev", "2.99.0", "3.0.0", ""} {
		if err := check(version, fields); err == nil || !strings.Contains(err.Error(), "nats-server "+version+",") || !strings.Contains(err.Error(), pin) {
			t.Errorf("%q: %v", version, err)
		}
	}
	// A fork may keep the version.
	for path, want := range map[string]string{"Server.js.mu": "sync.Mutex", "Server.js.gone": "int", "Server.listener.below": "int"} {
		changed := maps.Clone(fields)
		changed[path] = want
		if err := check(newest, changed); err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), pin) {
			t.Errorf("%s: %v", path, err)
		}
	}
}

func TestVoterNeeds64Bits(t *testing.T) {
	if err := checkWordSize(32); err == nil || !strings.Contains(err.Error(), "32-bit") || !strings.Contains(err.Error(), "arm64") {
		t.Errorf("32 bits: %v", err)
	}
	if err := checkWordSize(64); err != nil {
		t.Error(err)
	}
}

// The linker compares only names.
func TestLinkedDeclarationsAreUnchanged(t *testing.T) {
	declarations := map[string]string{
		"(*Account).lookupStream":               "func (a *Account) lookupStream(name string) (*stream, error) {",
		"(*Server).createRoute":                 "func (s *Server) createRoute(conn net.Conn, rURL *url.URL, rtype RouteType, gossipMode byte, accName string) *client {",
		"(*Server).forEachRoute":                "func (s *Server) forEachRoute(f func(r *client)) {",
		"(*Server).getJetStream":                "func (s *Server) getJetStream() *jetStream {",
		"(*Server).lookupRaftNode":              "func (s *Server) lookupRaftNode(group string) RaftNode {",
		"(*Server).registerAccount":             "func (s *Server) registerAccount(acc *Account) *Account {",
		"(*Server).removeRoute":                 "func (s *Server) removeRoute(c *client) {",
		"(*Server).updateAccountWithClaimJWT":   "func (s *Server) updateAccountWithClaimJWT(acc *Account, claimJWT string) error {",
		"(*client).reconnect":                   "func (c *client) reconnect() {",
		"(*jetStream).metaSnapshot":             "func (js *jetStream) metaSnapshot() ([]byte, int, int, error) {",
		"(*jetStream).reconcilePeerAssignments": "func (js *jetStream) reconcilePeerAssignments(peers map[string]struct{}) {",
		"(*raft).cancelCatchup":                 "func (n *raft) cancelCatchup() {",
	}
	own, err := sourceIn(".")
	if err != nil {
		t.Fatal(err)
	}
	for _, link := range regexp.MustCompile(`//go:linkname \w+ \S+/server\.(\S+)\nfunc`).FindAllStringSubmatch(own, -1) {
		if declarations[link[1]] == "" {
			t.Errorf("add the declaration of %s to this test", link[1])
		}
		sourceHas(t, declarations[link[1]])
		delete(declarations, link[1])
	}
	if len(declarations) > 0 {
		t.Errorf("no longer linked: %v", declarations)
	}
	sourceHas(t, "func (a *Account) RestoreStream(ncfg *StreamConfig, r io.Reader) (*stream, error) {")
	sourceHas(t, "LookupHost(ctx context.Context, host string) ([]string, error)")
	sourceHas(t, "`json:\"desired,omitempty\"`")
	sourceHas(t, "`json:\"members,omitempty\"`")
}

func TestTimersAreSetOnlyIfAllAreStock(t *testing.T) {
	if now := currentTiming(); now != Stock {
		t.Fatalf("nats-server %s has %+v, expected %+v", server.VERSION, now, Stock)
	}
	t.Cleanup(Stock.apply)
	wanted := Timing{1, 2, 3, 4, 5, 6, 7, 8}
	lostQuorumCheck++
	if before := currentTiming(); SetTiming(wanted) || currentTiming() != before {
		t.Errorf("unknown timers were touched: %+v", currentTiming())
	}
	Stock.apply()
	if !SetTiming(wanted) || currentTiming() != wanted {
		t.Errorf("%+v, expected %+v", currentTiming(), wanted)
	}
}

func TestRedialIsSetOnlyIfItIsStock(t *testing.T) {
	t.Cleanup(func() { routeConnectDelay, routeReconnectDelay = time.Second, time.Second })
	if !SetRedial(time.Millisecond) {
		t.Fatalf("nats-server %s has %v and %v", server.VERSION, routeConnectDelay, routeReconnectDelay)
	}
	if SetRedial(time.Minute) || routeConnectDelay != time.Millisecond || routeReconnectDelay != time.Millisecond {
		t.Errorf("%v and %v", routeConnectDelay, routeReconnectDelay)
	}
}

func TestLogTextsAreUnchanged(t *testing.T) {
	const raft, client = "RAFT [bORh4s4S - S-R3F-x] ", "10.0.0.4:1 - cid:7 - "
	sourceHas(t, `"RAFT [%s - %s] %s"`)
	sourceHas(t, `"%s - cid:%d"`)
	sourceHas(t, `"%s - rid:%d"`)
	sourceHas(t, `c.Debugf("`+unknownAccount+`", accountName, sub.subject)`)
	sourceHas(t, `s.Debugf("`+expiredAccount+`", name)`)
	about := func(kind ProblemKind, text string) Line {
		return Line{Addr: "10.0.0.4:1", Problem: Problem{kind, text}}
	}
	for _, c := range []struct {
		source, logged string // logged is "" if it equals source
		want           Line
	}{
		{"Error trying to connect to route", "", Line{Ordinary: true}},
		{"Waiting for routing to be established", "", Line{Ordinary: true}},
		{"JetStream has not established contact with a meta leader", "", Line{Ordinary: true}},
		{"Metalayer blocking snapshot", "", Line{Ordinary: true}},
		{"Catchup for stream", "", Line{Ordinary: true}},
		{"TLS certificate chain and hostname of solicited routes", "", Line{Ordinary: true}},
		{`warn("Falling behind in health check`, raft + "Falling behind in health check, processed 1 < leader index 2", Line{Ordinary: true}},
		{`warn("Health check OK`, raft + "Health check OK, no longer falling behind", Line{Ordinary: true}},
		{`n.warn("Expected first catchup entry`, raft + "Expected first catchup entry to be a snapshot", Line{Truncating: "S-R3F-x"}},
		{"JetStream cluster stream '%s > %s' has NO quorum", "JetStream cluster stream 'A > KV_b' has NO quorum, stalled", Line{Stalled: "KV_b"}},
		{"Temporary %s Accept Error", "Temporary Route Accept Error(i/o timeout), sleeping 10ms", Line{NotAccepting: true}},
		{"TLS %s handshake error: %v", "10.0.0.4:1 - rid:7 - TLS route handshake error: EOF", Line{Addr: "10.0.0.4:1", Route: true, Problem: Problem{Handshake, "EOF"}}},
		{"Publish Violation - Subject %q", client + `"U" - Publish Violation - Subject "x"`, about(Publish, `Subject "x"`)},
		{"Subscription Violation - Subject %q", client + `"U" - Subscription Violation - Subject "x"`, about(Subscription, `Subject "x"`)},
		{`"authentication error"`, client + "authentication error", about(Login, "authentication error")},
		{"active connections exceeded", client + "maximum account active connections exceeded", about(Full, "maximum account active connections exceeded")},
	} {
		sourceHas(t, c.source)
		if c.logged == "" {
			c.logged = c.source
		}
		if got := ParseLine(c.logged); got != c.want {
			t.Errorf("%s: %+v, expected %+v", c.logged, got, c.want)
		}
	}
}

func TestHealthTextsAreUnchanged(t *testing.T) {
	sourceHas(t, `"JetStream stream '%s > %s' is not current: %s"`)
	sourceHas(t, `"stream write error: %v"`)
	sourceHas(t, `"malformed or corrupt message in %s"`)
	e := server.HealthzError{Error: "JetStream stream 'A > b' is not current: stream write error: malformed or corrupt message in 1.blk"}
	if why := WhyBehind(e); !strings.HasPrefix(why, "stream write error") || !Corrupt(e) || Corrupt(server.HealthzError{Error: "stream catching up"}) {
		t.Errorf("%q, corrupt: %v", why, Corrupt(e))
	}
}
