package compose

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWhichContainersMayBeTakenOver(t *testing.T) {
	for _, c := range []struct {
		name string
		oldContainer
		want obstacle
	}{
		{"started by hand", oldContainer{running: true, sharesName: true, belongs: true, replaced: true}, noObstacle},
		{"of this app", oldContainer{own: true, byRegent: true, running: true, sharesName: true, belongs: true}, noObstacle},
		{"of compose run", oldContainer{oneOff: true, running: true, sharesName: true, belongs: true}, noObstacle},
		{"of another project", oldContainer{running: true}, noObstacle},
		{"stopped under another name", oldContainer{misnamed: true}, otherName},
		{"stopped under another name, and made again", oldContainer{misnamed: true, superseded: true}, noObstacle},
		{"running under both names", oldContainer{misnamed: true, superseded: true, running: true}, otherName},
		{"of another directory with the same name", oldContainer{sharesName: true}, nameIsTaken},
		{"running in another app", oldContainer{byRegent: true, running: true, sharesName: true, belongs: true, replaced: true}, nameIsTaken},
		{"left by a renamed app", oldContainer{byRegent: true, sharesName: true, belongs: true, replaced: true}, noObstacle},
		{"running in another profile", oldContainer{running: true, sharesName: true, belongs: true}, inactiveService},
		{"stopped in another profile", oldContainer{sharesName: true, belongs: true}, noObstacle},
		{"with another volume and other files", oldContainer{sharesName: true, belongs: true, replaced: true, loss: "has data in x", hasOtherFiles: true}, wouldLose},
		{"with other files", oldContainer{sharesName: true, belongs: true, replaced: true, hasOtherFiles: true}, otherFiles},
	} {
		if got := c.obstacle(); got != c.want {
			t.Errorf("%s: got obstacle %d, want %d", c.name, got, c.want)
		}
	}
}

func TestWhichContainersHaveFinished(t *testing.T) {
	for _, c := range []struct {
		name string
		containerEnd
		want string
	}{
		{"a migration", containerEnd{exited: true, mayFinish: true, addedInit: true}, "<nil>"},
		{"a failed migration", containerEnd{exited: true, mayFinish: true, code: 3}, "has ended with the exit code 3"},
		{"a stopped migration", containerEnd{exited: true, mayFinish: true, signalled: true}, "was stopped through Docker"},
		{"a migration that has lost a child", containerEnd{exited: true, mayFinish: true, outOfMemory: true}, "has run out of memory"},
		{"Docker has not seen the end", containerEnd{mayFinish: true}, "has no process"},
		{"a server", containerEnd{exited: true}, "has ended with the exit code 0"},
		{"at once, behind regent's init", containerEnd{exited: true, code: 100, addedInit: true},
			"has ended with the exit code 100. If its program must be process 1, give the service init: false"},
		{"later, behind regent's init", containerEnd{exited: true, code: 100, addedInit: true, ran: time.Second}, "has ended with the exit code 100"},
	} {
		if got := fmt.Sprint(c.failure()); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAfterAThawAWorkerRestartsAloneAndATaskDoesNot(t *testing.T) {
	var plain purpose
	awaited := purpose{awaited: true}
	if awaited.rerunsAfterThaw(restartRule{}) || plain.rerunsAfterThaw(restartRule{never: true}) {
		t.Error("a task runs twice")
	}
	end := containerEnd{exited: true, mayFinish: true, afterThaw: plain.rerunsAfterThaw(restartRule{})}
	if next, _ := new(crashes).count(end, restartRule{}, crashLimit{}, false); end.failure() == nil || next != restartAlone {
		t.Errorf("a worker gets the failure %v and the remedy %d", end.failure(), next)
	}
}

func TestWhichOpenPortsMakeAServer(t *testing.T) {
	for _, c := range []struct {
		name string
		purpose
		socket
		want bool
	}{
		{"the debugger of a task", purpose{}, socket{port: 5005}, false},
		{"a port of the image", purpose{}, socket{port: 51820, udp: true, exposed: true}, true},
		{"a database", purpose{needed: true}, socket{port: 5432}, true},
		{"a web server in the machine's network", purpose{onHost: true}, socket{port: 8080}, true},
		{"a name server there", purpose{onHost: true}, socket{port: 53, udp: true}, true},
		{"its client", purpose{onHost: true, needed: true}, socket{port: 40000, udp: true}, false},
	} {
		if got := c.servesOn(c.socket); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestExitCodeOfAStandIn(t *testing.T) {
	for _, c := range []struct {
		name string
		outcome
		code    int
		stopErr error
	}{
		{"a clean stop", outcome{signalled: true}, 0, nil},
		{"a stop with a kill", outcome{signalled: true, killed: true}, 250, errGrace},
		{"a crash", outcome{failed: true}, 1, nil},
		{"a failed healthcheck", outcome{failed: true, ill: true}, 252, nil},
		{"a crash loop", outcome{failed: true, looped: true}, 251, nil},
		{"a crash, and another container is killed", outcome{failed: true, killed: true}, 1, nil},
		{"a stop just after a crash", outcome{failed: true, signalled: true}, 1, nil},
		{"the same with a kill", outcome{failed: true, signalled: true, killed: true}, 250, errGrace},
	} {
		if code := c.exitCode(); code != c.code || StopError(code) != c.stopErr {
			t.Errorf("%s: got %d (%v), want %d (%v)", c.name, code, StopError(code), c.code, c.stopErr)
		}
	}
}

func TestWhatFollowsTheFailuresOfAService(t *testing.T) {
	always, usual := restartRule{always: true}, crashLimit{3, 5 * time.Second, 200 * time.Millisecond}
	ends := map[rune]containerEnd{
		'x': {exited: true, code: 1}, 'w': {exited: true, code: 1}, 'L': {exited: true, code: 1, ran: time.Minute},
		'0': {exited: true}, 's': {exited: true, signalled: true}, '?': {},
	}
	for _, c := range []struct {
		name  string
		rule  restartRule
		limit crashLimit
		ends  string // "w" is a failure while the service may wait for another
		want  string
	}{
		{"no policy", restartRule{}, usual, "x", "app"},
		{"the app's limit", always, usual, "xxxx", "200ms 400ms 800ms loop"},
		{"rare crashes", always, usual, "LLLLL", "200ms 200ms 200ms 200ms 200ms"},
		{"an app without restarts", always, crashLimit{}, "w", "app"},
		{"a wait for the database", always, usual, "wwwwwwxL", "200ms 400ms 800ms 1.6s 3.2s 3.2s 12.8s 200ms"},
		{"a wait in vain", always, usual, "wwwxx", "200ms 400ms 800ms 1.6s loop"},
		{"the attempts of on-failure", restartRule{onFailure: true, attempts: 2}, usual, "LsL", "200ms 400ms app"},
		{"on-failure and a server's exit with 0", restartRule{onFailure: true}, usual, "0", "app"},
		{"always and an exit with 0", always, usual, "0", "200ms"},
		{"Docker has not seen the end", always, usual, "?", "app"},
	} {
		var history crashes
		var got []string
		for _, end := range c.ends {
			next, pause := history.count(ends[end], c.rule, c.limit, end == 'w')
			got = append(got, map[remedy]string{restartApp: "app", giveUp: "loop", restartAlone: pause.String()}[next])
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
