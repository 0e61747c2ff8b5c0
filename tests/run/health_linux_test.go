package run

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
	"github.com/regent/regent/tests/kit/wait"
)

func TestFrozenWorkerIsReplaced(t *testing.T) {
	w := newWorld(t)
	w.favorCommands() // each check has only a second
	w.write("check", "#!/bin/sh\nif [ -e hangs$REGENT_EPOCH ]; then sleep 1000 & echo $! >check.pid; wait; fi\necho >passed\n")
	owner, _, first := w.pair(`--health '{exec: [./check], interval: 50ms, timeout: 1s}' --stop-timeout 100ms -- ./app 'trap "" TERM; setsid sleep 1000 & sleep 1000 &'`)
	wait.For(w.T, "a check passes", func() bool { return w.read("passed") != "" })
	w.write("passed", "")
	wait.For(w.T, "the next check passes", func() bool { return w.read("passed") != "" })
	w.signal(syscall.SIGSTOP, -first.pid)
	w.write(fmt.Sprint("hangs", first.epoch), "")
	owner.exits(124, `was stopped: health check failed \(3 of 3\): no answer within`)
	w.started(2) // the lock shows that the children are gone
	w.start("test -d /proc/"+w.read("check.pid")).exits(1, "")
	w.shows("regent events --app $NAME", "app_exited.*health check failed")
}

func TestHungJobHasFailedWhateverItsExitCode(t *testing.T) {
	w := newWorld(t)
	var sick atomic.Bool
	var asked atomic.Int32
	web := httptest.NewServer(http.HandlerFunc(func(reply http.ResponseWriter, _ *http.Request) {
		if asked.Add(1) < 5 || sick.Load() { // the failures of a slow start don't count
			reply.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	defer web.Close()
	owner, standby, _ := w.pair(`--once --health '{http: "` + web.URL + `", interval: 20ms}' -- ./app 'trap "exit 0" TERM' 'sleep 1000 & wait'`)
	wait.For(w.T, "checks pass", func() bool { return asked.Load() > 6 })
	sick.Store(true)
	owner.exits(124, "HTTP status 503")
	standby.exits(75, "has failed on")
}

func TestCommandThatNeverGetsHealthy(t *testing.T) {
	w := newWorld(t)
	for check, says := range map[string]string{`tcp: "` + port.Addrs(t, 1)[0] + `"`: "connection refused", `exec: [sh, -c, "echo stuck; exit 3"]`: "exit code 3: stuck"} {
		w.start(w.run+"--start-timeout 0 --health '{"+check+", retries: 1, timeout: 1m}' -- ./app").exits(124, says)
	}
}

func TestOutputOfTheCheckStaysOnItsMachine(t *testing.T) {
	w := newWorld(t)
	w.write("check", "#!/bin/sh\necho stuck; exit 3\n")
	w.start(w.run+"--start-timeout 0 --health '{exec: [./check], retries: 1, timeout: 1m}' -- ./app").exits(124, "exit code 3: stuck")
	w.shows("regent events --app $NAME", `(?m)app_exited.*exit code 3$`)
	w.shows("regent why $NAME", `(?m)last exit.*exit code 3$`)
}

func TestStopTimeout(t *testing.T) {
	w := newWorld(t)
	owner, _, _ := w.pair(`--stop-timeout 200ms -- ./app 'trap "" TERM; sleep 1000 &'`)
	owner.Signal(syscall.SIGTERM)
	owner.exits(128+9, "has not ended within 200ms after SIGTERM")
	w.started(2)
}

func TestCrashLongAfterAThreadDumpIsAFailure(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	owner := w.start(w.run + `-- ./app 'trap "echo >dumped" QUIT' 'until [ -e crash ]; do sleep 0.2; done; exit 1'`)
	w.started(1)
	owner.Signal(syscall.SIGQUIT)
	wait.For(w.T, "the command has got the signal", func() bool { return w.read("dumped") != "" })
	time.Sleep(10 * time.Second) // an earlier end counts as requested
	w.write("crash", "")
	owner.exits(1, "")
	w.shows("regent why $NAME", "failed")
}

func TestFormsOfHealth(t *testing.T) {
	w := newWorld(t)
	address := port.Addrs(t, 1)[0]
	for _, check := range []string{"http://" + address + "/a?b&c", "tcp://" + address, "tcp:" + address, "exec:cd / && true"} {
		w.must(w.run + "--health '" + check + "' -- true")
	}
	for check, says := range map[string]string{
		"": "expected an http", "localhost:80": "expected an http", "exec:": "expected an http", "tcp://host": "HOST:PORT", "http:/x": "a URL like",
		"exec:./missing -v": "not found", "exec:missing": "not found", "{exec: [missing]}": "not found", "{notify: true}": "needs a node", "{tcp: ':1', retrys: 1}": "retrys",
	} {
		w.start(w.run+"--health '"+strings.ReplaceAll(check, "'", `"`)+"' -- true").exits(125, "--health: .*"+says)
	}
}
