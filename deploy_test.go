package regent_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/nats-io/nats.go"

	"github.com/regent/regent"
	"github.com/regent/regent/bus/cred"
	"github.com/regent/regent/bus/service"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/applying/program"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/tests/kit/scope"
	"github.com/regent/regent/tests/kit/wait"
)

// version is a build of a program. It has functions of Go, and jobs with their cron lines.
type version struct {
	functions []string
	jobs      map[string]string
}

// deployment adds the function "watch" to each version. The test looks at the cluster as an operator does.
type deployment struct {
	*lab
	conn *nats.Conn
}

func (d *deployment) boot(v version, peers ...int) {
	for _, i := range peers {
		c := d.cluster(i, v.functions...)
		for name, times := range v.jobs {
			_ = c.Cron(name, times, func(context.Context, regent.Start) error { return nil })
		}
		_ = c.Go("watch", idle)
		d.run(i, c)
	}
}

// roll replaces one peer after the other.
func (d *deployment) roll(v version, peers ...int) {
	for _, i := range peers {
		d.boot(v, i)
		first := 0
		for d.up[first] == nil {
			first++
		}
		wait.Seeing(d.t, d.peers[i]+" is back", func() (string, bool) {
			return d.up[i].Owner("watch"), d.up[i].Owner("watch") == d.peers[first]
		})
	}
}

// awaitWell waits until the status has no trouble, and has exactly these apps.
func (d *deployment) awaitWell(want string) {
	d.t.Helper()
	wait.Seeing(d.t, want, func() (string, bool) {
		doc, err := d.operator().Status(d.t.Context(), d.firstNode())
		if err != nil {
			return err.Error(), false
		}
		var apps []string
		for _, a := range doc.Apps {
			if a.Job != nil {
				apps = append(apps, fmt.Sprintf("%s %s %s", a.Name, a.State, a.Job.Schedule.Cron))
			} else if a.Name != "watch" {
				apps = append(apps, fmt.Sprintf("%s %s", a.Name, a.State))
			}
		}
		got := strings.Join(apps, ", ")
		return fmt.Sprint(got, explain.Troubles(doc)), got == want && len(explain.Troubles(doc)) == 0
	})
}

func (d *deployment) firstNode() node.Name {
	peers, _ := program.ParsePeers(d.peers[0], d.peers) // the peers run with this list
	return peers.Self.Node
}

// operator connects to the first peer, which must be up.
func (d *deployment) operator() service.Client {
	if d.conn == nil || !d.conn.IsConnected() {
		cookie, _ := manager.NewCookie(d.cookie)
		authority, _ := cred.Derive(cookie, "default")
		login, _ := authority.Access(cred.Cluster).Options("test") // a mistake here ends in a refused login
		wait.Seeing(d.t, "a connection", func() (seen string, ok bool) {
			var err error
			d.conn, err = nats.Connect("tls://"+d.peers[0], login...)
			return fmt.Sprint(err), err == nil
		})
		d.t.Cleanup(d.conn.Close)
	}
	return service.Client{Conn: d.conn, Cluster: "default"}
}

func newDeployment(t *testing.T, v version) *deployment {
	d := &deployment{lab: newLab(t, "127.0.0.1", "127.0.0.1", "127.0.0.1")}
	d.boot(v, 0, 1, 2)
	return d
}

var (
	v1 = version{[]string{"billing", "old"}, map[string]string{"report": "@daily"}}
	v2 = version{[]string{"billing", "new"}, map[string]string{"report": "@weekly"}}
)

const (
	runsV1 = "billing running, old running, report running @daily"
	runsV2 = "billing running, new running, report running @weekly"
)

func TestARollingDeploymentAddsChangesAndRemovesFunctions(t *testing.T) {
	t.Parallel()
	d := newDeployment(t, v1)
	d.awaitWell(runsV1)
	d.roll(v2, 0)
	d.await("new", 0)
	d.await("old", 1)
	d.roll(v2, 1, 2)
	d.awaitWell(runsV2)
}

func TestADeploymentMayTurnBackOrMissAPeer(t *testing.T) {
	skipIfShort(t)
	d := newDeployment(t, v1)
	d.awaitWell(runsV1)
	d.roll(v2, 2, 0)
	d.await("new", 0)
	d.roll(v1, 1, 0, 2)
	d.awaitWell(runsV1)

	d.stop(2)
	d.roll(v2, 1, 0)
	d.await("new", 0)
	d.roll(v1, 2)
	d.await("old", 2)
	d.roll(v2, 2)
	d.awaitWell(runsV2)
}

func TestADeploymentKeepsAnOperatorsStop(t *testing.T) {
	skipIfShort(t)
	d := newDeployment(t, v1)
	d.awaitWell(runsV1)
	for _, name := range []manager.App{"old", "report"} {
		if err := d.operator().Do(t.Context(), d.firstNode(), service.Request{Verb: service.VerbStop, App: name, Cluster: true}, nil); err != nil {
			t.Fatal(err)
		}
	}
	d.roll(v2, 0, 1, 2)
	d.awaitWell("billing running, new running, report stopped @weekly")
	d.roll(v1, 2, 1, 0)
	d.awaitWell("billing running, old stopped, report stopped @daily")
}

func TestADeploymentTurnsAFunctionIntoAJobAndBack(t *testing.T) {
	skipIfShort(t)
	loop, job := version{functions: []string{"billing"}}, version{jobs: map[string]string{"billing": "@daily"}}
	d := newDeployment(t, loop)
	d.awaitWell("billing running")
	d.roll(job, 0)
	d.await("billing", 1)
	d.roll(job, 1, 2)
	d.awaitWell("billing running @daily")
	d.roll(loop, 2, 1, 0)
	d.awaitWell("billing running")
	d.await("billing", 0)
}

func skipIfShort(t *testing.T) {
	scope.Slow(t)
	t.Parallel()
}
