package run

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/kv"
	"github.com/regent/regent/policy"
	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/natstest"
	"github.com/regent/regent/tests/kit/promise"
	"github.com/regent/regent/tests/kit/wait"
)

// These tests run a regent.Cluster with Conn in real processes. tests/internal/replica is the program.

// replica returns when the new replica is ready. The lease 0 is the default.
func (w *world) replica(self string, lease time.Duration, functions string) *process {
	w.Helper()
	return w.start(fmt.Sprintf("%s %s %v %s", rig.Build(w.T, "./tests/internal/replica"), self, lease, functions)).says("ready")
}

// call is one call of a function.
type call struct {
	name, self string
	epoch      int
	due        int64 // in seconds; 0 for a function of Go
	began      int64 // in milliseconds
}

func (w *world) calls(name string) (all []call) {
	for line := range strings.Lines(w.read("calls")) {
		var c call
		if _, err := fmt.Sscan(line, &c.name, &c.epoch, &c.self, &c.due, &c.began); err == nil && c.name == name {
			all = append(all, c)
		}
	}
	return all
}

// runsOn waits until the last call of a function is on this replica.
func (w *world) runsOn(name, self string) call {
	w.Helper()
	var all []call
	wait.Seeing(w.T, name+" runs on "+self, func() (string, bool) {
		all = w.calls(name)
		return w.lastWords(), len(all) > 0 && all[len(all)-1].self == self
	})
	return all[len(all)-1]
}

// rewind changes the record of a job, as if it had had no owner since a moment before this due time.
func (w *world) rewind(url string, name policy.App, due time.Time) {
	w.Helper()
	store := kv.Assume(natstest.Connect(w.T, url), kv.Options{Cluster: "default", Attempt: wait.Patience})
	stored, err := store.ReadSingletonJob(w.Context(), name)
	check(err)
	r := *stored.Record
	r.Due, r.Next = policy.TimeOf(due.Add(-time.Second)), policy.TimeOf(due)
	_, err = store.WriteSingletonJob(w.Context(), r, stored.Rev)
	check(err)
}

func TestReplicasWithTheDocumentedPermissions(t *testing.T) {
	w := newWorld(t)
	s, _ := w.ownNATS(server.Options{JetStream: true, NoAuthUser: "worker", Users: []*server.User{
		{Username: "worker", Password: "p", Permissions: workerPermissions("relay", "report", "backup")},
	}})
	due := time.Now().Add(-5 * time.Minute).Truncate(time.Minute)
	times := due.In(time.FixedZone("", 9*60*60)).Format("CRON_TZ=Asia/Tokyo 4 15 * * *")
	functions := fmt.Sprintf("relay 'report=%s' 'backup=%[1]s'", times)

	// A time that had no owner runs late.
	first := w.replica("first", lease, functions)
	w.shows("regent why report", `the schedule is .*\(Asia/Tokyo\): the next run is due`)
	w.shows("regent why backup", "the next run is due")
	first.Signal(syscall.SIGTERM)
	first.exits(0, "")
	w.checkSays("", 0, "")
	w.rewind(s.ClientURL(), "report", due)
	w.rewind(s.ClientURL(), "backup", due)
	w.write("report.busy", "")
	w.write("backup.fail", "")
	old := w.replica("10.0.0.1:80", lease, functions)
	if got := w.runsOn("report", "10.0.0.1:80").due; got != due.Unix() {
		t.Errorf("report runs for %v, want %v", time.Unix(got, 0), due)
	}

	next := w.replica("next", lease, functions)
	w.shows("regent status", `(?s)relay +running +regent-80@10.0.0.1 .*a Go program, 1 standby.*JOB.*backup .*failed.*report .*running for`)
	w.shows("regent why relay", `(?s)relay is a function of a Go program.*regent@next +stands by`)
	w.shows("regent events", "job_failed .*backup.*the disk is full")
	w.checkSays("", 1, "backup: the run due at .* has failed on regent-80@10.0.0.1: the disk is full")
	for _, verb := range []string{"trigger report", "stop relay", "restart relay", "reset backup", "logs relay"} {
		w.start("regent "+verb).exits(1, "belongs to a Go program.*\nhint: change the program")
	}

	// A stop hands relay over while the run of report goes on.
	old.Signal(syscall.SIGTERM)
	w.runsOn("relay", "next")
	check(os.Remove(w.File("report.busy")))
	old.exits(0, "")
	w.shows("regent why report", `(?s)waits for its next run on regent@next.*has succeeded on regent-80@10.0.0.1`)
	if calls := append(w.calls("report"), w.calls("backup")...); len(calls) != 2 {
		promise.Broken(t, "a time has run twice: %v", calls)
	}

	// The next version lacks the jobs, and its relay keeps crashing.
	last := w.replica("last", lease, "relay")
	next.Signal(syscall.SIGTERM)
	next.exits(0, "")
	w.runsOn("relay", "last")
	w.checkSays("", 0, "")
	w.must("regent verify")
	w.write("relay.fail", "")
	w.replica("a", lease, "relay")
	w.replica("b", lease, "relay")
	last.Signal(syscall.SIGTERM)
	w.checkSays("", 2, "relay (has failed|is in a crash loop).*the function has")
}

