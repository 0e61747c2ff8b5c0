//go:build linux

package chaos

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/promise"
)

var jobsFor = flag.Duration("jobs", 0, "TestJobsUnderFaults: for how long")

// jobScript notes each run. A run that finds the lock taken overlaps with another.
const jobScript = `exec 9>$REGENT_APP.lock; flock -n 9 || echo overlap $REGENT_APP $REGENT_DUE >>runs; ` +
	`echo begin $REGENT_APP $REGENT_DUE $REGENT_NODE >>runs; sleep $0; echo end $REGENT_APP $REGENT_DUE >>runs`

var (
	jobSeconds = map[string]int{"shortjob": 0, "longjob": 8}
	// The lengths of these lists have no common divisor, so each fault comes at each offset from a due time.
	jobFaults  = []string{"power", "cut", "kill node", "kill both", "stop node", "split", "restart"}
	jobOffsets = []time.Duration{-time.Second, 0, 2 * time.Second, -20 * time.Millisecond, 5 * time.Millisecond, 8 * time.Second}
)

// TestJobsUnderFaults has jobs that are due each minute, and strikes their owner around each due time.
func TestJobsUnderFaults(t *testing.T) {
	if *jobsFor <= 0 {
		t.Skip("SKIPPED: breaks a cluster for as long as it is told, as root: make chaos-jobs")
	}
	need(t)
	c := newCluster(t, plan{apps: []string{"shortjob", "longjob"}, yaml: func(func(string) string) string {
		var specs, apps string
		for app, seconds := range jobSeconds {
			specs += fmt.Sprintf("{app: %s, timeout: 0s, nodes: [node1@h1, node2@h2, node3@h3]},", app)
			apps += fmt.Sprintf("%s: {schedule: '* * * * *', command: [sh, -c, %q, '%d']},", app, jobScript, seconds)
		}
		return "distributed: [" + specs + "]\napps: {" + apps + "}\n"
	}})
	s := &soak{cluster: c, rnd: rand.New(rand.NewPCG(*soakSeed, 1)), keeper: make(chan struct{}), ends: map[int]int{}}
	s.kept.Add(1)
	go s.supervise(rand.New(rand.NewPCG(*soakSeed, 2)))
	defer s.dismiss()

	first, minutes := time.Now().UTC().Add(62*time.Second).Truncate(time.Minute), int(jobsFor.Minutes())
	faults := make([]string, minutes)
	for i := range faults {
		due, fault, offset := first.Add(time.Duration(i)*time.Minute), jobFaults[i%len(jobFaults)], jobOffsets[i%len(jobOffsets)]
		d := rig.AwaitStatus(t, "the jobs have an owner", c.status, rig.IsReady(3, "shortjob", "longjob"))
		s.settleUntil(due.Add(offset))
		soakFaults[fault](s, c.nodes[c.index(string(d.Apps[0].Node))])
		faults[i] = fmt.Sprint(fault, " at ", offset)
		s.settleUntil(due.Add(45 * time.Second))
	}
	c.calm()
	c.verify()
	runs, err := os.ReadFile(filepath.Join(c.dir, "runs"))
	c.must(err)
	events, err := c.regent("events", "--json", "--since", "720h")
	c.must(err)

	for i, fault := range faults {
		for app := range jobSeconds {
			due := first.Add(time.Duration(i) * time.Minute).Format(time.RFC3339)
			count := func(what string) int { return strings.Count(string(runs), what+" "+app+" "+due) }
			report := reportOf(string(events), app, due)
			t.Logf("%s %-8s %-20s began %d, ended %d %s", due, app, fault, count("begin"), count("end"), report)
			if count("begin") > 1 || count("overlap") > 0 || count("end") == 0 && report == "" {
				promise.Broken(t, "%s at %s has run twice, has overlapped, or is lost in silence:\n%s", app, due, runs)
			}
			if report == "job_missed" {
				t.Errorf("%s at %s has not run on the next owner", app, due)
			}
		}
	}
}

var jobEvent = regexp.MustCompile(`"type":"(job_(?:failed|interrupted|missed))","app":"(\w+)".*"the runs? due (?:at|from) (\S+)(?: to (\S+))?`)

// reportOf returns the type of the event that covers a due time, or "".
func reportOf(events, app, due string) string {
	all := jobEvent.FindAllStringSubmatch(events, -1)
	if i := slices.IndexFunc(all, func(m []string) bool { return m[2] == app && m[3] <= due && due <= max(m[3], m[4]) }); i >= 0 {
		return all[i][1]
	}
	return ""
}
