package machinetest

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
)

// edited is a cluster in which the check "eligible" reads a file in the data of myapp.
type edited struct {
	*keptCluster
	savedAt, repairedAt policy.Time // 0: not yet
	offline             node.Name   // this node fails the check for a cause of its own
	cannotCheck         node.Name   // this node can't run the check
	rounds              map[node.Name]int64
}

const checkTakes = 4 * time.Second // longer than an owner waits for a second standby

// withEditedFiles runs a test with a short and a long interval of the check, alone and as either member of a group.
func withEditedFiles(t *testing.T, test func(*edited)) {
	for _, interval := range []time.Duration{time.Second, time.Hour} {
		for _, checked := range []string{"alone", "myapp", "vip"} {
			t.Run(fmt.Sprint(interval, " ", checked), func(t *testing.T) {
				e := &edited{rounds: map[node.Name]int64{}}
				keptOnN1(t, func(k *keptCluster) {
					if e.keptCluster = k; checked != "alone" {
						afterVip(k)
					}
					app := &k.apps[0]
					if checked == "vip" {
						app = &k.apps[1]
					}
					e.watch(app, interval)
				})
				test(e)
			})
		}
	}
}

// watch runs the check on all nodes. The interval is only that of the standbys, so that the owner notices a typo first.
func (e *edited) watch(app *machine.AppConfig, interval time.Duration) {
	app.EligibleRetries = 3
	var repeat func(n *testNode)
	repeat = func(n *testNode) {
		n.step(e.result(n, app.App))
		if n.name == "n1@h" {
			n.after(time.Second, func() { repeat(n) })
		} else {
			n.after(interval, func() { repeat(n) })
		}
	}
	e.queue = append(e.queue, func() {
		for _, n := range e.nodes {
			repeat(n)
		}
	})
	e.checkAgain = func(n *testNode, again machine.CheckAgain) {
		n.after(checkTakes, func() {
			e.rounds[n.name] = again.Round
			n.step(e.result(n, again.App))
		})
	}
}

func (e *edited) result(n *testNode, app policy.App) machine.EligibilityChecked {
	result := machine.EligibilityChecked{App: app, Round: e.rounds[n.name]}
	asOf := e.copiers[n.name].stamp.Time
	if e.copiers[n.name].told.Holds {
		asOf = e.date()
	}
	if e.savedAt != 0 && asOf >= e.savedAt && (e.repairedAt == 0 || asOf < e.repairedAt) {
		result.Err = errors.New("unknown directive")
	} else if n.name == e.offline {
		result.Err = errors.New("no network")
	} else if n.name == e.cannotCheck {
		result.Err = policy.ErrNotChecked
	}
	return result
}

func TestASavedTypoStopsNoApp(t *testing.T) {
	withEditedFiles(t, func(e *edited) {
		e.savedAt = e.date()
		e.run(2 * time.Minute)
		e.want("n1", 0, 0)
		d := e.node("n3").document()
		for _, a := range d.Apps {
			if got := len(explain.UnableStandbys(&a)); got != 2 {
				e.t.Errorf("%s has %d unable standbys", a.Name, got)
			}
		}
		e.wantInWhy("n3", "unknown directive")
	})
}

func TestNoMoveStopsAnAppJustAfterATypo(t *testing.T) {
	for words, move := range map[string]machine.Command{"no other node can run": drain("n1"), "unknown directive": takeMyapp} {
		t.Run(string(move.Verb), func(t *testing.T) {
			withEditedFiles(t, func(e *edited) {
				e.savedAt = e.date()
				e.order("n2", move, words)
				e.run(time.Minute)
				e.want("n1", 0, 0)
			})
		})
	}
}

func TestNoFailbackStopsAnAppJustAfterATypo(t *testing.T) {
	withEditedFiles(t, func(e *edited) {
		e.order("n2", drain("n1"), "ok")
		e.run(2 * time.Second)
		e.savedAt = e.date()
		e.node("n2").call(undrain("n1"))
		e.run(time.Minute)
		e.want("n2", 1, 0)
	})
}

func TestAnOwnerWithAFaultOfItsOwnStillLeaves(t *testing.T) {
	withEditedFiles(t, func(e *edited) {
		e.offline = "n1@h"
		e.run(10 * time.Second)
		e.want("n2", 1, 0)
	})
}

func TestTheRepairOfATypoIsCopiedAtOnce(t *testing.T) {
	withEditedFiles(t, func(e *edited) {
		e.savedAt = e.date()
		e.run(15 * time.Second)
		e.repairedAt = e.date()
		e.run(10 * time.Second)
		for _, n := range []string{"n2", "n3"} {
			if e.on(n).stamp.Time < e.repairedAt {
				e.t.Errorf("%s keeps the typo", n)
			}
		}
		e.want("n1", 0, 0)
	})
}

func TestAShutdownWaitsForNoCheck(t *testing.T) {
	withEditedFiles(t, func(e *edited) {
		e.node("n1").call(machine.Command{Verb: machine.VerbShutdown})
		e.run(checkTakes / 2)
		e.want("n2", 1, 0)
	})
}

func TestAMoveWaitsForNoCheckThatCannotRun(t *testing.T) {
	withEditedFiles(t, func(e *edited) {
		e.cannotCheck = "n2@h"
		e.node("n2").call(takeMyapp)
		e.run(10 * time.Second)
		e.want("n2", 1, 0)
	})
}
