package run

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"github.com/regent/regent/tests/internal/rig"
	"github.com/regent/regent/tests/kit/port"
)

func TestOtherCommandIsRefused(t *testing.T) {
	w := newWorld(t)
	owner := w.start(w.run + "-- ./app old=1")
	w.started(1)
	other := w.start(w.run + "-- ./app new=1")
	other.exits(125, "another command on "+owner.name()+`.*: \./app old=1\. The command here is: \./app new=1`)
	owner.says("refused " + other.name() + `.*: \./app new=1`)
	w.started(1)
}

func TestTwoClustersAreRefused(t *testing.T) {
	w := newWorld(t)
	w.must(w.run + "-- true")
	second, _ := w.ownNATS(server.Options{JetStream: true})
	w.must(w.run + "-- true")
	w.start(w.run+"--server "+sharedURL+","+second.ClientURL()+" -- sleep 1000").exits(125, "two clusters with this name")
}

func TestUselessNATS(t *testing.T) {
	t.Parallel()
	deny := func(subject string) server.Options {
		may := &server.Permissions{Publish: &server.SubjectPermission{Deny: []string{subject}}}
		return server.Options{JetStream: true, NoAuthUser: "u", Users: []*server.User{{Username: "u", Password: "p", Permissions: may}}}
	}
	deaf := deny("nothing")
	deaf.Users[0].Permissions.Subscribe = &server.SubjectPermission{Deny: []string{"_INBOX.>"}}
	for name, c := range map[string]struct {
		server.Options
		says string
	}{
		"no JetStream":            {server.Options{}, "JetStream is not available"},
		"no login":                {server.Options{JetStream: true, Username: "u", Password: "p"}, "refused by the NATS server"},
		"no right for JetStream":  {deny("$JS.API.>"), "permission denied"},
		"no right to get replies": {deaf, "permission denied"},
		"no right to write":       {deny("$KV.regent_default.singleton.>"), "permission denied"},
	} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			w.ownNATS(c.Options)
			w.start(w.run+"-- ./app").exits(125, c.says+".*\nhint: ")
			if len(w.starts()) > 0 {
				t.Error("the command has started")
			}
		})
	}
}

func TestNoNATS(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.Env = append(w.Env, "NATS_URL=")
	w.start(w.run+"-- ./app").exits(125, "hint: name a NATS with --server URL, or three machines with --peers")
	w.start(w.run+"--peers a,b,c -- ./app").exits(125, "regent cookie init")
	address := port.Addrs(t, 1)[0]
	patient, stopped := w.start(w.run+"--server "+address+" -- ./app"), w.start(w.run+"--server "+address+" -- ./app")
	stopped.says("waiting up to 10s").Signal(syscall.SIGINT)
	stopped.exits(128+2, "")
	patient.exits(125, address)
}

// The warden needs the login of the context too.
func TestContext(t *testing.T) {
	w := newWorld(t)
	s, _ := w.ownNATS(server.Options{JetStream: true, Username: "u", Password: "p"})
	w.Env = append(w.Env, "NATS_URL=")
	w.write(".config/nats/context/work.json", fmt.Sprintf(`{"url": %q, "user": "u", "password": "p"}`, s.ClientURL()))
	owner, _, _ := w.pair("--context work -- ./app")
	owner.Signal(syscall.SIGKILL)
	w.started(2)
	w.shows("regent events --context work", "proved by its warden")
}

func TestNATSIsGone(t *testing.T) {
	w := newWorld(t)
	s, options := w.ownNATS(server.Options{JetStream: true})
	owner, standby, first := w.pair("-- ./app")
	owner.says(`the records in NATS are new\. Waiting [\d.]+s`)
	s.Shutdown()
	w.awaitEnd(first.pid)
	owner.says("the lease has ended. This process stands by again")
	standby.says("can't use the records")
	if *long {
		time.Sleep(time.Minute)
	}
	w.started(1)
	w.ownNATS(options)
	w.started(2)
	standby.says("NATS answers again")
	w.shows("regent verify", "no violation")
}

