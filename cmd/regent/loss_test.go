package main

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/kit/scope"
)

// runWithCopies leaves web on n1@h, and copies with its newest stamp on the standbys. The app may move back by priority.
func (s *copies) runWithCopies(edits ...string) {
	s.t.Helper()
	s.changes = append(edits, "max_lag: 1m, takeover: never, ", "")
	s.fill("n1@h")
	s.boot("n1@h", "n2@h", "n3@h")
	s.copy("n1@h", "n2@h", "n3@h")
	s.runs("web", "n1@h")
}

func (s *copies) hasLost(times int) {
	s.t.Helper()
	if events := s.does("events", 0); strings.Count(events, "data_lost") != times {
		s.t.Fatalf("want %d losses:\n%s", times, events)
	}
}

func TestRoutineWorkLeavesAnAppWithItsData(t *testing.T) {
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		s.lose("n1@h")
		s.runs("web", "n2@h")
		s.does("events", 0, "data_lost", "what was written on n1@h between 2000-", "and later writes if that node was only cut off")
		s.Nodes["n1@h"].Link.Mend()
		time.Sleep(30 * time.Second)
		s.copy("n2@h", "n1@h", "n3@h")
		s.does("status --check", 0, "all is well")
		s.does("why web", 0, "web stays on n2@h", "regent takeover web --to n1@h --lose-data")
		s.does("stop web", 0)
		s.does("start web", 0, "n2@h")
		s.does("restart web", 0, "n2@h")
		s.does("takeover web", 1, "would lose its latest writes on n2@h")
		s.does("permit web false --on n2@h", 1, "would lose its latest writes on n2@h")
		s.Nodes["n2@h"].Stop()
		time.Sleep(time.Minute)
		s.boot("n2@h")
		s.runs("web", "n2@h")
		s.hasLost(1)
	})
}

func TestACopyWithTheFinalStampIsComplete(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		s.does("stop web", 0)
		s.does("drain n1@h", 0)
		s.does("start web", 1, "waits for its data", "regent accept web --on n2@h")
		s.does("status --check", 2, "it waits for n1@h")
		s.copy("n1@h", "n3@h")
		s.runs("web", "n3@h")
		s.hasLost(0)
	})
}

func TestADrainMovesTheOtherApps(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "}, db: {nodes: [n1@h, n2@h], after: [web]", func(s *copies) {
		s.runWithCopies()
		s.does("start db", 0, "n1@h")
		s.does("drain n1@h --dry-run", 1, "db would move to n2@h", "web would stay on n1@h")
		s.does("drain n1@h --dry-run --lose-data", 0, "web would move to n2@h, and lose")
		s.does("drain n1@h", 1, "db has moved to n2@h", "n1@h is drained, but keeps web")
		s.Nodes["n1@h"].Stop()
		s.boot("n1@h")
		s.runs("web", "n1@h")
		s.does("drain n1@h --force", 0, "runs nowhere")
		s.runs("web", "")
		s.does("undrain n1@h", 0)
		s.runs("web", "n1@h")
		s.hasLost(0)
	})
}

func TestAnAppWaitsForAnOwnerThatWillProbablyReturn(t *testing.T) {
	scope.Slow(t)
	shutDown := func(s *copies) { s.Nodes["n1@h"].Stop() }
	for name, c := range map[string]struct {
		timeout string
		fault   func(*copies)
		wait    time.Duration
	}{
		"a shutdown":        {"0s", shutDown, 5 * time.Minute},
		"a shorter timeout": {"1m", shutDown, time.Minute},
		"an outage of all nodes": {"0s", func(s *copies) {
			for _, n := range s.Nodes {
				n.Link.Cut()
			}
			time.Sleep(time.Minute)
			s.Nodes["n2@h"].Link.Mend()
			s.Nodes["n3@h"].Link.Mend()
		}, 5 * time.Minute},
		"a boot of the others": {"0s", func(s *copies) {
			s.Nodes["n2@h"].Stop()
			s.Nodes["n3@h"].Stop()
			s.lose("n1@h")
			s.boot("n2@h", "n3@h")
		}, 5 * time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			tellOfCopies(t, "", func(s *copies) {
				s.runWithCopies("timeout: 0s", "timeout: "+c.timeout)
				c.fault(s)
				time.Sleep(c.wait - 20*time.Second)
				s.does("status --check", 2, "it waits for n1@h")
				s.does("why web", 0, "If n1@h is not back at", "regent accept web --on n2@h")
				s.runs("web", "")
				time.Sleep(30 * time.Second)
				s.runs("web", "n2@h")
				s.hasLost(1)
			})
		})
	}
}

