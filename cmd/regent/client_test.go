package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/goleak"

	"github.com/regent/regent/bus"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/cmd/regent/internal/nodefile"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/ownprocess"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/testcookie"
)

// cluster is a real NATS server with fake nodes that give prepared answers.
type cluster struct {
	url string

	mu     sync.Mutex
	told   []string
	answer func(n node.Name, verb string, app policy.App) error
	quorum bool
	status func(*status.Document) error // edits the answer to a status request
}

func startCluster(t *testing.T, nodes ...node.Name) *cluster {
	t.Helper()
	return startClusterWithLimit(t, server.MAX_PAYLOAD_SIZE, nodes...)
}

func startClusterWithLimit(t *testing.T, payloadMax int32, nodes ...node.Name) *cluster {
	t.Helper()
	t.Cleanup(func() { goleak.VerifyNone(t) })
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	t.Setenv("REGENT_COOKIE_FILE", "")
	s := natstest.Start(t, &server.Options{MaxPayload: payloadMax})
	c := &cluster{url: s.ClientURL(), quorum: true}
	for _, n := range nodes {
		c.serve(t, n)
	}
	return c
}

func (c *cluster) serve(t *testing.T, n node.Name) {
	t.Helper()
	conn, err := bus.Dial(t.Context(), cred.Access{Server: c.url}, bus.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(conn.Close)
	stop, err := bus.New(conn, defaultCluster, n, "agent").AnswerPings()
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(stop)
	svc, err := service.Start(service.Options{
		Conn: conn.NATS(), Cluster: defaultCluster, Node: n, Version: "1.0.0", Handle: control{c, n}.handle,
		Logger: slog.New(slog.DiscardHandler), CanWrite: func() bool { return true }, OnBusy: func() {},
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := svc.Stop(); err != nil {
			t.Error(err)
		}
	})
	if err := conn.NATS().Flush(); err != nil { // now the server knows the subscriptions
		t.Fatal(err)
	}
}

// control handles the requests to one fake node.
type control struct {
	*cluster
	node node.Name
}

func (c control) handle(ctx context.Context, call service.Call) (any, error) {
	verb := call.Verb
	request, _ := json.Marshal(call.Request)
	c.mu.Lock()
	defer c.mu.Unlock()
	if verb == service.VerbStatus {
		doc := document()
		doc.Node, doc.Quorum.OK = c.node, c.quorum
		doc.Nodes[2].State = status.NodeUp
		if c.status != nil {
			return doc, c.status(doc)
		}
		return doc, nil
	}
	c.told = append(c.told, fmt.Sprintf("%s %s %s", c.node, verb, request))
	if c.answer == nil {
		return nil, nil
	}
	err := c.answer(c.node, verb, call.App)
	if err == errBlocks {
		c.mu.Unlock()
		<-ctx.Done()
		c.mu.Lock()
	}
	return nil, err
}

// errBlocks is a marker: it makes a fake node block the request until the service stops.
var errBlocks = refuse(machine.RefuseClosing)

const hintNotLoaded = "to list the apps, run: regent apps. If you have just added the app to the files, run: regent apply"

func refuse(kind machine.RefusalKind) error { return &machine.Refusal{Kind: kind, Reason: "myapp"} }

// regent runs a command against the cluster.
func (c *cluster) regent(t *testing.T, args ...string) (code int, out, errOut string) {
	t.Helper()
	if c.url != "" {
		args = append(args, "--server", c.url)
	}
	var stdout, stderr bytes.Buffer
	began := time.Now()
	code = Main(t.Context(), args, strings.NewReader(""), &stdout, &stderr)
	text := strings.ReplaceAll(stderr.String(), warnNoCookie+"\n", "")
	if time.Since(began) >= noticeAfter { // on a busy machine any command rightly says what it waits for
		text = waitNotice.ReplaceAllString(text, "")
	}
	return code, stdout.String(), text
}

var waitNotice = regexp.MustCompile(`(?m)^(regent: waiting for |hint: press Ctrl-C to stop waiting).*\n`)

const warnNoCookie = "regent: warning: no cookie and no --creds: connecting without credentials"

func (c *cluster) heard() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	slices.Sort(c.told)
	return c.told
}

