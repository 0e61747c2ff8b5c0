package candidate

import (
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/job"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func TestAnySelfGivesAValidNode(t *testing.T) {
	long := strings.Repeat("a", 200)
	seen := map[node.Name]bool{}
	for self, want := range map[string]string{
		"10.1.2.3:8080":          "regent-8080@10.1.2.3",
		"[::1]:80":               "regent-80@[::1]",
		"web-5d8f-x2":            "regent@web-5d8f-x2",
		"https://a.example:443/": "regent-443@a.example",
		"http://a/path":          "regent@http-a-path-",
		"http://a?path":          "regent@http-a-path-",
		"żółw @ 1":               "regent@w-1-",
		"日本":                     "regent@",
		long + "1":               "regent@aaaa",
		long + "2":               "regent@aaaa",
	} {
		got, err := ReplicaNode(self)
		_, invalid := node.Parse(string(got))
		if err != nil || invalid != nil || !strings.HasPrefix(string(got), want) || seen[got] || len(got.Host()) > hostMax {
			t.Errorf("%q gives %q (%v, %v), want a new name that begins with %q", self, got, err, invalid, want)
		}
		seen[got] = true
	}
	for _, self := range []string{long + long, "\xff"} {
		if _, err := ReplicaNode(self); err == nil {
			t.Errorf("%q is accepted", self)
		}
	}
}

func TestALongGraceLeavesRoomForRenewals(t *testing.T) {
	for _, c := range []struct{ lease, grace time.Duration }{{4, 1}, {20, 2}, {25, 10}, {75, 60}, {63, 60}} {
		config := Config{Lease: policy.NewLease(c.lease*time.Second, 0)}
		config.SetGrace(c.grace * time.Second)
		l := config.Lease
		if config.Warning() < config.Grace || l.Fence()-config.Warning() < 2*(l.Renew+l.Request) {
			t.Errorf("%+v: the warning is %v, and the lease is %+v", c, config.Warning(), l)
		}
	}
}

func functionRecord() *Record {
	return &Record{
		Name: "report", Epoch: 3, TTL: policy.Duration(time.Minute), Command: hashOf(InGo),
		Program: ownProgram{Epoch: 3, Replica: ReplicaID{Nonce: "r"}},
	}
}

func TestACrashOfARemovedFunctionStopsFailingTheCheck(t *testing.T) {
	r := functionRecord()
	r.Last = Result{Node: "regent@a", Outcome: Failed, Text: "has crashed: boom"}
	for age, want := range map[time.Duration]string{restartPauseMax: "on regent@a, the function has crashed: boom", crashGap + time.Second: ""} {
		if a := Describe([]Stored{{Record: r, Age: age}}, 0)[0]; a.Error != want || !a.IsFunction() {
			t.Errorf("after %v the status has %+v, want the error %q", age, a, want)
		}
	}
}

func TestOnlyAJobThatShouldRunShowsItsTrouble(t *testing.T) {
	r := functionRecord()
	r.Program.Schedule.Cron = "@daily"
	runs := &job.Record{Next: 5, Trouble: job.Result{Outcome: job.Failed}}
	shown := func() *status.Job { return Describe([]Stored{{Record: r, Job: runs}}, 0)[0].Job }
	r.Owner = "regent@a"
	if j := shown(); j.Next != 5 || j.Trouble.Outcome != job.Failed {
		t.Errorf("a job with an owner is %+v", j)
	}
	r.Owner, r.Last = "", Result{Node: "regent@a", Outcome: Succeeded, Requested: true}
	if j := shown(); j.Next != 0 || j.Trouble.Outcome != "" {
		t.Errorf("a stopped job is %+v", j)
	}
	r.Epoch++ // a candidate that has copied the field
	if j := shown(); j != nil {
		t.Errorf("the claim of another program is the job %+v", j)
	}
}
