package project

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWhichContainersMayBeTakenOver(t *testing.T) {
	for _, c := range []struct {
		name string
		OldContainer
		want Obstacle
	}{
		{"started by hand", OldContainer{Running: true, SharesName: true, Belongs: true, Replaced: true}, NoObstacle},
		{"of this app", OldContainer{Own: true, ByRegent: true, Running: true, SharesName: true, Belongs: true}, NoObstacle},
		{"of compose run", OldContainer{OneOff: true, Running: true, SharesName: true, Belongs: true}, NoObstacle},
		{"of another project", OldContainer{Running: true}, NoObstacle},
		{"stopped under another name", OldContainer{Misnamed: true}, OtherName},
		{"stopped under another name, and made again", OldContainer{Misnamed: true, Superseded: true}, NoObstacle},
		{"running under both names", OldContainer{Misnamed: true, Superseded: true, Running: true}, OtherName},
		{"of another directory with the same name", OldContainer{SharesName: true}, NameIsTaken},
		{"running in another app", OldContainer{ByRegent: true, Running: true, SharesName: true, Belongs: true, Replaced: true}, NameIsTaken},
		{"left by a renamed app", OldContainer{ByRegent: true, SharesName: true, Belongs: true, Replaced: true}, NoObstacle},
		{"running in another profile", OldContainer{Running: true, SharesName: true, Belongs: true}, InactiveService},
		{"stopped in another profile", OldContainer{SharesName: true, Belongs: true}, NoObstacle},
		{"with another volume and other files", OldContainer{SharesName: true, Belongs: true, Replaced: true, Loss: "has data in x", HasOtherFiles: true}, WouldLose},
		{"with other files", OldContainer{SharesName: true, Belongs: true, Replaced: true, HasOtherFiles: true}, OtherFiles},
	} {
		if got := c.Obstacle(); got != c.want {
			t.Errorf("%s: got obstacle %d, want %d", c.name, got, c.want)
		}
	}
}

