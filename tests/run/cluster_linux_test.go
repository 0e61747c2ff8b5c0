package run

import (
	"fmt"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/internal/host/listener"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

// withCookie makes the world use a cookie instead of the shared NATS.
func (w *world) withCookie() {
	w.Env, w.run = append(w.Env, "NATS_URL=", "NAME=solo"), runLine("solo")
	w.must("regent cookie init")
}

// startNode starts a cluster of one node, with a distributed app and a local app.
func (w *world) startNode() {
	w.withCookie()
	addrs := port.Addrs(w, 2)
	w.write("cluster.yaml", fmt.Sprintf(`servers: [n1@here]
hosts: {here: 127.0.0.1}
addresses: {n1@here: {client: %q, cluster: %q}}
distributed: [{app: web, nodes: [n1@here]}]
apps: {web: {command: [sleep, "1000"]}, local: {command: [sleep, "1000"]}}
`, addrs[0], addrs[1])+rig.LongLease)
	w.start("regent node --sname n1@here --config cluster.yaml --new-cluster").says("node_up")
	w.shows("regent status", "quorum ok")
}

// peers returns a value for --peers. Nobody uses the ports below those of package port.
func (w *world) peers() string {
	var peers []string
	for len(peers) < 3 {
		if p := port.Free(w, 1)[0]; p < 14000 {
			peers = append(peers, fmt.Sprint("127.0.0.1:", p-2000))
		}
	}
	return strings.Join(peers, ",")
}

// checkViews kills the owner, and checks what the commands show with each of the logins.
func (w *world) checkViews(logins ...string) {
	w.Helper()
	owner, standby, _ := w.pair("-- ./app")
	for _, login := range logins {
		w.shows("regent status"+login, "solo +running +"+owner.name()+".*regent run, 1 standby")
		w.shows("regent why solo"+login, owner.name()+`\S+ +runs it\s+`+standby.name()+`\S+ +stands by`)
	}
	owner.Signal(syscall.SIGKILL)
	w.started(2)
	for _, login := range logins {
		w.shows("regent why solo"+login, "(?s)solo runs on "+standby.name()+".*failover from "+owner.name()+".*proved by its warden")
		w.shows("regent events --app solo"+login, "(?s)app_started +solo +"+owner.name()+".*failover +solo +"+standby.name())
	}
	standby.Signal(syscall.SIGTERM)
	for _, login := range logins {
		w.shows("regent why solo"+login, "(?s)solo does not run.*was ended by SIGTERM")
	}
	w.shows("regent verify", "(?s)no violation.*2 claims, 2 instances.*1 judged exactly")
}

func TestViewsWithoutNodes(t *testing.T) {
	w := newWorld(t)
	w.ownNATS(server.Options{JetStream: true})
	w.Env = append(w.Env, "NAME=solo")
	w.checkViews("")
}

func TestViewsWithANode(t *testing.T) {
	w := newWorld(t)
	w.startNode()
	w.shows("regent cookie creds --role viewer --name viewer", "")
	w.checkViews("", " --creds viewer")
	w.start(w.run+"--creds viewer -- ./app").exits(125, "needs the cookie")
}

func TestAppsAndSingletonsKeepTheirNamesApart(t *testing.T) {
	w := newWorld(t)
	w.startNode()
	for _, name := range []string{"web", "local"} {
		w.start(runLine(name)+"-- ./app").exits(125, name+" is an app in the configuration of the cluster, on n1@here")
	}
	owner := w.start(w.run + "-- ./app")
	w.started(1)
	config := w.read("cluster.yaml")
	w.write("cluster.yaml", strings.ReplaceAll(config, "web", "solo"))
	w.start("regent config apply cluster.yaml").exits(1, "solo already runs under regent run, on "+owner.name())
	w.write("cluster.yaml", strings.ReplaceAll(config, "local", "solo"))
	w.must("regent reload --yes")
	w.start("regent start solo").exits(1, "solo already runs under regent run, on "+owner.name())
}

func TestCookieRotation(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.startNode()
	owner, _, _ := w.pair("-- ./app")
	w.must("regent cookie init --cookie-file .regent.cookie.next")
	w.must("regent cookie rotate")
	w.must("mv -f .regent.cookie.next .regent.cookie")
	w.keepsRunning(1)
	owner.Signal(syscall.SIGKILL)
	w.started(2)
	w.shows("regent events", "proved by its warden")
}

func TestPeers(t *testing.T) {
	w := newWorld(t)
	w.withCookie()
	if *long { // the default lease needs a quiet machine
		w.run = "regent run solo "
	}
	line := w.run + "--peers " + w.peers() + " -- ./app"
	for range 3 {
		w.start(line)
	}
	w.started(1)
	w.shows("regent status", `(?s)3 servers.*regent run, 2 standbys`)
	w.start(w.run+"--once -- true").exits(125, "uses the cluster of another")
	w.ownerOf(w.started(1)).Signal(syscall.SIGKILL)
	second := w.started(2)

	// One voter of three is no majority. The next candidate takes a free seat, and finds the data of that voter.
	owner := w.ownerOf(second)
	owner.Signal(syscall.SIGKILL)
	w.awaitEnd(second.pid)
	w.start(line)
	w.started(3)
	w.shows("regent verify", "no violation")
}

// The first start needs all peers, so one that is slow must not give up.
func TestPeerWaitsForItsOwnVoter(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.withCookie()
	peers := w.peers()
	line := w.run + "--peers " + peers + " -- ./app"
	var silent []net.Listener // the second and the third peer accept connections, and never greet
	for _, address := range strings.Split(peers, ",")[1:] {
		l, err := net.Listen("tcp", address)
		rig.Check(t, err)
		silent = append(silent, l)
	}
	slow := w.start(line)
	rig.Check(t, silent[0].(*net.TCPListener).SetDeadline(time.Now().Add(wait.Patience)))
	attempt, err := silent[0].Accept()
	rig.Check(t, err)
	slow.Signal(syscall.SIGSTOP)
	time.Sleep(10 * time.Second) // the limit of other candidates
	slow.Signal(syscall.SIGCONT)
	rig.Check(t, attempt.Close(), listener.Close(silent[0]), listener.Close(silent[1]))
	w.start(line)
	w.start(line)
	w.started(1)
	w.shows("regent status", "regent run, 2 standbys")
}

func TestStandbysKeepVotingWhileTheCommandCleansUp(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.withCookie()
	w.write("slow", fmt.Sprintf("#!/bin/sh\ntrap 'sleep %v; echo cleaned >done; exit 0' TERM\necho $$ >pid\nwhile :; do sleep 0.1; done\n", (lease+lease/4).Seconds()))
	line := w.run + "--peers " + w.peers() + " -- ./slow"
	peers := []*process{w.start(line), w.start(line), w.start(line)}
	w.shows("regent status", "regent run, 2 standbys")
	wait.For(w.T, "the command runs", func() bool { return w.read("pid") != "" })
	for _, p := range peers {
		p.Signal(syscall.SIGTERM)
	}
	var codes []int
	for _, p := range peers {
		codes = append(codes, p.Wait())
	}
	if slices.Sort(codes); !slices.Equal(codes, []int{0, 143, 143}) || w.read("done") == "" {
		t.Errorf("the peers have ended with %v, and the command has written %q", codes, w.read("done"))
	}
}

func TestJobEndsIfItsPeersAreGone(t *testing.T) {
	if !*long {
		t.Skip("SKIPPED: waits half a minute: make long")
	}
	w := newWorld(t)
	w.withCookie()
	w.start(w.run+"--once --window 1s --peers "+w.peers()+" -- ./app").exits(125, "the job has not run here")
}

// TestDocumentedLines starts each "regent run" of the pages three times, with the lease of the tests. Then it runs the other commands.
func TestDocumentedLines(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	find := func(page, pattern string) []string {
		text, err := os.ReadFile("../../" + page)
		check(err)
		lines := regexp.MustCompile("(?m)^"+pattern+".*").FindAllString(string(text), -1)
		if len(lines) == 0 {
			t.Fatalf("%s has no line that begins with %q", page, pattern)
		}
		return lines
	}
	runs := slices.Compact(slices.Sorted(slices.Values(append(find("docs/run.md", "regent run "), find("README.md", "regent run ")...))))
	views := find("docs/run.md", "regent (status|why|events|verify)")
	for _, line := range runs {
		name := strings.Fields(line)[2]
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			line = strings.Replace(line, "regent run "+name+" ", runLine(name), 1)
			if strings.Contains(line, "--peers") {
				w.withCookie()
				line = regexp.MustCompile(`--peers \S+`).ReplaceAllLiteralString(line, "--peers "+w.peers())
			} else {
				w.startNode()
			}
			_, command, _ := strings.Cut(line, " -- ")
			if strings.Contains(line, "--once") || strings.Contains(line, "--or-skip") {
				w.write(strings.Fields(command)[0], "#!/bin/sh\nexec ./app '' exit\n")
				w.together(line, 0, 75, 75)
			} else {
				w.write(strings.Fields(command)[0], "#!/bin/sh\nexec ./app\n")
				for range 3 {
					w.start(line)
				}
				w.started(1)
				w.shows("regent status", name+" +running .* 2 standbys")
			}
			for _, view := range views {
				if !strings.HasPrefix(view, "regent why") || strings.HasSuffix(view, " "+name) {
					w.shows(view, name)
				}
			}
			w.started(1)
		})
	}
}
