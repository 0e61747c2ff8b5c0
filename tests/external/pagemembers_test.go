//go:build linux && screens

package external

import (
	"fmt"
	"math"
	"strings"
	"testing"

	"github.com/regent/regent/tests/kit/wait"
)

// The page shows each member of a group as it is, and judges an order by the apps that it has touched.

// withGroup adds db, git, which needs db, and proxy, which needs neither. It also adds two ways to end for all apps: with the
// status 0 while the file "quit-APP" exists, and with a crash after 0.8 s while the file "late-APP" exists.
func (s *shop) withGroup() *shop {
	s.Write("shop.sh", `[ -e "$WORLD/quit-$REGENT_APP" ] && { sleep 0.2; exit 0; }
[ -e "$WORLD/late-$REGENT_APP" ] && { sleep 0.8; exit 3; }
`+shopApp)
	s.config = strings.Replace(s.config, "apps:\n", "  - {app: db, timeout: 0s, nodes: [node1@lxw, node3@lxw]}\napps:\n", 1)
	app := fmt.Sprintf("command: [/bin/sh, %s], env: {WORLD: %s}", s.File("shop.sh"), s.Dir)
	s.config += fmt.Sprintf("  db: {%s}\n  git: {%[1]s, with: [db]}\n  proxy: {%[1]s, beside: [git]}\n", app)
	s.apps = append(s.apps, "db", "git", "proxy")
	return s
}

// confirms opens the preview of an action, and presses its button.
func (b *browser) confirms(site, action, button string) {
	b.t.Helper()
	b.open(site + "/do?do=" + action)
	b.press("confirm", button)
}

const goodResult = "#result:not(.alarm, .warning)"

func TestPageTellsMembersApart(t *testing.T) {
	t.Parallel()
	s := newShop(t).withGroup().open()
	_, link := s.ui()
	site, b := siteOf(link), newBrowser(t)
	b.do("resize", "1180", "800")
	b.open(link)
	b.sees("#a-db", "next: node3@lxw within 21 s") // its failover timeout is 0, but a lost machine costs the lease

	// Stopped members look stopped.
	b.confirms(site, "stop&app=db", "Stop db")
	b.sees(goodResult, "^Done")
	b.open(site)
	b.sees("#strip", "5 of 7 apps running")
	b.sees("tr.group", "Stopped 2$")
	b.sees("#a-db b, #a-git b, #a-proxy b", "^node1@lxw$")
	b.open(site + "/apps/db")
	b.sees(".badge.idle", "^stopped$")
	b.sees(".lanes td a.ended", "^epoch 1: stopped$")
	b.sees(".seat.owns", "^$")

	// On a phone, no label stands without a value.
	b.do("resize", "390", "800")
	b.open(site)
	if eval[bool](b, `document.querySelector("#a-git td:last-child").checkVisibility()`) {
		t.Error("a stopped app has an empty label")
	}
	b.do("resize", "1180", "800")

	// The previews name exactly the members that stop and start.
	b.open(site + "/do?do=start&app=db")
	b.sees("#confirm ul", "^db starts on node1@lxw, where its group is git starts on node1@lxw, where its group is db stays started")
	b.press("confirm", "Start db")
	b.sees(goodResult, "^Done")
	b.confirms(site, "stop&app=proxy", "Stop proxy")
	b.sees("#a-proxy td:first-of-type", "^stopped")
	b.open(site + "/do?do=takeover&app=db&node=node3@lxw")
	b.sees("#confirm ul", "git stops on node1@lxw db stops on node1@lxw db starts on node3@lxw .* git starts on node3@lxw .* proxy stays stopped")
	if steps := b.text("#confirm ul"); strings.Count(steps, "proxy") != 1 {
		t.Errorf("the stopped proxy takes part in the move: %s", steps)
	}

	// The crashes of the proxy don't count against a start of git.
	s.Write("crash-proxy", "")
	s.run("start", "proxy")
	b.open(site + "/apps/proxy")
	b.sees("h1", "next attempt")
	b.sees("#timeline", "Epoch 2 on node3@lxw")
	b.sees("#strip", "6 of 7 apps running")
	s.must("stop", "git")
	b.open(site + "/apps/git")
	b.sees("h1", "stopped")
	b.confirms(site, "start&app=git", "Start git")
	b.sees(goodResult, "^Done. git runs")
	s.run("start", "proxy") // it fails once more
	b.sees("#strip", "proxy")
	b.open(b.location())
	b.sees(goodResult, "^Done. git runs")
}

