package main

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/manager"
	"github.com/regent/regent/tests/kit/fsclock"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/virtual/nodes"
)

// copies is a story in which each node has a directory of its own for the app web.
type copies struct {
	*story
	root, keys string
	failsOn    string   // the node on which web does not start
	writes     bool     // it writes before it fails
	changes    []string // pairs of old and new text in the configuration
}

// tellOfCopies boots no node. The keys follow the data of web, and may define the app db. DIR in them is the node's directory.
// A minute has five stamps.
func tellOfCopies(t *testing.T, keys string, test func(*copies)) {
	t.Helper()
	nodes.Test(t, "lease: 3s\nkv_outage: 1s\nsync: {optional: [n1@h, n2@h, n3@h], timeout: 2s}\n"+webOnThree, func(t *testing.T, c *nodes.Cluster) {
		test(&copies{story: &story{Cluster: c, t: t}, root: t.TempDir(), keys: keys})
	})
}

func (s *copies) check(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func (s *copies) dir(node string) string { return filepath.Join(s.root, node) }

func (s *copies) boot(names ...string) {
	for _, name := range names {
		file := s.dir(name) + ".yaml"
		s.check(os.MkdirAll(s.dir(name), 0o755))
		text := "lease: 3s\nkv_outage: 1s\nsync: {optional: [n1@h, n2@h, n3@h], timeout: 2s}\n" + webOnThree +
			"apps: {web: {data: '" + s.dir(name) + "', max_lag: 1m, takeover: never, " + strings.ReplaceAll(s.keys, "DIR", s.dir(name)) + "}}"
		s.check(os.WriteFile(file, []byte(strings.NewReplacer(s.changes...).Replace(text)), 0o600))
		config, err := manager.LoadConfig(file)
		s.check(err)
		s.Boot(name, func(o *manager.Options) {
			if name == s.failsOn {
				o.Apps["web"] = func() manager.Application {
					if s.writes {
						return neverStarts{file: s.dir(name) + "/rows"}
					}
					return neverStarts{}
				}
			}
			o.ReadConfig = func() (*manager.Config, error) { return manager.LoadConfig(file) }
			if o.Config = config; len(config.Apps) > 1 {
				o.Apps["db"] = func() manager.Application {
					return manager.Func(func(ctx context.Context, _ manager.Start) error { <-ctx.Done(); return nil })
				}
			}
		})
	}
	time.Sleep(10 * time.Second)
}

type neverStarts struct {
	manager.Application
	file string // it writes there first
}

func (a neverStarts) Start(context.Context, manager.Start) error {
	if a.file != "" {
		_ = os.WriteFile(a.file, []byte("more"), 0o644) // the test notices a failure
	}
	return errors.New("a bad setting")
}

func (s *copies) fill(node string) {
	s.check(os.MkdirAll(s.dir(node), 0o755))
	s.check(os.WriteFile(s.dir(node)+"/rows", []byte(node), 0o644))
}

func (s *copies) copy(from string, to ...string) {
	for _, node := range to {
		s.check(os.RemoveAll(s.dir(node)))
		s.check(os.CopyFS(s.dir(node), os.DirFS(s.dir(from))))
	}
	fsclock.Tick(s.t)
	time.Sleep(2 * time.Second)
}

func (s *copies) lose(node string) {
	s.Nodes[node].Link.Cut()
	time.Sleep(6 * time.Second)
}

func TestStandbysSayHowFarTheirDataIsBehind(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.runs("web", "n1@h")
		s.does("status --check", 1, "n2@h is not ready to take over: it lacks the app's data", "is empty or missing. The current data was last on n1@h")
		s.does("takeover web --to n2@h", 1, "lacks the", "is empty or missing")
		s.does("drain n1@h", 1, "no other node can run web")
		s.does("accept web --on n2@h --yes", 1, "regent stop web")
		s.copy("n1@h", "n2@h", "n3@h")
		s.does("status --check", 0, "all is well")
		time.Sleep(24 * time.Second)
		s.does("status", 0, "web: the data on n2@h is ", "s behind")
		s.does("why web", 0, "; its data is ", "s behind")
		s.does("plan --down n1@h", 0, "web would move to n2@h, whose data is ")
		s.does("apps --json", 0, `"lag_ms"`)
		time.Sleep(time.Minute)
		s.copy("n1@h", "n3@h")
		s.does("status --check", 1, "n2@h is not ready", "behind, but max_lag is 1m0s")
		s.does("plan --down n1@h", 0, "n3@h")
		s.lose("n1@h")
		s.runs("web", "n3@h")
	})
}

