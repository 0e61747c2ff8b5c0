package run

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/wait"
)

// checkSays repeats "regent status --check" until it has this exit code and this output.
func (w *world) checkSays(names string, code int, pattern string) {
	w.Helper()
	wait.Seeing(w.T, "the check says "+pattern, func() (string, bool) {
		r := rig.Run(w.T, w.shell("regent status --check "+names))
		return r.Out + r.ErrOut, r.Code == code && regexp.MustCompile(pattern).MatchString(r.Out)
	})
}

// loseMachine kills a candidate and its warden, so that neither can report the end. The end of the warden's pipes
// would wake the candidate, so the test keeps them open. That also spares the children of the command, so it must have none.
func (w *world) loseMachine(candidate, warden int) {
	w.freeze(candidate, warden)
	files, _ := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", warden))
	for _, name := range files {
		if target, _ := os.Readlink(name); strings.HasPrefix(target, "pipe:") {
			pipe, err := os.OpenFile(name, os.O_RDWR, 0)
			if os.IsPermission(err) {
				continue // the warden has inherited this pipe from another user
			}
			rig.Check(w.T, err)
			defer func() { _ = pipe.Close() }()
		}
	}
	w.signal(syscall.SIGKILL, warden, candidate)
}

// checkAlerts ends singletons in each way. Two senders together must report each failure once, and nothing else.
func (w *world) checkAlerts(admin string) {
	run := func(name, rest string) string { return runLine(name) + rest }
	stopped := w.start(run("solo", "-- ./app"))
	w.started(1)
	for range 2 {
		w.start(`regent notify --events app_start_failed,app_exited,singleton_lost,failover -- ` +
			`sh -c '[ $REGENT_EVENT_LEVEL = info ] || echo "$REGENT_EVENT_TYPE $REGENT_EVENT_TEXT" >>alerts'`).says("ready")
	}
	want := "^"
	sends := func(pattern string) {
		w.Helper()
		want += pattern + ".*\n"
		wait.Seeing(w.T, "the alerts match "+want, func() (string, bool) {
			text := w.read("alerts")
			return text, regexp.MustCompile(want + "$").MatchString(strings.Join(regexp.MustCompile(`.*pid\d.*\n`).FindAllString(text, -1), ""))
		})
	}
	w.checkSays("solo", 0, "all is well")
	w.checkSays("solo typo", 2, "^typo runs nowhere")
	w.start("regent forget solo"+admin).exits(1, "solo runs on "+stopped.name())
	w.start("regent forget typo"+admin).exits(1, "typo has not run")
	stopped.Signal(syscall.SIGINT)
	w.checkSays("solo", 2, "^solo runs nowhere")
	w.must(run("good", "--or-skip -- true"))
	w.checkSays("", 0, "all is well")

	w.start(run("good", "--or-skip --window 1h -- ./gone")).exits(127, "command not found")
	sends("app_start_failed .*good start failed .*command not found")
	w.checkSays("", 0, "all is well") // another machine has run this tick
	awaitNextTick()
	for _, tt := range []struct{ name, cure string }{
		{"good", run("good", "--or-skip --window 0 -- true")}, {"good", "regent forget good" + admin}, {"new", "regent forget new" + admin},
	} {
		w.start(run(tt.name, "--or-skip --window 0 -- ./gone")).exits(127, "command not found")
		sends("app_start_failed .*" + tt.name)
		w.checkSays("", 2, "^"+tt.name+" has failed .*command not found")
		w.must(tt.cure)
		w.checkSays("", 0, "all is well")
	}

	w.must(run("service", "-- true"))
	w.checkSays("", 0, "^service has ended without an error, and runs nowhere")
	sends("app_exited .*service exited")
	w.must("regent forget service" + admin)

	job := run("job@eu", "--once --window 1h -- false")
	w.start(job).exits(1, "")
	w.checkSays("", 2, "^job@eu has failed at .* exit code 1")
	sends("app_exited .*job@eu exited")
	w.must("regent forget job@eu" + admin)
	w.start(job).exits(75, "has failed on")
	w.checkSays("", 0, "all is well")

	killed := w.start(run("killed", "-- sh -c 'echo >begun; exec sleep 1000'"))
	wait.For(w.T, "the command runs", func() bool { return w.read("begun") != "" })
	killed.Signal(syscall.SIGKILL)
	sends("singleton_lost .*killed has failed")

	lost := w.start(run("solo", "-- ./app"))
	w.loseMachine(lost.PID, w.started(2).warden)
	w.checkSays("", 2, "(?s)^killed has failed.*solo has failed .* stopped renewing")
	sends("singleton_lost .*solo has failed")
	w.must("regent forget killed" + admin)
	w.must("regent forget solo" + admin)
	w.checkSays("", 0, "all is well")

	w.start(run("solo", "-- ./app '' 'exit 3'")).exits(3, "does not renew its lease. Waiting")
	w.started(3)
	w.checkSays("", 2, "^solo has failed .* exit code 3")
	sends("failover .*\napp_exited .*exit code 3")
	w.shows("regent verify", "no violation")
}

func TestCrashLoopFailsTheCheck(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.ownNATS(server.Options{JetStream: true})
	for range 3 {
		w.start(w.run+"-- false").exits(1, "")
	}
	w.start(w.run + "-- ./app")
	w.checkSays("", 2, " is in a crash loop: the command has failed 3 times")
}

func TestAFailedSingletonIsAnIncident(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.ownNATS(server.Options{JetStream: true})
	w.start(runLine("job")+"--once -- false").exits(1, "")
	w.start(`regent notify -- sh -c 'echo "$REGENT_EVENT_TYPE $REGENT_EVENT_TEXT" >>alerts'`).says("ready")
	wait.Seeing(t, "the message comes", func() (string, bool) {
		text := w.read("alerts")
		return text, strings.HasPrefix(text, "singleton_failed CRITICAL, get up (cluster default): Clients can't use job. job has failed")
	})
}

func TestAlertsWithoutNodes(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.ownNATS(server.Options{JetStream: true})
	w.checkAlerts("")
}

func TestAlertsWithANode(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.startNode()
	w.shows("regent cookie creds --role admin --name admin", "")
	w.checkAlerts(" --creds admin")
	w.start("regent forget web").exits(1, "web is an app")
}

func TestAlertsWithPeers(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.withCookie()
	line := runLine("host") + "--peers " + w.peers() + " -- sleep 1000"
	for range 3 {
		w.start(line)
	}
	w.shows("regent status", "regent run, 2 standbys")
	w.checkAlerts("")
}