func TestPageTellsWhatHasNotLasted(t *testing.T) {
	t.Parallel()
	s := newShop(t).withGroup().open()
	_, link := s.ui()
	site, b := siteOf(link), newBrowser(t)
	b.do("resize", "1180", "800")
	b.open(link)

	// An app ends at once, and without an error.
	b.confirms(site, "stop&app=mailer", "Stop mailer")
	b.sees("#a-mailer td:first-of-type", "^stopped")
	s.Write("quit-mailer", "")
	b.confirms(site, "start&app=mailer", "Start mailer")
	b.sees("#result.alarm", "has (failed|not lasted).*mailer.*status 0")

	// An app works only on the node that is drained, and then nowhere.
	s.Write("crash-billing-node3@lxw", "")
	b.confirms(site, "drain&node=node2@lxw", "Drain node2@lxw")
	b.sees("#result.alarm", "billing")
	b.do("resize", "280", "800")
	b.sees("#a-billing li + li span", "node3@lxw .{20}")
	if !eval[bool](b, `(e => e.getBoundingClientRect().left > e.parentNode.getBoundingClientRect().left)(document.querySelector("#a-billing li + li span"))`) {
		t.Error("the mark before a long node takes a line of its own")
	}
	b.do("resize", "1180", "800")
	b.open(site + "/nodes")
	b.sees("#n-node2\\@lxw", `up since \w+ \d+ [\d:]+ drained since \w+ \d+ [\d:]+`)
	s.Write("crash-billing", "")
	b.confirms(site, "undrain&node=node2@lxw", "Undrain node2@lxw")
	b.sees("#result.alarm", "not lasted. billing has failed")
	b.press("next", "Why?")
	b.sees("h1", "^billing")

	// A stop still holds when its app has crashed on to another node.
	b.open(site + "/do?do=stop&app=web")
	b.sees("#confirm", "web stops on node1@lxw")
	s.Write("late-web", "")
	s.run("restart", "web")
	b.sees("#strip", "web")
	wait.For(t, "web has left node1", func() bool {
		out, _, _ := s.run("why", "web")
		return strings.Contains(out, "node2@lxw claimed web")
	})
	b.press("confirm", "Stop web")
	b.sees(goodResult, "^Done. web is stopped")

	// A log that somebody reads keeps its place when the cards above it change.
	s.Write("say", strings.Repeat("busy\n", 40))
	b.open(site + "/apps/scheduler")
	b.sees("#log", "(busy.*){30}")
	const logTop = `document.getElementById("log").getBoundingClientRect().top`
	eval[float64](b, `document.getElementById("log").scrollTop = -300`)
	b.sees("#log-held", "stands still")
	before := eval[float64](b, logTop)
	s.must("pause", "scheduler", "--for", "1h")
	s.must("stop", "scheduler")
	b.sees("h1", "stopped")
	if after := eval[float64](b, logTop); math.Abs(after-before) > 2 {
		t.Errorf("the held log has moved from %v to %v", before, after)
	}

	// Without a quorum, one line refuses all buttons.
	b.open(site + "/apps/db")
	s.nodes["node2"].Kill()
	s.nodes["node3"].Kill()
	b.sees(".refusal", "^(Start, )?Restart, Stop, Pause and Reset are not possible: [^:]*quorum")
}
