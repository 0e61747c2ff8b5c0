package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/standby/rehearsal"
	"github.com/regent/regent/tests/kit/output"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/virtual/nodes"
)

// stage is a story whose apps can be broken on one node.
type stage struct {
	*story
	faults sync.Map // "APP on NODE" → fault
	starts sync.Map // "APP on NODE" → true
}

type fault int

const (
	failsToStart fault = iota + 1
	crashes
	finishes
)

// actor is an idle app with the faults of a stage.
type actor struct {
	manager.Application
	*stage
	key string
}

func (a actor) Start(ctx context.Context, s manager.Start) error {
	a.starts.Store(a.key, true)
	if f, _ := a.faults.Load(a.key); f == failsToStart {
		return errors.New("the certificate is missing")
	}
	return a.Application.Start(ctx, s)
}

func (a actor) Run(ctx context.Context) error {
	f, _ := a.faults.Load(a.key)
	if f != crashes && f != finishes {
		return a.Application.Run(ctx)
	}
	ctx, cancel := context.WithTimeout(ctx, 2500*time.Millisecond)
	defer cancel()
	if err := a.Application.Run(ctx); f == finishes {
		return err
	}
	return errors.New("the port is taken")
}

// onStage is like tell.
func onStage(t *testing.T, yaml string, test func(*stage)) {
	t.Helper()
	nodes.Test(t, "lease: 3s\nkv_outage: 1s\nsync: {optional: [n1@h, n2@h, n3@h], timeout: 20s}\n"+yaml, func(t *testing.T, c *nodes.Cluster) {
		s := &stage{story: &story{Cluster: c, t: t}}
		for _, name := range []string{"n1@h", "n2@h", "n3@h"} {
			s.boot(name)
		}
		time.Sleep(10 * time.Second)
		test(s)
	})
}

func (s *stage) boot(name string, change ...func(*manager.Options)) {
	s.Boot(name, append(change, func(o *manager.Options) {
		for app, newApp := range o.Apps {
			o.Apps[app] = func() manager.Application { return actor{newApp(), s, app + " on " + name} }
		}
	})...)
}

func (s *stage) neverStarted(key string) {
	s.t.Helper()
	if _, started := s.starts.Load(key); started {
		s.t.Fatalf("%s was started", key)
	}
}

// after runs a command in the background, and calls do() when the app runs on a node.
func (s *stage) after(line, node string, do func(interrupt func())) (code int, out string) {
	ctx, cancel := context.WithCancel(s.Context())
	defer cancel()
	var text output.Buffer
	var command sync.WaitGroup
	command.Go(func() { code = Main(ctx, strings.Fields(line), strings.NewReader(""), &text, &text) })
	for range 1000 {
		if time.Sleep(10 * time.Millisecond); s.RunsOn("web") == node {
			break
		}
	}
	time.Sleep(time.Second)
	do(cancel)
	command.Wait()
	return code, text.String()
}

func TestRehearsalProvesEachStandbyAndKeepsThePlacement(t *testing.T) {
	onStage(t, webOnThree, func(s *stage) {
		s.does("rehearse web --dry-run", 0, "n2@h  move there", "n3@h  move there", "4 moves", "nothing has changed")
		s.does("rehearse web", 1, "add --yes")
		s.does("rehearse web --on n1@h", 1, "no standby")
		s.does("rehearse web --on n9@h", 1, "there is no node")
		s.neverStarted("web on n2@h")
		s.does("rehearse web --yes", 0, "n2@h  passed", "n3@h  passed")
		s.runs("web", "n1@h")
		s.does("why web", 0, "n1@h is the first node", "it has passed a rehearsal at")
		s.does("status --check", 0, "all is well")

		s.does("takeover web --to n3@h", 0)
		out := s.does("rehearse web --yes --json --on n1@h", 0)
		var report rehearsal.Report
		if err := json.Unmarshal([]byte(out[strings.Index(out, "{"):]), &report); err != nil || report.Home != "n3@h" || len(report.With(rehearsal.Passed)) != 1 {
			s.t.Fatalf("%v: %s", err, out)
		}
		time.Sleep(10 * time.Second)
		s.runs("web", "n3@h")
		s.does("why web", 0, "a command moved web there")
		s.does("events", 0, "rehearse on n1@h")
		s.does("verify", 0)
	})
}

