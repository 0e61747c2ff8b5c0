package regent_test

import (
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/regent/regent"
	"github.com/regent/regent/manager"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/tests/kit/wait"
)

// version is a build of a program. It has functions of Go, and jobs with their cron lines.
type version struct {
	functions []string
	jobs      map[string]string
}

// deployment adds a function to each version, through which the test looks at the cluster as an operator does.
type deployment struct {
	*lab
	node atomic.Pointer[manager.Node]
}

func (d *deployment) boot(v version, peers ...int) {
	for _, i := range peers {
		c := d.cluster(i, v.functions...)
		for name, times := range v.jobs {
			_ = c.Cron(name, times, func(context.Context, regent.Start) error { return nil })
		}
		_ = c.Go("watch", func(ctx context.Context, s regent.Start) error {
			d.node.Store(manager.NodeOf(s))
			return idle(ctx, s)
		})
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
		node := d.node.Load()
		if node == nil {
			return "no node", false
		}
		doc, err := node.Status(d.t.Context())
		var apps []string
		for _, s := range node.Unstable().View().Specs {
			if a := doc.FindApp(s.App); a != nil && s.App != "watch" {
				apps = append(apps, strings.TrimSpace(fmt.Sprintf("%s %s %s", s.App, a.State, s.Schedule.Cron)))
			}
		}
		got := strings.Join(apps, ", ")
		return fmt.Sprint(got, explain.Troubles(&doc), err), got == want && len(explain.Troubles(&doc)) == 0 && len(doc.Apps) == len(apps)+1
	})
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
		if err := d.node.Load().Unstable().Call(t.Context(), machine.Command{Verb: machine.VerbStop, App: name, Cluster: true, By: "test"}); err != nil {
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
	if testing.Short() {
		t.Skip("restarts many nodes")
	}
	t.Parallel()
}