func TestAnOperatorEndsTheWaitForAnOwner(t *testing.T) {
	scope.Slow(t)
	for _, command := range []string{"accept web --on n3@h --yes", "takeover web --to n3@h --lose-data"} {
		t.Run(command[:6], func(t *testing.T) {
			tellOfCopies(t, "", func(s *copies) {
				s.runWithCopies("timeout: 0s", "timeout: 1h")
				s.Nodes["n1@h"].Stop()
				s.does("takeover web --to n3@h", 1, "regent accept web --on n3@h")
				s.does("drain n1@h", 1, "keeps web")
				s.does("start web", 1, "waits for its data")
				s.runs("web", "")
				s.does(command, 0)
				s.runs("web", "n3@h")
				s.hasLost(1)
			})
		})
	}
}

func TestAStartCommandAcceptsNoLoss(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		s.does("stop web", 0)
		s.lose("n1@h")
		s.does("start web", 1, "would lose its latest writes on n1@h", "regent accept web --on n2@h")
		s.runs("web", "")
	})
}

func TestAnAppThatFailsOnItsOwnerWaits(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		s.Nodes["n1@h"].Stop()
		s.failsOn = "n1@h"
		s.boot("n1@h")
		time.Sleep(6 * time.Minute)
		s.runs("web", "")
		s.does("status --check", 2)
		s.does("why web", 0, "a bad setting", "regent accept web --on n2@h")
		s.does("accept web --on n2@h --yes", 0, "will be lost")
		s.runs("web", "n2@h")
	})
}

func TestABrokenStandbyOutdatesNoCopy(t *testing.T) {
	scope.Slow(t)
	for name, keys := range map[string]string{"alone": "", "in a group": "with: [db]}, db: {"} {
		t.Run(name, func(t *testing.T) {
			tellOfCopies(t, keys, func(s *copies) {
				s.failsOn = "n2@h"
				s.runWithCopies()
				s.does("takeover web --to n2@h --lose-data", 1, "a bad setting")
				time.Sleep(20 * time.Second)
				s.runs("web", "n1@h")
				s.lose("n1@h")
				time.Sleep(3 * time.Second)
				s.runs("web", "n3@h")
			})
		})
	}
}

func TestAGroupStaysWithItsDataIfAMemberCannotStartThere(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "with: [db]}, db: {", func(s *copies) {
		s.runWithCopies()
		s.Nodes["n1@h"].Stop()
		s.failsOn = "n1@h"
		s.boot("n1@h")
		time.Sleep(2 * time.Minute)
		s.does("why db", 0, "db runs on n1@h, epoch 2")
	})
}

func TestAJobReturnsToItsDataBeforeItsNextRun(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "schedule: {cron: '@yearly', timeout: 1s}", func(s *copies) {
		s.fill("n1@h")
		s.boot("n1@h", "n2@h", "n3@h")
		s.does("trigger web", 0, "n1@h")
		s.copy("n1@h", "n2@h")
		s.does("trigger web", 0, "n1@h")
		s.lose("n1@h")
		s.does("why web", 0, "waits for its next run on n2@h")
		s.Nodes["n1@h"].Link.Mend()
		time.Sleep(30 * time.Second)
		s.does("trigger web", 0, "n1@h")
		s.copy("n1@h", "n2@h")
		time.Sleep(24 * time.Second)
		s.does("drain n1@h", 0, "web has moved to n2@h")
		s.does("trigger web", 0, "n2@h")
		s.hasLost(0)
	})
}