func TestAnAppWaitsForItsDataUntilAnOperatorAcceptsOther(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "type: permanent", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.copy("n1@h", "n2@h", "n3@h")
		s.lose("n1@h")
		s.runs("web", "n2@h")
		s.lose("n2@h")
		s.Nodes["n1@h"].Link.Mend()
		time.Sleep(30 * time.Second)
		s.runs("web", "")
		s.does("status", 0, "waits for its data", "is from before the last owner", "The current data was last on n2@h")
		s.does("why web", 0, "web waits for its data", "regent accept web --on n3@h")
		s.does("status --check", 2)
		s.does("accept web --on n2@h --yes", 1, "n2@h is not up")
		s.does("accept web --on n4@h --yes", 1, `no node "n4@h"`)
		s.does("accept web --on n3@h", 1, "from before the last owner", "will be lost", "nothing was changed")
		s.runs("web", "")
		s.does("accept web --on n3@h --yes", 0, "accepted")
		s.runs("web", "n3@h")
		s.does("events", 0, "accept the data")
		s.Nodes["n2@h"].Link.Mend()
		time.Sleep(30 * time.Second)
		s.does("status --check", 1, "n2@h is not ready", "The current data was last on n3@h")
		s.does("verify", 0)
	})
}

func TestAnEmptyNodeLeavesTheFirstStartToOneWithData(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.fill("n3@h")
		s.boot("n1@h", "n2@h")
		s.runs("web", "")
		s.does("why web", 0, "n3@h can't tell whether it has data")
		s.boot("n3@h")
		s.runs("web", "n3@h")
	})
}

func TestAnEmptyDirectoryStaysEmptyUntilTheAppFillsIt(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.boot("n1@h", "n2@h", "n3@h")
		first := s.RunsOn("web")
		s.does("status --check", 0, "all is well")
		s.lose(first)
		owner := s.RunsOn("web")
		time.Sleep(20 * time.Second)
		if files, _ := os.ReadDir(s.dir(owner)); owner == "" || len(files) > 0 {
			s.t.Fatalf("web runs on %q, whose directory has %v", owner, files)
		}
		s.fill(owner)
		time.Sleep(2 * time.Second)
		s.lose(owner)
		s.runs("web", "")
		s.Nodes[owner].Link.Mend()
		time.Sleep(30 * time.Second)
		s.runs("web", owner)
	})
}

// The standby has looked a moment ago, so only the start finds out. That must not end the node of a permanent app.
func TestAStartThatFindsOtherDataGoesToTheNextNode(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "type: permanent", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.copy("n1@h", "n2@h", "n3@h")
		s.does("status --check", 0)
		s.check(os.RemoveAll(s.dir("n1@h")))
		s.check(os.WriteFile(s.dir("n1@h"), nil, 0o644))
		s.does("restart web", 1)
		s.runs("web", "n2@h")
		s.does("stop web", 0)
		s.does("accept web --on n1@h --yes", 1, "is not a directory", "Put the file into a directory")
		s.does("start web", 0)
		if out := s.does("nodes", 0); strings.Count(out, " up ") != 3 {
			s.t.Fatal(out)
		}
		s.copy("n2@h", "n1@h", "n3@h")
		s.does("status --check", 0, "all is well")
	})
}

// The cleanup of such an app waits for the apps that rely on it.
func TestARefusedStartEndsAlthoughOtherAppsFollow(t *testing.T) {
	scope.Slow(t)
	for name, db := range map[string]string{"an app": "with: [web]", "a job": "with: [web], schedule: '@yearly'"} {
		t.Run(name, func(t *testing.T) {
			tellOfCopies(t, "}, db: {"+db, func(s *copies) {
				s.fill("n1@h")
				s.boot("n1@h", "n2@h", "n3@h")
				s.copy("n1@h", "n2@h", "n3@h")
				s.check(os.RemoveAll(s.dir("n1@h")))
				s.does("restart web --timeout 20s", 1, "is empty or missing")
				s.runs("web", "n2@h")
			})
		})
	}
}