func TestStatusOverNATS(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	code, out, errOut := c.regent(t, "status", "--json")
	var doc status.Document
	if err := json.Unmarshal([]byte(out), &doc); err != nil || code != 0 || errOut != "" {
		t.Fatalf("exit %d, %v, %q, %q", code, err, out, errOut)
	}
	if doc.Schema != 1 || doc.Node != "node1@lxw" || len(doc.Apps) != 3 || len(doc.Nodes) != 3 {
		t.Errorf("document %s", out)
	}
	if _, out, _ := c.regent(t, "status"); !strings.HasPrefix(out, "cluster default, as seen by node1@lxw, quorum ok") || strings.Contains(out, "\x1b") {
		t.Errorf("status\n%s", out)
	}
	if _, out, _ := c.regent(t, "nodes"); strings.Contains(out, "admin@lxw") || !strings.Contains(out, "node2@lxw") {
		t.Errorf("nodes\n%s", out)
	}
	if _, out, _ := c.regent(t, "nodes", "--hidden", "--json"); !strings.HasPrefix(out, `{"schema":1,"nodes":[{"name":"admin@lxw"`) {
		t.Errorf("hidden nodes\n%s", out)
	}
	if _, out, _ := c.regent(t, "apps", "--json"); !strings.HasPrefix(out, `{"schema":1,"apps":[{"name":"local"`) {
		t.Errorf("apps\n%s", out)
	}
}

