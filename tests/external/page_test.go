//go:build linux && screens

package external

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/wait"
)

// A person uses the page in a real browser. With -rewrite, the tests also make the pictures of the documentation.

func TestPageFollowsAFailover(t *testing.T) {
	t.Parallel()
	s := newShop(t).open()
	ui, link := s.ui()
	b := newBrowser(t)
	b.do("resize", "1180", "800")
	b.open(link)
	b.sees("#strip", "^All is well quorum ok: 3 of 3 voters are up 4 of 4 apps running$")
	b.sees("#a-web", "running .* next: node2@lxw within 21 s")
	if url := b.location(); url != siteOf(link)+"/" || eval[string](b, `document.cookie`) != "" {
		t.Errorf("the URL %s or a script can show a secret", url)
	}
	b.isAccessible()

	// What the person is typing survives the updates.
	b.do("focus", "#filter input")
	b.do("type", "sched")
	s.nodes["node1"].Kill()
	b.sees("#a-web b", "^node2@lxw$")
	wait.Seeing(t, "web has printed its first line on node2", func() (string, bool) { // the return of node1 stops it
		out, errOut, _ := s.run("logs", "web")
		return out + errOut, strings.Contains(out, "listening, with epoch 2")
	})
	b.sees("#strip", "needs attention.*4 of 4 apps running.*If one more voter goes down")
	b.sees("#a-web", "node1@lxw down .* no failover: the quorum would be lost")
	b.do("type", "uler")
	b.leaves("type", "\n")
	b.sees("tbody tr[id]", "^scheduler ?logs program /bin/sh running [^:]*:[^:]*:[^:]* no failover[^:]*:[^:]*$")

	s.start("node1")
	s.awaitAllWell()
	s.Write("crash-billing", "")
	s.run("restart", "billing")
	b.open(siteOf(link))
	b.sees("#strip", "billing should run, but does not")
	b.sees("tbody tr[id]", "^billing ?logs program /bin/sh (failed|backoff).* with status 3")
	b.isAccessible()
	b.click("a-billing", "billing")
	b.sees("#why", "last lines: can't open the database")
	b.open(siteOf(link))
	s.Remove(s.File("crash-billing"))
	s.must("reset", "billing")
	b.sees("#strip", "All is well")

	b.click("a-web", "web")
	b.sees("#why", "web runs on node1@lxw, epoch 3")
	b.sees("#m2", `Epoch 2 on node2@lxw .* node1@lxw is down \(proved by .*proved dead \d+ ms ?claimed \d+ ms ?started \d+ ms ?ready`)
	b.sees("#forecast #n-node1\\@lxw", "runs it web would move to node2@lxw, and be down for 2s to 21s")
	b.sees("#log", "node2@lxw listening, with epoch 2 .*node1@lxw listening, with epoch 3 .*node1@lxw served request 2")
	b.picture("app", 600)
	s.Write("say", "<script>window.hacked=1</script><img src=x> \x1b[31mred\x1b]0;title\a\u202e\n")
	b.sees("#log", "<script>window.hacked=1</script><img src=x> red\ufffd]0;title\ufffd\ufffd")
	s.Remove(s.File("say"))
	b.isAccessible()

	// A link to one moment comes from another site, as in a chat.
	b.click("m2", "proved dead")
	b.sees("tr[aria-current]", "node_down node1@lxw proved by")
	b.isAccessible()
	chat := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `<!doctype html><p id=chat><a href=%q>look</a>`, r.FormValue("link"))
	}))
	defer chat.Close()
	b.open(strings.Replace(chat.URL, "127.0.0.1", "localhost", 1) + "?link=" + strings.Replace(b.location(), "#", "%23", 1))
	b.click("chat", "look")
	b.sees("tr[aria-current]", "node_down node1@lxw")
	b.open(siteOf(link) + "/events?app=web&kind=failover&since=1h")
	b.sees("tbody", `^\S+ \S+ failover web node2@lxw epoch 2, from node1@lxw$`)

	// The page says when its picture is old.
	b.open(siteOf(link))
	s.nodes["node1"].Kill()
	s.nodes["node2"].Kill()
	b.sees("#strip", "^No quorum .*1 of 3 voters is up, 2 are needed")
	b.sees("#a-mailer", "(frozen|killed) when its lease ends")
	s.nodes["node3"].Kill()
	b.sees("#strip", "^The cluster does not answer this picture is from")
	s.start(shopNodes...)
	b.sees("#strip", "quorum ok")
	ui.Signal(syscall.SIGSTOP) // like a laptop that has slept
	b.sees("#offline", "Not live")
	b.sees("#age", `1\d s ago`)
	ui.Signal(syscall.SIGCONT)
	b.sees("#offline", "^$")
	ui.Terminate()
	b.sees("#offline", "can't reach regent")
}