func TestAReloadKeepsTheAppIfItsNewDirectoryWouldBeRefused(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		file := s.dir("n1@h") + ".yaml"
		text, err := os.ReadFile(file)
		s.check(err)
		reload := func(dir string, applies bool, words string) {
			s.t.Helper()
			s.check(os.WriteFile(file, []byte(strings.Replace(string(text), s.dir("n1@h"), dir, 1)), 0o600))
			changed, err := manager.LoadConfig(file)
			s.check(err)
			changes, err := s.Nodes["n1@h"].Unstable().Reload(s.Context(), changed)
			if err != nil || len(changes) != 1 || changes[0].Effect.Applies() != applies || !strings.Contains(changes[0].Advice, words) {
				s.t.Fatalf("got %+v, %v", changes, err)
			}
			time.Sleep(10 * time.Second)
			s.runs("web", "n1@h")
		}
		other := s.root + "/parent/other"
		s.check(os.MkdirAll(other, 0o755))
		s.check(os.WriteFile(other+"/rows", []byte("rows"), 0o644))
		reload(other, false, "the file .regent-stamp-web there first")
		stamp, err := os.ReadFile(s.dir("n1@h") + "/.regent-stamp-web")
		s.check(err)
		s.check(os.WriteFile(other+"/.regent-stamp-web", stamp, 0o644))
		reload(other, true, "")
		reload(s.root+"/parent", true, "") // the stamp inside stands for it
	})
}

func TestTheWayBackFromANodeWhoseStartHasFailed(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.failsOn, s.writes = "n2@h", true
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.copy("n1@h", "n2@h")
		s.does("takeover web --to n2@h --lose-data", 1, "a bad setting")
		time.Sleep(10 * time.Second)
		s.does("why web", 0, "regent accept web --on n1@h")
		s.does("accept web --on n1@h --yes", 0)
		s.runs("web", "n1@h")
	})
}

func TestAJobKeepsItsCopiesCurrentBetweenRuns(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "schedule: {cron: '@yearly', timeout: 1s}", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.does("trigger web", 0, "n1@h")
		time.Sleep(90 * time.Second)
		s.copy("n1@h", "n2@h")
		s.does("trigger web", 0, "n1@h")
		s.lose("n1@h")
		s.does("trigger web", 0, "n2@h")
		s.does("why web", 0, "The current data was last on n2@h")
	})
}

func TestAJobLeavesANodeWhoseRunIsRefused(t *testing.T) {
	tellOfCopies(t, "schedule: {cron: '@yearly', timeout: 1s}", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.does("trigger web", 0, "n1@h")
		s.copy("n1@h", "n2@h")
		s.check(os.RemoveAll(s.dir("n1@h")))
		s.does("trigger web", 0, "n1@h")
		s.does("why web", 0, "waits for its next run on n2@h", "is empty or missing")
	})
}

func TestTheNextRunOfAJobReportsThatItsOnlyDataIsGone(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "schedule: {cron: '@yearly', timeout: 1s}", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.does("trigger web", 0, "n1@h")
		s.check(os.RemoveAll(s.dir("n1@h")))
		s.does("trigger web", 0, "n1@h")
		s.does("status --check", 2, "could not start", "is empty or missing")
		s.does("why web", 0, "web waits for its data", "regent accept web --on n1@h")
	})
}

func TestAGroupGoesWhereAllItsAppsHaveTheirData(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "with: [db]}, db: {", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.copy("n1@h", "n3@h")
		s.does("why db", 0, "it lacks the app's data: web: ", "; its data is ")
		s.lose("n1@h")
		s.runs("web", "n3@h")
		s.lose("n3@h")
		s.does("why web", 0, "web waits for its data")
		s.does("accept db --on n2@h --yes", 0)
		s.runs("web", "n2@h")
	})
}
