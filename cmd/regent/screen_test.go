package main

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/virtual/nodes"
)

// slow is an app that needs three seconds to start, and as long to stop.
type slow struct{ manager.Application }

func (a slow) Start(ctx context.Context, s manager.Start) error {
	time.Sleep(3 * time.Second)
	return a.Application.Start(ctx, s)
}

func (a slow) Run(ctx context.Context) error {
	defer time.Sleep(3 * time.Second)
	return a.Application.Run(ctx)
}

// tellOfSlowApps is like tell. The apps have started when the test begins.
func tellOfSlowApps(t *testing.T, yaml string, test func(*story)) {
	t.Helper()
	slowDown := func(o *manager.Options) {
		for name, newApp := range o.Apps {
			o.Apps[name] = func() manager.Application { return slow{newApp()} }
		}
	}
	nodes.Test(t, "lease: 3s\nkv_outage: 1s\nsync: {optional: [n1@h, n2@h, n3@h], timeout: 20s}\n"+yaml, func(t *testing.T, c *nodes.Cluster) {
		for _, name := range []string{"n1@h", "n2@h", "n3@h"} {
			c.Boot(name, slowDown)
		}
		time.Sleep(30 * time.Second)
		test(&story{Cluster: c, t: t})
	})
}

// fits runs a command that must print at most so many lines. None of them may be long, or come twice.
func (s *story) fits(linesMax int, line string, code int, words ...string) string {
	s.t.Helper()
	const widthMax = 250
	out := s.does(line, code, words...)
	s.t.Logf("$ regent %s\n%s", line, out)
	seen := map[string]bool{}
	for text := range strings.Lines(out) {
		if len(text) > widthMax || seen[text] && text != "\n" {
			s.t.Errorf("regent %s: this line is too long, or comes twice: %s", line, text)
		}
		seen[text] = true
	}
	if len(seen) > linesMax {
		s.t.Errorf("regent %s has printed %d lines, want at most %d", line, len(seen), linesMax)
	}
	return out
}

const groupOfFive = "distributed: [{app: db, timeout: 0s, nodes: [n1@h, n2@h, n3@h]}]\n" +
	"apps: {db: {}, git: {with: [db]}, files: {with: [db]}, prom: {with: [db]}, proxy: {with: [git, files, prom]}}\n"

func TestCommandsForAGroupFitAScreen(t *testing.T) {
	tellOfSlowApps(t, groupOfFive, func(s *story) {
		s.fits(14, "takeover db --to n2@h", 0, "waiting for proxy to stop on n1@h\n", "waiting for proxy to start on n2@h\n")
		s.fits(14, "restart db", 0)
		s.fits(8, "stop db", 0)
		s.fits(14, "status", 0)
		s.fits(8, "start proxy", 0, "running with proxy: db, ")
		s.fits(8, "stop proxy", 0)
		s.edits("db: {}", "db: {args: [1]}")
		s.fits(16, "apply --yes", 0, "restart files, git, prom together with db\n")
		s.fits(18, "drain n1@h", 0, "proxy stays stopped")
		s.fits(14, "takeover db --to n3@h --timeout 5s", 1, "not done in time (5s). It still waits for ", "run: regent why ")
	})
}

func TestCommandsForThirtyAppsFitAScreen(t *testing.T) {
	scope.Slow(t)
	const apps = 30
	var lists []string
	for i := range apps {
		lists = append(lists, fmt.Sprintf("{app: app%02d, timeout: 0s, nodes: [n1@h, n2@h, n3@h]}", i))
	}
	tellOfSlowApps(t, "distributed: ["+strings.Join(lists, ", ")+"]\n", func(s *story) {
		s.fits(apps+10, "drain n1@h", 0, " to stop on n1@h\n", "app29 has moved to n2@h\n")
		s.fits(10, "drain n2@h --timeout 5s", 1, "It still waits for ")
		time.Sleep(10 * time.Second)
		s.does("undrain n1@h", 0)
		s.does("undrain n2@h", 0)
		time.Sleep(time.Minute)
		s.edits("distributed: ["+strings.Join(lists, ", ")+"]", "distributed: ["+strings.ReplaceAll(strings.Join(lists, ", "), "n1@h, ", "")+"]")
		const planLines = 2 * apps // a new list, and a move
		s.fits(planLines+15, "apply --yes --timeout 3s", 1, "app00, app01, app02, ", "not done in time (3s). It still waits for ")
	})
}

func TestATroubleOfAGroupStandsOnce(t *testing.T) {
	tellOfSlowApps(t, groupOfFive, func(s *story) {
		s.does("stop db --on n3@h", 0)
		for line, code := range map[string]int{"status": 0, "status --check": 1, "status --check prom --only": 1, "why git": 0} {
			if out := s.does(line, code); strings.Count(out, "n3@h is not ready to take over") != 1 {
				s.t.Errorf("regent %s does not name the trouble once:\n%s", line, out)
			}
		}
		s.Nodes["n2@h"].Link.Cut()
		s.Nodes["n1@h"].Stop()
		time.Sleep(20 * time.Second)
		s.fits(4, "status --check", 2, "db (with files, git, prom, proxy) should run, but")
	})
}