func TestARunThatCantFinishIsNotRepeated(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for says, disturb := range map[string]func(*process){
		"app is being stopped": func(p *process) { p.Signal(syscall.SIGTERM) },
		"has lost the job":     func(p *process) { p.Kill() },
	} {
		t.Run(says, func(t *testing.T) {
			w := newWorld(t)
			s, _ := w.ownNATS(server.Options{JetStream: true})
			due := time.Now().Add(-5 * time.Minute).Truncate(time.Minute)
			job := due.UTC().Format("'report=4 15 * * *'")
			first := w.replica("first", lease, job)
			w.shows("regent why report", "the next run is due")
			first.Terminate()
			w.rewind(s.ClientURL(), "report", due)
			w.write("report.busy", "")
			owner := w.replica("owner", lease, job)
			w.runsOn("report", "owner")
			w.replica("next", lease, job)
			disturb(owner)
			w.shows("regent why report", "(?s)waits for its next run on regent@next.*was interrupted on regent@owner: .*"+says)
			if calls := w.calls("report"); len(calls) != 1 {
				promise.Broken(t, "a time has run twice: %v", calls)
			}
		})
	}
}

func TestReplicasScaleWhileServersRestart(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	servers := rig.StartServers(t, "")
	w.Env = append(w.Env, "NATS_URL="+rig.URLs(servers))
	var services, jobs, words []string
	for i := range 10 {
		services, jobs = append(services, fmt.Sprint("service", i)), append(jobs, fmt.Sprint("job", i))
		words = append(words, services[i], fmt.Sprintf("'%s=* * * * *'", jobs[i]))
	}
	functions := strings.Join(words, " ")
	var up []*process
	add := func() { up = append(up, w.replica(fmt.Sprint("r", len(w.processes)), 0, functions)) }
	killOldest := func() {
		up[0].Kill()
		up = up[1:]
	}
	restarts := 0
	restartServer := func() {
		s := servers[restarts%len(servers)]
		if restarts++; restarts%2 == 0 {
			s.Restart()
		} else {
			s.Kill()
			s.Boot()
		}
		rig.AwaitHealthy(servers...)
	}

	const pause = 6 * time.Second // so that the test spans several due times
	add()
	w.runsOn(services[0], "r0")
	for len(up) < 10 {
		add()
		if len(up)%3 == 0 {
			killOldest()
			restartServer()
			add()
		}
		time.Sleep(pause)
	}
	for len(up) > 1 {
		if len(up)%3 == 0 {
			restartServer()
			killOldest()
		} else {
			up[0].Signal(syscall.SIGTERM)
			up[0].exits(0, "")
			up = up[1:]
		}
		time.Sleep(pause)
	}

	last := fmt.Sprint("r", len(w.processes)-1)
	for _, name := range slices.Concat(services, jobs) {
		w.runsOn(name, last)
		calls := w.calls(name)
		if len(calls) < 2 {
			t.Errorf("%s was called only once: %v", name, calls)
		}
		for i, c := range calls[1:] {
			if before := calls[i]; c.due == 0 && c.epoch <= before.epoch || c.due != 0 && c.due <= before.due {
				promise.Broken(t, "%+v follows %+v", c, before)
			}
		}
	}
	w.must("regent verify")
}

// denied starts a server whose worker has the documented rights, except for one subject.
func (w *world) denied(subject string) {
	may := workerPermissions("relay", "report")
	may.Publish.Deny = []string{subject}
	w.ownNATS(server.Options{JetStream: true, NoAuthUser: "worker", Users: []*server.User{{Username: "worker", Password: "p", Permissions: may}}})
}

func TestAReplicaThatCantGoOnFailsTheCheck(t *testing.T) {
	w := newWorld(t)
	w.denied("regent.default.event.>")
	w.replica("only", lease, "relay").exits(1, `regent\.default\.event`)
	w.checkSays("", 2, "relay .*its replica can't go on")
}

func TestAReplicaWithoutTheRightForItsJobIsNeverReady(t *testing.T) {
	w := newWorld(t)
	w.denied("$KV.regent_default.singleton.report.job")
	p := w.start(fmt.Sprintf("%s only 1m relay report=@daily", rig.Build(t, "./tests/internal/replica")))
	p.exits(1, `singleton\.report\.job`)
	if strings.Contains(p.Stderr(), "ready") {
		t.Errorf("the replica was ready:\n%s", p.Stderr())
	}
}