func TestSharedDataMovesFreely(t *testing.T) {
	scope.Slow(t)
	tell(t, webOnThree, func(s *story) {
		s.nameData(true, "n1@h", "n2@h", "n3@h")
		s.does("apply --yes", 0)
		s.does("drain n1@h", 0, "web has moved to n2@h")
		s.does("undrain n1@h", 0)
		s.runs("web", "n1@h")
		s.Nodes["n1@h"].Stop()
		time.Sleep(time.Second)
		s.runs("web", "n2@h")
		s.Nodes["n2@h"].Link.Cut()
		time.Sleep(5 * time.Second)
		s.runs("web", "n3@h")
		(&copies{story: s}).hasLost(0)
	})
}

func TestAnAppStaysWithAnOwnerThatHasLeftItsList(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		file := s.root + "/list.yaml"
		text, err := os.ReadFile(s.dir("n1@h") + ".yaml")
		s.check(err)
		s.check(os.WriteFile(file, []byte(strings.Replace(string(text), "nodes: [n1@h, ", "nodes: [", 1)), 0o600))
		s.does("config apply "+file, 0)
		s.does("stop web", 0)
		s.does("start web", 1, "waits for its data")
		s.copy("n1@h", "n2@h")
		s.runs("web", "n2@h")
	})
}

func TestAnOwnerWithoutItsStampStillHasTheData(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		s.does("takeover web --to n2@h --lose-data", 0)
		s.copy("n2@h", "n1@h", "n3@h")
		s.does("stop web", 0)
		s.does("start web", 0, "n2@h") // from now on, n1@h wants the app back
		s.check(os.Rename(s.dir("n2@h"), s.root+"/away"))
		time.Sleep(20 * time.Second)
		s.runs("web", "n2@h")
		s.check(os.Rename(s.root+"/away", s.dir("n2@h")))
		s.does("stop web", 0)
		s.check(os.Remove(s.dir("n2@h") + "/.regent-stamp-web"))
		s.does("start web", 1)
		s.does("why web", 0, "regent accept web --on n2@h")
		s.runs("web", "")
	})
}

func TestAnAppWaitsForADiskThatComesAfterTheBoot(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "", func(s *copies) {
		s.runWithCopies()
		s.does("drain n1@h --force", 0)
		s.Nodes["n1@h"].Stop()
		s.check(os.Rename(s.dir("n1@h"), s.dir("disk")))
		s.boot("n1@h")
		time.Sleep(time.Minute)
		s.runs("web", "")
		s.copy("disk", "n1@h")
		s.does("undrain n1@h", 0)
		s.runs("web", "n1@h")
	})
}

func TestACompleteCopyGoesFirst(t *testing.T) {
	scope.Slow(t)
	for name, more := range map[string]string{"a job": "", "one that follows an app": ", with: [db]}, db: {"} {
		t.Run(name, func(t *testing.T) {
			tellOfCopies(t, "schedule: {cron: '@yearly', timeout: 1s}"+more, func(s *copies) {
				s.runJobTwice()
				s.lose("n1@h")
				s.does("trigger web", 0, "n3@h")
				s.hasLost(0)
			})
		})
	}
}

// runJobTwice leaves the data of the first run on n2@h, and that of the second on n3@h.
func (s *copies) runJobTwice() {
	s.changes = []string{"max_lag: 1m, takeover: never, ", ""}
	s.fill("n1@h")
	s.boot("n1@h", "n2@h", "n3@h")
	for _, standby := range []string{"n2@h", "n3@h"} {
		s.does("trigger web", 0, "n1@h")
		s.copy("n1@h", standby)
	}
}