func TestFailedRehearsalIsRemembered(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		s.faults.Store("web on n2@h", failsToStart)
		s.does("rehearse web --yes", 1, "n2@h  failed", "the certificate is missing", "n3@h  passed", "1 failed")
		s.runs("web", "n1@h")
		if out := s.does("status --check", 1, "n2@h has failed its rehearsal"); strings.Count(out, "certificate") != 1 {
			s.t.Errorf("the check repeats itself:\n%s", out)
		}
		s.Nodes["n2@h"].Stop()
		s.boot("n2@h")
		time.Sleep(20 * time.Second)
		s.does("status --check", 1, "n2@h has failed its rehearsal", "the certificate is missing")
		s.does("takeover web --to n2@h", 1, "web stays on n1@h", "regent rehearse web --on n2@h")
		s.does("plan --down n1@h", 0, "web would move to n3@h", "n2@h tries first")
		s.does("drain n1@h --dry-run", 0, "web would move to n3@h")
		s.does("reset web", 0)
		s.does("status --check", 0)

		s.does("rehearse web --yes --on n2@h", 1, "n2@h  failed")
		s.faults.Clear()
		s.does("rehearse web --yes --on n2@h", 0, "n2@h  passed")
		s.does("status --check", 0)
		s.does("verify", 0)
	})
}

// Outside a rehearsal, these ends would stop the app, or end its node.
func TestEndOnAStandbyOnlyFailsTheRehearsal(t *testing.T) {
	scope.Slow(t)
	const yaml = "distributed: [{app: web, timeout: 0s, nodes: [n1@h, n2@h, n3@h]}, {app: db, timeout: 0s, nodes: [n1@h, n2@h, n3@h]}]\n" +
		"apps: {db: {with: [web], type: permanent, restart: {max: 0}}}\n"
	onStage(t, yaml, func(s *stage) {
		s.does("takeover web --to n3@h", 0)
		s.starts.Clear()
		s.faults.Store("db on n2@h", crashes)
		s.does("rehearse db --yes --on n2@h", 1, "n2@h  failed", "db: ", "the port is taken")
		s.faults.Clear()
		s.faults.Store("web on n2@h", finishes)
		s.does("rehearse db --yes --on n2@h", 1, "n2@h  failed")
		s.neverStarted("web on n1@h")
		s.runs("web", "n3@h")
		s.runs("db", "n3@h")
		if out := s.does("status --check", 1); strings.Contains(out, "is down") || strings.Count(out, "n2@h has failed") != 1 {
			s.t.Errorf("the check says:\n%s", out)
		}
		s.does("verify", 0)
	})
}

func TestInterruptedRehearsalBringsTheAppBack(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		code, out := s.after("rehearse web --yes", "n2@h", func(interrupt func()) {
			if Main(s.Context(), []string{"rehearse", "web", "--yes"}, nil, new(bytes.Buffer), new(bytes.Buffer)) != 1 {
				s.t.Error("a second rehearsal was not refused")
			}
			interrupt()
		})
		if code != 1 || !strings.Contains(out, "n2@h  interrupted") || !strings.Contains(out, "web runs on n1@h") {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		s.runs("web", "n1@h")
		s.neverStarted("web on n3@h")
		s.does("why web", 0, "n1@h is the first node")
		s.does("status --check", 0)

		code, out = s.after("rehearse web --yes --on n2@h", "n2@h", func(func()) { s.Nodes["n2@h"].Link.Cut() })
		if code != 1 || !strings.Contains(out, "n2@h  failed") {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		s.runs("web", "n1@h")

		code, out = s.after("rehearse web --yes --on n3@h", "n3@h", func(func()) { s.does("stop web", 0) })
		if code != 1 || !strings.Contains(out, "somebody has stopped") {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		s.runs("web", "")
		s.does("rehearse web --yes", 1, "does not run")
	})
}

func TestRehearsalOnADrainedNode(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		s.does("drain n1@h", 0)
		s.does("permit web false --on n3@h", 0)
		s.starts.Clear()
		s.does("rehearse web --yes", 1, "n1@h  skipped", "--drained", "n3@h  skipped", "not permitted")
		s.neverStarted("web on n1@h")
		s.faults.Store("web on n1@h", failsToStart)
		s.does("rehearse web --yes --on n1@h --drained", 1, "n1@h  failed", "the certificate is missing")
		s.faults.Clear()
		s.does("rehearse web --yes --on n1@h --drained", 0, "n1@h  passed")
		s.runs("web", "n2@h")
		s.does("takeover web --to n1@h", 1, "is drained")
		s.does("undrain n1@h", 0)
		s.runs("web", "n1@h")
	})
}