func TestStatusAnswersBeforeTheFirstStart(t *testing.T) {
	w := newWorld(t)
	w.ownNATS(server.Options{JetStream: true})
	w.start(w.run + "--lease 10m -- ./app").says("are new")
	w.shows("regent status", "without nodes.*\n\nnothing has run yet")
}

func TestDeletedRecordKeepsItsEpoch(t *testing.T) {
	w := newWorld(t)
	s, _ := w.ownNATS(server.Options{JetStream: true})
	line := runLine("job") + "-- sh -c 'echo $REGENT_EPOCH'"
	first, _ := strconv.Atoi(strings.TrimSpace(w.must(line).Stdout()))
	nc, err := nats.Connect(s.ClientURL())
	check(err)
	defer nc.Close()
	_, err = nc.RequestMsg(&nats.Msg{Subject: "$KV.regent_default.singleton.job", Header: nats.Header{"KV-Operation": {"DEL"}}}, time.Minute)
	check(err)
	// A candidate gives up a claim that is confirmed late, and claims again. So an epoch may be skipped.
	if next, _ := strconv.Atoi(strings.TrimSpace(w.must(line).says("deleted or damaged").Stdout())); first == 0 || next <= first {
		t.Errorf("epoch %d follows epoch %d", next, first)
	}
}

func TestOutageRepeatsNoJob(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	s, options := w.ownNATS(server.Options{JetStream: true})
	owner, standby, first := w.pair(endsOnRequest)
	s.Shutdown()
	w.signal(syscall.SIGUSR1, first.pid)
	owner.says("to record that the job has ended")
	time.Sleep(lease) // the standby may claim after that
	w.ownNATS(options)
	owner.exits(0, "")
	standby.exits(75, "has run on")
}

func TestNATSRestartsWithoutItsData(t *testing.T) {
	rig.Slow(t)
	t.Parallel()
	for _, name := range []string{"the owner notices", "the owner is frozen"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			s, options := w.ownNATS(server.Options{JetStream: true})
			owner, standby, _ := w.pair("-- ./app")
			frozen := name == "the owner is frozen"
			if frozen {
				w.freeze(owner.PID)
			}
			s.Shutdown()
			options.StoreDir = ""
			w.ownNATS(options)
			w.start(w.run + "-- ./app") // knows nothing of the old records
			standby.says("NATS has lost its records")
			if !frozen {
				w.keepsRunning(1)
				owner.Signal(syscall.SIGKILL)
			}
			w.started(2)
			w.shows("regent events", "app_started")
		})
	}
}

// The server returns with its files from before the claim, and at an address that the owner does not know.
func TestPowerFailureLosesAClaim(t *testing.T) {
	t.Parallel()
	for name, before := range map[string]string{"there was no record": "other", "the record was free": "$NAME"} {
		t.Run(name, func(t *testing.T) {
			w := newWorld(t)
			s, options := w.ownNATS(server.Options{JetStream: true})
			w.must(runLine(before) + "-- true")
			onDisk := t.TempDir()
			check(os.CopyFS(onDisk, os.DirFS(options.StoreDir)))
			w.start(w.run + "-- ./app")
			w.started(1)
			s.Shutdown()
			w.ownNATS(server.Options{JetStream: true, StoreDir: onDisk})
			w.start(w.run + "-- ./app").says("NATS has restarted")
			w.started(2)
			// Others count the lease from when the server stored the new term. That can be as late as just before this claim.
			time.Sleep(lease)
			if said := w.must(runLine("third") + "-- true").Stderr(); strings.Contains(said, "Waiting") {
				t.Errorf("another name waits again:\n%s", said)
			}
		})
	}
}

func TestLoginIsTakenAwayForAWhile(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	s, options := w.ownNATS(server.Options{JetStream: true})
	owner := w.start(w.run + "-- ./app")
	w.started(1)
	s.Shutdown()
	options.Username, options.Password = "u", "p"
	refusing, _ := w.ownNATS(options)
	owner.says("refused by the NATS server.*keeps trying")
	w.must("flock lock true")
	refusing.Shutdown()
	options.Username, options.Password = "", ""
	w.ownNATS(options)
	w.started(2)
}