func TestPageCarriesOutActions(t *testing.T) {
	t.Parallel()
	s := newShop(t).open()
	s.must("cookie", "creds", "--role", "operator", "--name", "alice", "--dir", "alice")
	_, link := s.ui("--creds", "alice")
	site, b := siteOf(link), newBrowser(t)
	b.do("resize", "1180", "800")
	b.open(link)

	b.leaves("drag", "#a-web b", `#a-web a[href$="node3@lxw"]`)
	b.sees("#confirm", `Move web to node3@lxw\? .*web stops on node1@lxw`)
	b.isAccessible()
	b.click("confirm", "Move web to node3@lxw")
	b.sees("main", `Done. web taken over by node3@lxw .*takeover, by alice \(operator\)`)
	b.sees("#a-web b", "node3@lxw")
	b.isAccessible()
	b.open(site)
	b.leaves("drag", "#a-billing b", `#nodes [data-node="node1@lxw"]`)
	b.sees("#confirm", "not possible: node1@lxw is not in the list of billing")

	// From here on, only the keyboard.
	b.open(site)
	b.tabTo("Nodes")
	b.sees("#n-node3\\@lxw", "2 apps would move")
	b.isAccessible()
	b.tabTo("Drain node3@lxw")
	b.sees("#confirm", "mailer would move to node1@lxw or node2@lxw web would move to node1@lxw")
	b.picture("drain", 400)
	b.do("type", strings.Repeat("\t", 7)+"new disk")
	b.tabTo("Drain node3@lxw")
	b.sees("#result", "Done")
	b.sees("#strip", "drained: node3@lxw.*new disk")
	b.tabTo("Apps")
	b.sees("#a-billing li span", "^node3@lxw drained$")
	b.tabTo("scheduler")
	for _, step := range [][2]string{{"Restart", "running"}, {"Pause", "running, paused"}, {"Resume", "running [^,]"}, {"Stop", "stopped"}, {"Start", "running"}} {
		b.tabTo(step[0])
		b.tabTo(step[0] + " scheduler")
		b.sees("#result", "Done")
		b.sees("#a-scheduler", "^scheduler ?logs program /bin/sh "+step[1])
		b.tabTo("scheduler")
	}

	b.do("resize", "390", "800")
	for _, path := range []string{"/nodes", "/events", "/apps/web", "/"} {
		b.open(site + path)
		b.isAccessible()
	}
	b.do("scheme", "dark")
	b.picture("phone", 600)
	b.tabTo("Log out")
	b.sees("main", "Log in .* press Enter")
	b.isAccessible()
	b.open(link)
	b.sees("main", "This link was used already")
}

// withManyApps replaces the shop's apps by 200 others.
func (s *shop) withManyApps() *shop {
	var lists, commands strings.Builder
	s.apps = nil
	for i := range 200 {
		name, nodes := fmt.Sprintf("%s-%d", []string{"import", "mail", "report", "sync"}[i%4], i), slices.Concat(shopNodes[i%3:], shopNodes[:i%3])
		fmt.Fprintf(&lists, "  - {app: %s, timeout: 5s, nodes: [%s@lxw]}\n", name, strings.Join(nodes, "@lxw, "))
		fmt.Fprintf(&commands, "  %s: {command: [sleep, \"1000\"]}\n", name)
		s.apps = append(s.apps, name)
	}
	s.config = "lease: 20s\nhosts: {lxw: 127.0.0.1}\ndistributed:\n" + lists.String() + "apps:\n" + commands.String()
	return s
}

// This test measures, so it does not run in parallel with others.
func TestPageIsLightWithManyApps(t *testing.T) {
	s, b := newShop(t).withManyApps().open(), newBrowser(t)
	link := strings.TrimSpace(s.must("ui", "--on", "node1@lxw"))
	b.open(link)
	const entries = `["navigation", "resource"].flatMap(kind => performance.getEntriesByType(kind))`
	weigh := func(size string) int {
		return eval[int](b, entries+`.reduce((sum, e) => sum + e.`+size+`, 0)`)
	}
	sent, unpacked := weigh("encodedBodySize"), weigh("decodedBodySize")
	var paints []int
	for range 5 {
		b.open(siteOf(link) + "/do") // a small page; leaving a large one takes time too
		b.open(siteOf(link))
		wait.For(t, "the page is painted", func() bool {
			at, err := try[int](b, "eval", `Math.round(performance.getEntriesByName("first-contentful-paint")[0].startTime)`)
			if err == nil {
				paints = append(paints, at)
			}
			return err == nil
		})
	}
	slices.Sort(paints)
	t.Logf("200 apps: %d bytes sent, %d unpacked; first paint after %v ms", sent, unpacked, paints)
	if rows := eval[int](b, `document.querySelectorAll("tr[id]").length`); rows != 200 || unpacked > 100_000 {
		t.Errorf("the page has %d rows, or is too heavy", rows)
	}
	if !*long {
		t.Log("SKIPPED in part: the limits for the first paint and the CPU need a quiet machine: make long")
		return
	}
	if paints[len(paints)/2] > 300 {
		t.Error("the first paint is too late")
	}
	// A node's own work varies by more than a page costs. A second node does the same work, and has no visitor.
	extra := func(url string) float64 {
		b.open(url)
		var other float64
		var measuring sync.WaitGroup
		measuring.Go(func() { other = cpuShare(s.nodes["node2"].PID) })
		own := cpuShare(s.nodes["node1"].PID)
		measuring.Wait()
		return own - other
	}
	idle := extra("about:blank")
	for _, path := range []string{"/", "/apps/import-0"} {
		cost := extra(siteOf(link)+path) - idle
		if t.Logf("%s costs the node %.2f %% of a core", path, cost); cost > 0.5 {
			t.Error("that is too much")
		}
	}
}

// cpuShare returns how much of one core a process uses, in percent.
func cpuShare(pid int) float64 {
	const settle, period = 4 * time.Second, time.Minute
	used := func() (sum time.Duration) {
		threads, _ := filepath.Glob(fmt.Sprintf("/proc/%d/task/*/schedstat", pid))
		for _, path := range threads {
			var ran time.Duration
			text, _ := os.ReadFile(path)
			_, _ = fmt.Sscan(string(text), &ran)
			sum += ran
		}
		return sum
	}
	time.Sleep(settle)
	before := used()
	time.Sleep(period)
	return 100 * (used() - before).Seconds() / period.Seconds()
}