func TestRehearsalStartsOnSharedDataButOnNoCopy(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		shared, copied := s.t.TempDir(), filepath.Join(s.t.TempDir(), "copy")
		if err := os.WriteFile(filepath.Join(shared, "rows"), nil, 0o600); err != nil {
			s.t.Fatal(err)
		}
		for name, dir := range map[string]string{"n1@h": shared, "n2@h": copied, "n3@h": shared} {
			old, _ := os.ReadFile(s.Nodes[name].File)
			if err := os.WriteFile(s.Nodes[name].File, append(old, "apps: {web: {data: '"+dir+"'}}\n"...), 0o600); err != nil {
				s.t.Fatal(err)
			}
			s.Nodes[name].Stop()
		}
		for _, name := range []string{"n1@h", "n2@h", "n3@h"} {
			s.boot(name)
		}
		time.Sleep(15 * time.Second)
		s.runs("web", "n1@h")
		s.starts.Clear()
		s.does("rehearse web --yes --on n2@h", 1, "n2@h  skipped", "lacks the app's data")
		if err := os.CopyFS(copied, os.DirFS(shared)); err != nil {
			s.t.Fatal(err)
		}
		time.Sleep(3 * time.Second)
		s.does("why web", 0, "as new as the last stamp")
		s.does("rehearse web --yes", 1, "n2@h  skipped", "could replace newer data", "n3@h  passed")
		s.neverStarted("web on n2@h")
		s.runs("web", "n1@h")
		for _, dir := range []string{shared, copied} {
			if files, _ := os.ReadDir(dir); len(files) != 2 {
				s.t.Errorf("%s has more than the rows and the stamp: %v", dir, files)
			}
		}
	})
}

func TestWhyKnowsWhereAnAppHasRun(t *testing.T) {
	scope.Slow(t)
	tell(t, webOnThree, func(s *story) {
		s.does("status", 0, "WHAT", "Go code")
		if out := s.does("why web", 0, "it consists of: Go code"); strings.Count(out, "the app has never run there") != 2 {
			s.t.Fatal(out)
		}
		time.Sleep(time.Minute)
		lost := time.Now()
		s.Nodes["n1@h"].Link.Cut()
		time.Sleep(10 * time.Second)
		s.does("why web", 0, "the app last ran there at "+lost.Format("2006-01-02 15:04"), "the app has never run there")
	})
}

func TestANodeThatBootsLaterDoesNotDateTheLastRun(t *testing.T) {
	tell(t, "distributed: [{app: web, timeout: 0s, nodes: [n1@h, n2@h]}]\n", func(s *story) {
		s.Nodes["n2@h"].Stop()
		lost := time.Now()
		s.Nodes["n1@h"].Link.Cut()
		time.Sleep(time.Second)
		s.Boot("n2@h")
		time.Sleep(time.Minute)
		s.runs("web", "n2@h")
		_, rest, _ := strings.Cut(s.does("why web", 0, "the app last ran there at "), "the app last ran there at ")
		if said := rest[:len(time.DateTime)]; said > lost.Format(time.DateTime) {
			s.t.Errorf("the node was lost at %v, but the app has run there at %s", lost, said)
		}
	})
}

