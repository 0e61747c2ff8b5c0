package machinetest

import (
	"fmt"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
)

func (n *testNode) document() *status.Document {
	s := n.m.Status()
	return new(s.Document("default", status.Quorum{OK: true}, nil))
}

func TestForecastComesTrue(t *testing.T) {
	app := func(name policy.App, timeout time.Duration, groups ...[]node.Name) machine.AppConfig {
		s := specOf(name)
		s.Timeout, s.Groups = policy.Timeout(timeout), groups
		return startedAtBoot(distributedApp(s))
	}
	first, equals := []node.Name{"n1@h"}, []node.Name{"n2@h", "n3@h"}
	for name, apps := range map[string]func() []machine.AppConfig{
		"many apps spread over equal nodes": func() []machine.AppConfig {
			apps := []machine.AppConfig{app("resident", 0, equals)}
			for i := range 7 {
				apps = append(apps, app(policy.App(fmt.Sprint("app", i)), time.Second, first, equals))
			}
			return apps
		},
		"the shorter timeout chooses first": func() []machine.AppConfig {
			return []machine.AppConfig{app("a", 9*time.Second, first, equals), app("b", 6*time.Second, first, equals)}
		},
		"a group moves as one": func() []machine.AppConfig {
			apps := []machine.AppConfig{app("vip", 0, first, equals), app("db", 0, first, equals), app("late", 6*time.Second, first, equals)}
			apps[0].Spec.Together, apps[1].Spec.Together = []policy.App{"vip", "db"}, []policy.App{"vip", "db"}
			return apps
		},
		"no home": func() []machine.AppConfig {
			apps := []machine.AppConfig{app("alone", 0, first), app("forever", time.Duration(policy.Infinite), first, equals), app("needy", 0, first, equals)}
			apps[2].After = []policy.App{"alone"}
			return apps
		},
		"an app waits for its dependency": func() []machine.AppConfig {
			apps := []machine.AppConfig{app("api", 0, first, equals), app("db", 7*time.Second, first, equals)}
			apps[0].After = []policy.App{"db"}
			return apps
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := clusterWith(t, apps()...)
			c.bootAll()
			forecasts, died := explain.ForecastOf(c.node("n3").document(), "n1@h"), c.now
			downFor := map[policy.App]int64{}
			c.see = func(s Seen) {
				if s.What == SeenStarted {
					downFor[s.App] = c.now.Sub(died).Milliseconds()
				}
			}
			c.node("n1").kill()
			c.run(time.Minute)
			for i, a := range c.node("n3").document().Apps {
				f, down := forecasts[i], downFor[a.Name]
				if f.Now == "" || f.Then != a.Node || down < f.MinMS || down > f.MaxMS || (f.Reason != "") != (a.Node == "") {
					t.Errorf("%s runs on %q after %d ms, but the forecast was %+v", a.Name, a.Node, down, f)
				}
			}
		})
	}
}