func TestTheDataOfAJobHoldsTheAppThatItFollows(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "schedule: {cron: '@yearly', timeout: 1s}, with: [db]}, db: {", func(s *copies) {
		s.runJobTwice()
		s.does("takeover db --to n2@h", 1, "web would lose")
		s.does("takeover db --to n3@h", 0)
		s.does("takeover db --to n2@h", 1, "web would lose")
		s.does("takeover db --to n1@h", 0)
		s.does("trigger web", 0, "n1@h")
		s.lose("n1@h")
		s.does("pause", 0)
		s.Nodes["n1@h"].Link.Mend()
		time.Sleep(30 * time.Second)
		s.does("status --check", 2)
		s.does("why web", 0, "regent accept web --on n2@h")
		s.does("resume", 0)
		s.does("trigger web", 0, "n1@h")
		s.hasLost(0)
		s.Nodes["n1@h"].Stop()
		s.does("why web", 0, "waits for n1@h", "--on n2@h")
		s.does("accept db --on n2@h --yes", 0)
		s.does("trigger web", 0, "n2@h")
	})
}

func TestAGroupReportsItsLossOnce(t *testing.T) {
	tellOfCopies(t, "with: [db]}, db: {data: 'DIR/db', max_lag: 1m", func(s *copies) {
		s.check(os.MkdirAll(s.dir("n1@h")+"/db/rows", 0o755))
		s.runWithCopies()
		s.lose("n1@h")
		s.runs("web", "n2@h")
		s.hasLost(1)
		s.does("events", 0, "the files of db, web may lack what was written on n1@h", "if that node was only cut off")
	})
}

func TestAGroupUndoesAllStartsOrNone(t *testing.T) {
	scope.Slow(t)
	tellOfCopies(t, "with: [db]}, db: {data: 'DIR/db'", func(s *copies) {
		s.failsOn, s.writes = "n2@h", true
		s.check(os.MkdirAll(s.dir("n1@h")+"/db/rows", 0o755))
		s.runWithCopies()
		s.lose("n1@h")
		s.Nodes["n1@h"].Link.Mend()
		s.Nodes["n2@h"].Stop()
		s.failsOn = ""
		time.Sleep(30 * time.Second)
		s.boot("n2@h")
		s.runs("web", "n2@h")
	})
}

func TestARefusalNamesEveryAppThatWouldLoseWrites(t *testing.T) {
	for end, orders := range map[string][]string{"resume": {"pause"}, "undrain n2@h": {"drain n2@h", "drain n3@h"}} {
		t.Run(end, func(t *testing.T) {
			tellOfCopies(t, "}, db: {nodes: [n1@h, n2@h, n3@h], data: 'DIR/db', max_lag: 1m", func(s *copies) {
				s.fill("n1@h/db")
				s.fill("n1@h/web")
				for _, n := range []string{"n1@h", "n2@h", "n3@h"} {
					s.changes = append(s.changes, s.dir(n)+"'", s.dir(n)+"/web'")
				}
				s.boot("n1@h", "n2@h", "n3@h")
				s.does("start db", 0, "n1@h")
				s.copy("n1@h", "n2@h", "n3@h")
				for _, order := range orders {
					s.does(order, 0)
				}
				s.lose("n1@h")
				out := s.does(end, 1, "regent "+end+" --lose-data")
				if !strings.Contains(out, "on n1@h: web, db.") && !strings.Contains(out, "on n1@h: db, web.") {
					t.Errorf("an app is missing: %s", out)
				}
			})
		})
	}
}

func TestAPlainFileAsDataInTheFirstConfiguration(t *testing.T) {
	tellOfCopies(t, "", func(s *copies) {
		const wayOut = "Put the file into a directory of the app alone"
		all := []string{"n1@h", "n2@h", "n3@h"}
		for _, n := range all {
			s.fill(n)
			s.changes = append(s.changes, s.dir(n)+"'", s.dir(n)+"/rows'")
		}
		s.boot(all...)
		s.does("apply --dry-run", 1, wayOut)
		if why := s.does("why web", 0, wayOut); strings.Contains(why, "regent accept") {
			t.Errorf("accept can't help:\n%s", why)
		}
		s.does("accept web --on n1@h --yes", 1, wayOut)
		for _, n := range all {
			file := s.dir(n) + ".yaml"
			s.check(os.WriteFile(file, []byte(strings.Replace(s.read(file), "/rows'", "'", 1)), 0o600))
		}
		s.does("reload --all --yes", 0) // apply refuses, because each node of this story has another path
		time.Sleep(10 * time.Second)
		s.runs("web", "n1@h")
	})
}