func TestRehearsalOfABetterNodeThatHadFailed(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		s.faults.Store("web on n1@h", failsToStart)
		s.does("drain n1@h", 0)
		s.does("undrain n1@h", 0)
		s.runs("web", "n2@h")
		s.faults.Clear()
		if code, out := s.after("rehearse web --yes --on n1@h", "n1@h", func(interrupt func()) { interrupt() }); code != 1 || !strings.Contains(out, "web runs on n2@h") {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		time.Sleep(20 * time.Second)
		s.runs("web", "n2@h")
		began := time.Now()
		s.does("rehearse web --yes --on n1@h", 0, "may move there once it has passed", "n1@h  passed")
		if took := time.Since(began); took > 15*time.Second {
			s.t.Errorf("the nodes have fought for the app for %v", took)
		}
		s.runs("web", "n1@h")
	})
}

func TestPassOfABetterNodeDoesNotEndTheRehearsal(t *testing.T) {
	scope.Slow(t)
	for home, c := range map[string]struct{ failed, order []string }{
		"n2@h": {[]string{"n1@h"}, []string{"n3@h", "n1@h"}},
		"n3@h": {[]string{"n1@h", "n2@h"}, []string{"n2@h", "n1@h"}}, // n2 takes the app, and leads the rehearsal on n1
	} {
		t.Run(home, func(t *testing.T) {
			onStage(t, webOnThree, func(s *stage) {
				for _, n := range c.failed {
					s.faults.Store("web on "+n, failsToStart)
				}
				s.does("drain n1@h", 0)
				s.does("undrain n1@h", 0)
				s.runs("web", home)
				s.faults.Clear()
				first, last := c.order[0]+"  passed", c.order[1]+"  passed"
				if out := s.does("rehearse web --yes", 0, first, last); strings.Index(out, first) > strings.Index(out, last) {
					s.t.Errorf("the best node is not the last:\n%s", out)
				}
				s.runs("web", "n1@h")
				s.does("status --check", 0)
			})
		})
	}
}

func TestTrialEndsIfTheAppCannotReturn(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		s.does("drain n2@h", 0)
		code, out := s.after("rehearse web --yes --on n2@h --drained", "n2@h", func(func()) { s.does("permit web false --on n1@h", 0) })
		if code != 1 || !strings.Contains(out, "is not back on n1@h") {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		time.Sleep(5 * time.Second)
		s.runs("web", "n3@h")
	})
}

func TestFreeAppReturnsToTheLeaderOfItsRehearsal(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		s.does("takeover web --to n2@h", 0)
		s.starts.Clear()
		s.after("rehearse web --yes --on n3@h", "n3@h", func(func()) { s.Nodes["n3@h"].Link.Cut() })
		s.runs("web", "n2@h")
		s.neverStarted("web on n1@h")
	})
}

func TestJobDoesNotFollowARehearsal(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree+"apps: {dump: {schedule: '0 3 * * *', with: [web]}}\n", func(s *stage) {
		s.does("why dump", 0, "on n1@h")
		s.does("rehearse dump --yes", 1, "a rehearsal runs no job")
		code, out := s.after("rehearse web --yes --on n2@h", "n2@h", func(func()) {
			if why := s.does("why dump", 0); strings.Contains(strings.SplitN(why, "\n", 2)[0], "on n2@h") {
				s.t.Errorf("the standby has the job:\n%s", why)
			}
		})
		if code != 0 {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		time.Sleep(2 * time.Second)
		s.does("why dump", 0, "next run on n1@h")
	})
}

func TestTakeoverOverrulesARehearsal(t *testing.T) {
	scope.Slow(t)
	onStage(t, webOnThree, func(s *stage) {
		code, out := s.after("rehearse web --yes", "n2@h", func(func()) {
			s.does("takeover web --to n2@h", 1, "only for a rehearsal", "returns to n1@h")
			s.does("takeover web --to n3@h", 0)
		})
		if code != 1 || !strings.Contains(out, "n2@h  interrupted") || !strings.Contains(out, "somebody has moved it to n3@h") {
			s.t.Fatalf("exit code %d:\n%s", code, out)
		}
		time.Sleep(10 * time.Second)
		s.runs("web", "n3@h")
		s.does("status --check", 0)
	})
}