func TestWhichContainersHaveFinished(t *testing.T) {
	for _, c := range []struct {
		name string
		ContainerEnd
		want string
	}{
		{"a migration", ContainerEnd{Exited: true, MayFinish: true, AddedInit: true}, "<nil>"},
		{"a failed migration", ContainerEnd{Exited: true, MayFinish: true, Code: 3}, "has ended with the exit code 3"},
		{"a stopped migration", ContainerEnd{Exited: true, MayFinish: true, Signalled: true}, "was stopped through Docker"},
		{"a migration that has lost a child", ContainerEnd{Exited: true, MayFinish: true, OutOfMemory: true}, "has run out of memory"},
		{"Docker has not seen the end", ContainerEnd{MayFinish: true}, "has no process"},
		{"a server", ContainerEnd{Exited: true}, "has ended with the exit code 0"},
		{"at once, behind regent's init", ContainerEnd{Exited: true, Code: 100, AddedInit: true},
			"has ended with the exit code 100. If its program must be process 1, give the service init: false"},
		{"later, behind regent's init", ContainerEnd{Exited: true, Code: 100, AddedInit: true, Ran: time.Second}, "has ended with the exit code 100"},
	} {
		if got := fmt.Sprint(c.Failure()); got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestAfterAThawAWorkerRestartsAloneAndATaskDoesNot(t *testing.T) {
	var plain Purpose
	awaited := Purpose{Awaited: true}
	if awaited.RerunsAfterThaw(RestartRule{}) || plain.RerunsAfterThaw(RestartRule{Never: true}) {
		t.Error("a task runs twice")
	}
	end := ContainerEnd{Exited: true, MayFinish: true, AfterThaw: plain.RerunsAfterThaw(RestartRule{})}
	if next, _ := new(Crashes).Count(end, RestartRule{}, CrashLimit{}, false); end.Failure() == nil || next != RestartAlone {
		t.Errorf("a worker gets the failure %v and the remedy %d", end.Failure(), next)
	}
}

func TestWhichOpenPortsMakeAServer(t *testing.T) {
	for _, c := range []struct {
		name string
		Purpose
		Socket
		want bool
	}{
		{"the debugger of a task", Purpose{}, Socket{Port: 5005}, false},
		{"a port of the image", Purpose{}, Socket{Port: 51820, UDP: true, Exposed: true}, true},
		{"a database", Purpose{Needed: true}, Socket{Port: 5432}, true},
		{"a web server in the machine's network", Purpose{OnHost: true}, Socket{Port: 8080}, true},
		{"a name server there", Purpose{OnHost: true}, Socket{Port: 53, UDP: true}, true},
		{"its client", Purpose{OnHost: true, Needed: true}, Socket{Port: 40000, UDP: true}, false},
	} {
		if got := c.ServesOn(c.Socket); got != c.want {
			t.Errorf("%s: got %v", c.name, got)
		}
	}
}

func TestExitCodeOfAStandIn(t *testing.T) {
	for _, c := range []struct {
		name string
		Outcome
		code    int
		stopErr error
	}{
		{"a clean stop", Outcome{Signalled: true}, 0, nil},
		{"a stop with a kill", Outcome{Signalled: true, Killed: true}, 250, ErrGrace},
		{"a crash", Outcome{Failed: true}, 1, nil},
		{"a failed healthcheck", Outcome{Failed: true, Ill: true}, 252, nil},
		{"a crash loop", Outcome{Failed: true, Looped: true}, 251, nil},
		{"a crash, and another container is killed", Outcome{Failed: true, Killed: true}, 1, nil},
		{"a stop just after a crash", Outcome{Failed: true, Signalled: true}, 1, nil},
		{"the same with a kill", Outcome{Failed: true, Signalled: true, Killed: true}, 250, ErrGrace},
	} {
		if code := c.ExitCode(); code != c.code || StopError(code) != c.stopErr {
			t.Errorf("%s: got %d (%v), want %d (%v)", c.name, code, StopError(code), c.code, c.stopErr)
		}
	}
}

func TestWhatFollowsTheFailuresOfAService(t *testing.T) {
	always, usual := RestartRule{Always: true}, CrashLimit{3, 5 * time.Second, 200 * time.Millisecond}
	ends := map[rune]ContainerEnd{
		'x': {Exited: true, Code: 1}, 'w': {Exited: true, Code: 1}, 'L': {Exited: true, Code: 1, Ran: time.Minute},
		'0': {Exited: true}, 's': {Exited: true, Signalled: true}, '?': {},
	}
	for _, c := range []struct {
		name  string
		rule  RestartRule
		limit CrashLimit
		ends  string // "w" is a failure while the service may wait for another
		want  string
	}{
		{"no policy", RestartRule{}, usual, "x", "app"},
		{"the app's limit", always, usual, "xxxx", "200ms 400ms 800ms loop"},
		{"rare crashes", always, usual, "LLLLL", "200ms 200ms 200ms 200ms 200ms"},
		{"an app without restarts", always, CrashLimit{}, "w", "app"},
		{"a wait for the database", always, usual, "wwwwwwxL", "200ms 400ms 800ms 1.6s 3.2s 3.2s 12.8s 200ms"},
		{"a wait in vain", always, usual, "wwwxx", "200ms 400ms 800ms 1.6s loop"},
		{"the attempts of on-failure", RestartRule{OnFailure: true, Attempts: 2}, usual, "LsL", "200ms 400ms app"},
		{"on-failure and a server's exit with 0", RestartRule{OnFailure: true}, usual, "0", "app"},
		{"always and an exit with 0", always, usual, "0", "200ms"},
		{"Docker has not seen the end", always, usual, "?", "app"},
	} {
		var history Crashes
		var got []string
		for _, end := range c.ends {
			next, pause := history.Count(ends[end], c.rule, c.limit, end == 'w')
			got = append(got, map[Remedy]string{RestartApp: "app", GiveUp: "loop", RestartAlone: pause.String()}[next])
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}
