package run

import (
	"os"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"github.com/regent/regent/tests/internal/rig"
)

func TestLoginsOnVoters(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	w.startNode()
	for dir, flags := range map[string]string{"of-app": "--app solo", "backup": "--app solo --backup", "system": "--system"} {
		w.must("regent cookie creds --dir " + dir + " " + flags)
		w.start(w.run+"--creds "+dir+" -- true").exits(125, "can't reach the records.*\nhint: .*needs the cookie")
	}
	w.must("regent cookie creds --dir full")
	w.start(w.run+"--creds full --cluster other -- true").exits(125, "for another cluster")
	w.start(w.run+"--js-domain hub -- true").exits(125, "leave out --js-domain")
	w.must(w.run + "--creds full -- true")
}

func TestDoctorOnAStockServer(t *testing.T) {
	w := newWorld(t)
	w.ownNATS(server.Options{JetStream: true})
	w.shows("regent doctor", "nothing of cluster .* has run here yet")
	w.start(w.run + "-- ./app")
	w.started(1)
	w.shows("regent doctor", "(?s)skipped +cookie.*skipped +nodes.*ok +singleton.*ok +permissions.*every singleton")
	w.start("regent status").exits(0, "^$")
	w.start(runLine("broken")+"-- false").exits(1, "")
	if p := w.start("regent doctor"); p.Wait() != 1 || !strings.Contains(p.Stdout(), "singleton broken") {
		t.Errorf("doctor misses a failed singleton:\n%s", p.Stdout())
	}
}

// workerPermissions returns the rights that the manual lists, for these names.
func workerPermissions(names ...string) *server.Permissions {
	page, err := os.ReadFile("../../docs/nats.md")
	check(err)
	block := regexp.MustCompile(`(?s)<!-- worker permissions -->.*<!-- end: worker permissions -->`).Find(page)
	may := map[string]*server.SubjectPermission{"publish": {}, "subscribe": {}}
	for _, m := range regexp.MustCompile(`(?m)^(publish|subscribe) +(\S+)$`).FindAllStringSubmatch(string(block), -1) {
		for _, name := range names {
			may[m[1]].Allow = append(may[m[1]].Allow, strings.ReplaceAll(m[2], "worker", name))
		}
	}
	return &server.Permissions{Publish: may["publish"], Subscribe: may["subscribe"]}
}

func TestDocumentedPermissionsOfOneWorker(t *testing.T) {
	rig.Slow(t)
	w := newWorld(t)
	s, options := w.ownNATS(server.Options{JetStream: true, NoAuthUser: "worker", Users: []*server.User{
		{Username: "worker", Password: "p", Permissions: workerPermissions("worker")},
		{Username: "admin", Password: "p"},
	}})
	w.Env = append(w.Env, "NAME=worker")
	owner, standby, _ := w.pair("-- ./app")
	w.shows("regent status", "worker +running .* 1 standby")
	owner.Signal(syscall.SIGKILL)
	w.started(2)
	w.shows("regent events", "proved by its warden")

	// The login is refused for another name, even where it would only stand by.
	w.start(runLine("other") + "--server " + strings.Replace(s.ClientURL(), "//", "//admin:p@", 1) + " -- sleep 1000")
	w.shows("regent status", "other +running")
	w.start("regent run other -- sleep 1000").exits(125, "may not publish to .*singleton.other")
	w.shows("regent doctor", "this login may run worker\n")

	standby.Signal(syscall.SIGTERM)
	standby.exits(128+15, "")
	url := s.ClientURL()
	s.Shutdown()
	w.ownNATS(options)
	w.must(w.run + "-- true") // it writes the new term

	w.start(w.run+"--or-skip --window 0 -- /dev/null").exits(126, "")
	w.checkSays("", 2, "worker has failed .*could not start")
	w.start("regent status --server "+strings.Replace(url, "//", "//admin:wrong@", 1)).exits(4, "check the user and the password")
}