// The status of 300 nodes and 2000 apps fits into one NATS message only if it is compressed.
func TestStatusOfALargeCluster(t *testing.T) {
	scope.Slow(t)
	c := startCluster(t, "node1@lxw")
	c.status = func(doc *status.Document) error { enlarge(doc, 300, 2000); return nil }
	conn, err := bus.Dial(t.Context(), cred.Access{Server: c.url}, bus.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	doc, err := service.Client{Conn: conn.NATS(), Cluster: defaultCluster}.Status(t.Context(), "node1@lxw")
	if err != nil {
		t.Fatal(err)
	}
	if len(doc.Nodes) != 300 || len(doc.Apps) != 2000 {
		t.Errorf("%d nodes, %d apps", len(doc.Nodes), len(doc.Apps))
	}
}

// A busy node is slow to build a status that is larger than one message.
func TestCommandWaitsForALargeStatus(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startClusterWithLimit(t, 64<<10, "node1@lxw")
	c.status = func(doc *status.Document) error {
		enlarge(doc, 30, 100)
		time.Sleep(service.AskMax)
		return nil
	}
	code, out, errOut := c.regent(t, "status", "--json")
	var doc status.Document
	if err := json.Unmarshal([]byte(out), &doc); err != nil || code != 0 || len(out) < 64<<10 || len(doc.Nodes) != 30 || len(doc.Apps) != 100 {
		t.Errorf("exit %d, %v, %d bytes, %d nodes, %d apps, %s", code, err, len(out), len(doc.Nodes), len(doc.Apps), errOut)
	}
}

func enlarge(doc *status.Document, nodes, apps int) {
	doc.Nodes, doc.Apps = nil, nil
	for i := range nodes {
		doc.Nodes = append(doc.Nodes, status.Node{Name: node.Name(fmt.Sprintf("node%d@host%d", i, i)), State: status.NodeUp, Session: policy.Session(uuid.NewString())})
	}
	for i := range apps {
		a := status.App{Name: policy.App(fmt.Sprint("app", i)), State: status.AppRunning, Epoch: policy.Epoch(i), Permitted: map[node.Name]bool{}}
		for j := range 20 {
			n := doc.Nodes[(i*7+j)%nodes].Name
			a.Nodes, a.StartedOn, a.Permitted[n] = append(a.Nodes, []node.Name{n}), append(a.StartedOn, n), true
			a.Candidates = append(a.Candidates, status.Candidate{Node: n, Standing: status.StandingPriority, Weight: i % 50})
		}
		doc.Apps = append(doc.Apps, a)
	}
}

// If a node can't give the status, the command shows the node's reason.
func TestStatusShowsTheErrorOfTheNode(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	const payloadMax = 64 << 10 // small, so that even a busy machine compresses a larger reply before the command gives up
	c := startClusterWithLimit(t, payloadMax, "node1@lxw")
	random := make([]byte, 2*payloadMax)
	_, _ = rand.Read(random) // never fails
	for want, answer := range map[string]func(*status.Document) error{
		"4: regent: status on node1@lxw: this login was revoked\n": func(*status.Document) error {
			return &service.Error{Code: service.CodeForbidden, Description: "this login was revoked"}
		},
		"1: regent: status on node1@lxw: the reply has ": func(doc *status.Document) error {
			doc.Waiting = []string{hex.EncodeToString(random)}
			return nil
		},
	} {
		c.status = answer
		for _, command := range []string{"status", "apps", "nodes"} {
			code, _, errOut := c.regent(t, command)
			if got := fmt.Sprintf("%d: %s", code, errOut); !strings.HasPrefix(got, want) {
				t.Errorf("%s: %s, want %s", command, got, want)
			}
		}
	}
}

func TestWatchEndsOnInterrupt(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	var out screens
	out.enough = func() { interrupt() }
	code := Main(ctx, []string{"status", "--watch", "--json", "--interval", "1ms", "--server", c.url}, strings.NewReader(""), &out, &bytes.Buffer{})
	if code != 0 || out.seen < 3 {
		t.Errorf("exit %d after %d screens", code, out.seen)
	}
}

// screens counts the screens that --watch writes, and signals after the third.
type screens struct {
	seen   int
	enough func()
}

func (p *screens) Write(b []byte) (int, error) {
	if p.seen++; p.seen == 3 {
		p.enough()
	}
	return len(b), nil
}

func TestCommandsReachTheirNode(t *testing.T) {
	c := startCluster(t, "node1@lxw", "node2@lxw")
	for _, tt := range []struct {
		args []string
		out  string
		told string
	}{
		{[]string{"start", "myapp", "--on", "node1@lxw"}, "myapp started at node1@lxw\n", `node1@lxw start {"app":"myapp"}`},
		{[]string{"start", "myapp", "--on", "node2@lxw", "--type", "permanent", "--timeout", "1m"}, "myapp started at node2@lxw\n", `node2@lxw start {"app":"myapp","type":"permanent"}`},
		{[]string{"stop", "myapp", "--on", "node1@lxw"}, "myapp stopped at node1@lxw\n", `node1@lxw stop {"app":"myapp"}`},
		{[]string{"takeover", "myapp", "--to", "node2@lxw"}, "myapp taken over by node2@lxw\n", `node2@lxw takeover {"app":"myapp"}`},
		{[]string{"permit", "myapp", "false", "--on", "node1@lxw"}, "myapp not permitted at node1@lxw\n", `node1@lxw permit {"app":"myapp","permitted":false}`},
		{[]string{"permit", "myapp", "true", "--on", "node1@lxw"}, "myapp permitted at node1@lxw\n", `node1@lxw permit {"app":"myapp","permitted":true}`},
	} {
		c.told = nil
		code, out, errOut := c.regent(t, tt.args...)
		if told := c.heard(); code != 0 || out != tt.out || errOut != "" || !reflect.DeepEqual(told, []string{tt.told}) {
			t.Errorf("%q: exit %d, %q, %q, told %q; want %q, told %q", tt.args, code, out, errOut, told, tt.out, tt.told)
		}
	}
}

func TestStartOfAnUnknownAppSaysHowToListTheApps(t *testing.T) {
	c := startCluster(t, "node1@lxw")
	code, _, errOut := c.regent(t, "start", "nope", "--all")
	if code != 1 || errOut != "regent: there is no app \"nope\" (not loaded)\nhint: "+hintNotLoaded+"\n" {
		t.Errorf("exit %d, %q", code, errOut)
	}
}

func TestStopWithABadReasonStopsNothing(t *testing.T) {
	c := startCluster(t, "node1@lxw")
	if code, _, errOut := c.regent(t, "stop", "myapp", "--reason", "two\nlines"); code != 2 || !strings.Contains(errOut, "one line") || len(c.told) > 0 {
		t.Errorf("exit %d, %q; told %q", code, errOut, c.told)
	}
}

func TestMisspelledAppGetsASuggestion(t *testing.T) {
	c := startCluster(t, "node1@lxw")
	c.answer = func(_ node.Name, _ string, _ policy.App) error {
		return &machine.Refusal{Kind: machine.RefuseNotLoaded}
	}
	for _, where := range []string{"--all", "--on=node1@lxw"} {
		code, _, errOut := c.regent(t, "start", "myap", where)
		if code != 1 || !strings.Contains(errOut, `there is no app "myap" (not loaded). Did you mean "myapp"?`) {
			t.Errorf("%s: exit %d, %q", where, code, errOut)
		}
	}
}

func TestRefusalsMapToExitCodes(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	for _, tt := range []struct {
		err  error
		code int
		text string
	}{
		{refuse(machine.RefuseNotStarted), 1, "regent: stop on node1@lxw: myapp is not started\n"},
		{&machine.Refusal{Kind: machine.RefuseNeedsApp, Reason: "db"}, 1, "regent: stop on node1@lxw: needed app not started: db\n"},
		{&machine.Refusal{Kind: machine.RefuseNotLoaded, Reason: "any text"}, 1, "regent: stop on node1@lxw: there is no app \"myapp\" (not loaded)\nhint: " + hintNotLoaded + "\n"},
		{&machine.Refusal{Kind: machine.RefuseNotRunning, Reason: "myapp runs nowhere. Start it"}, 1,
			"regent: stop on node1@lxw: myapp runs nowhere. Start it\n"},
		{refuse(machine.RefuseBadType), 2, "regent: stop on node1@lxw: bad type: myapp\n"},
		{&service.Error{Code: service.CodeInternal, Description: "oops"}, 1, "regent: stop on node1@lxw: oops\n"},
	} {
		c.answer = func(node.Name, string, policy.App) error { return tt.err }
		code, _, errOut := c.regent(t, "stop", "myapp", "--on", "node1@lxw")
		if code != tt.code || errOut != tt.text {
			t.Errorf("%v: exit %d, %q; want %d, %q", tt.err, code, errOut, tt.code, tt.text)
		}
	}
	if code, _, errOut := c.regent(t, "stop", "myapp", "--on", "node9@lxw"); code != 1 || !strings.HasPrefix(errOut, "regent: stop on node9@lxw: no such node is running\n") {
		t.Errorf("node that is not there: exit %d, %q", code, errOut)
	}
}

// Error 503 is temporary, so the command retries.
func TestBusyNodeIsAskedAgain(t *testing.T) {
	c := startCluster(t, "node1@lxw")
	times := 0
	c.answer = func(node.Name, string, policy.App) error {
		if times++; times < 3 {
			return &service.Error{Code: service.CodeUnavailable, Description: "no quorum"}
		}
		return nil
	}
	if code, _, errOut := c.regent(t, "start", "myapp", "--on", "node1@lxw"); code != 0 || times != 3 {
		t.Errorf("exit %d, %q after %d times", code, errOut, times)
	}
}

func TestTimeoutSaysWhetherThereWasAQuorum(t *testing.T) {
	scope.Slow(t)
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	var started, statuses atomic.Int32
	c.answer = func(node.Name, string, policy.App) error { started.Add(1); return errBlocks }
	c.status = func(*status.Document) error { statuses.Add(1); return nil }
	// The time must end while the command waits. When it asks for the status again, it has read the first answer.
	start := func() (code int, errOut string) {
		for limit := 1500 * time.Millisecond; limit < time.Minute; limit *= 2 {
			started.Store(0)
			statuses.Store(0)
			if code, _, errOut = c.regent(t, "start", "myapp", "--on", "node1@lxw", "--timeout", limit.String()); started.Load() > 0 && statuses.Load() > 1 {
				return code, strings.ReplaceAll(errOut, limit.String(), "LIMIT")
			}
		}
		return code, errOut
	}
	if code, errOut := start(); code != 1 || !strings.HasPrefix(errOut, "regent: start on node1@lxw: not done in time (LIMIT)\nhint: the cluster may keep working on this command") {
		t.Errorf("with a quorum: exit %d, %q", code, errOut)
	}
	c.mu.Lock()
	c.quorum = false
	c.mu.Unlock()
	if code, errOut := start(); code != 5 || !strings.HasPrefix(errOut, "regent: start on node1@lxw: no quorum: not done in time (LIMIT)\n") {
		t.Errorf("without a quorum: exit %d, %q", code, errOut)
	}
}

// Without --on, a command goes to the node on this machine. There must be exactly one such node.
func TestCommandDefaultsToTheOnlyLocalNode(t *testing.T) {
	c := startCluster(t, "node1@lxw", "node2@lxw")
	if code, _, errOut := c.regent(t, "permit", "myapp", "true"); code != 2 || !strings.Contains(errOut, "hint: choose a node with --on NODE") {
		t.Errorf("no node here: exit %d, %q", code, errOut)
	}
	here := func(n node.Name, cluster string) {
		t.Helper()
		remove, err := nodefile.Write(nodefile.File{Node: n, Cluster: cluster, URL: c.url})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(remove)
	}
	here("node2@lxw", defaultCluster)
	here("node3@lxw", "blue")
	if code, out, errOut := c.regent(t, "permit", "myapp", "true"); code != 0 || out != "myapp permitted at node2@lxw\n" {
		t.Errorf("one node here: exit %d, %q, %q", code, out, errOut)
	}
	if _, out, _ := c.regent(t, "status"); !strings.HasPrefix(out, "cluster default, as seen by node2@lxw") {
		t.Errorf("status from another than the local node\n%s", out)
	}
	here("node1@lxw", defaultCluster)
	if code, _, errOut := c.regent(t, "permit", "myapp", "true"); code != 2 || !strings.HasPrefix(errOut, "regent: permit: several nodes run on this machine: node1@lxw, node2@lxw\n") {
		t.Errorf("two nodes here: exit %d, %q", code, errOut)
	}
}

// The node file first names a server that never answers. The node changes it while the command tries that server.
func TestCommandFollowsTheLocalNodeToAnotherServer(t *testing.T) {
	if ownprocess.Done(t) {
		return
	}
	c := startCluster(t, "node1@lxw")
	t.Setenv("NATS_URL", "")
	t.Setenv("REGENT_COOKIE", testcookie.Of("client"))
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	name := func(url string) {
		remove, err := nodefile.Write(nodefile.File{Node: "node1@lxw", Cluster: defaultCluster, URL: url})
		if err != nil {
			t.Error(err)
			return
		}
		t.Cleanup(remove)
	}
	name("nats://" + silent.Addr().String())
	live, done := c.url, make(chan struct{})
	go func() {
		defer close(done)
		if conn, err := silent.Accept(); err == nil {
			t.Cleanup(func() { _ = conn.Close() })
			_ = os.Unsetenv("REGENT_COOKIE") // the keys of a weak cookie take seconds, so the command may derive them only once
			name(live)
		}
	}()
	c.url = "" // only the node file has the URL
	if code, out, errOut := c.regent(t, "status"); code != 0 {
		t.Errorf("exit %d, %q, %q", code, out, errOut)
	}
	_ = silent.Close()
	<-done
}

// Without flags and NATS_URL, a command finds the cluster through the node file. The command then needs
// a cookie.
func TestCommandFindsClusterThroughNodeFile(t *testing.T) {
	c := startCluster(t, "node1@lxw")
	t.Setenv("NATS_URL", "")
	remove, err := nodefile.Write(nodefile.File{Node: "node1@lxw", Cluster: defaultCluster, URL: c.url})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(remove)
	url := c.url
	c.url = "" // only the node file has the URL
	if code, _, errOut := c.regent(t, "status"); code != 2 || !strings.Contains(errOut, "file does not exist") {
		t.Errorf("without a cookie: exit %d, %q", code, errOut)
	}
	t.Setenv("REGENT_COOKIE", testcookie.Of("client"))
	code, out, errOut := c.regent(t, "status")
	if code != 0 || !strings.HasPrefix(out, "cluster default") || errOut != "" {
		t.Errorf("exit %d, %q, %q", code, out, errOut)
	}
	if _, _, errOut := c.regent(t, "status", "--server", url); strings.Count(errOut, "the server gets no credentials") != 1 {
		t.Errorf("a named server gets no warning: %q", errOut)
	}
}

// A node in a container names a cookie file that only it can see.
func TestCommandWithoutCookieSkipsANodeWhoseCookieItCannotSee(t *testing.T) {
	c := startCluster(t, "node1@lxw")
	t.Setenv("NATS_URL", "")
	url, cookie := c.url, filepath.Join(t.TempDir(), "cookie")
	here := func(n node.Name, cookie string) {
		remove, err := nodefile.Write(nodefile.File{Node: n, Cluster: defaultCluster, URL: url, Cookie: cookie})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(remove)
	}
	c.url = "" // only the node files have the URL
	here("inside@lxw", cookie+".unseen")
	if code, _, errOut := c.regent(t, "status"); code != exitNoCluster || !strings.Contains(errOut, "inside@lxw may run in a container") {
		t.Errorf("only that node: exit %d, %q", code, errOut)
	}
	if err := os.WriteFile(cookie, []byte(testcookie.Of("client")), 0o600); err != nil {
		t.Fatal(err)
	}
	if code, _, errOut := c.regent(t, "status", "--cookie-file", cookie); code != 0 {
		t.Errorf("with a copy of the cookie: exit %d, %q", code, errOut)
	}
	here("node1@lxw", cookie)
	if code, out, errOut := c.regent(t, "permit", "myapp", "true"); code != 0 || out != "myapp permitted at node1@lxw\n" {
		t.Errorf("beside a usual node: exit %d, %q, %q", code, out, errOut)
	}
}

func TestBadCredentialsGiveErrorAndExitCode(t *testing.T) {
	t.Cleanup(func() { goleak.VerifyNone(t) })
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_RUNTIME_DIR", t.TempDir())
	t.Setenv("TMPDIR", t.TempDir())
	s := natstest.Start(t, &server.Options{Authorization: "token"})
	c := &cluster{url: s.ClientURL()}
	if code, _, errOut := c.regent(t, "status"); code != 4 || !strings.HasPrefix(errOut, "regent: connect: refused by the NATS server: ") {
		t.Errorf("exit %d, %q", code, errOut)
	}
	if code, _, errOut := c.regent(t, "status", "--creds", "missing"); code != 2 || !strings.HasPrefix(errOut, "regent: invalid credentials: credentials file missing: ") {
		t.Errorf("no credentials file: exit %d, %q", code, errOut)
	}
}
