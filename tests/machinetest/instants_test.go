package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/machine"
)

func blurredOn(names ...string) func(*keptCluster) {
	return func(k *keptCluster) {
		for _, name := range names {
			k.on(name).early.blurs = true
		}
	}
}

func TestADatabaseFailsOverOnlyToAnInstant(t *testing.T) {
	uses := func(k *keptCluster) { k.caution.Uses = true }
	for _, test := range []struct {
		name    string
		changes []func(*keptCluster)
		want    string
	}{
		{"instants", []func(*keptCluster){withDatabase}, "n2"},
		{"blurred copies", []func(*keptCluster){withDatabase, blurredOn("n2", "n3")}, ""},
		{"blurred copies with use", []func(*keptCluster){withDatabase, uses, blurredOn("n2", "n3")}, "n2"},
		{"blurred copies of other data", []func(*keptCluster){blurredOn("n2", "n3")}, "n2"},
		{"instants with wait", []func(*keptCluster){withWaitingDatabase}, ""},
	} {
		t.Run(test.name, func(t *testing.T) {
			k := keptOnN1(t, test.changes...)
			k.node("n1").kill()
			k.run(time.Minute)
			k.wantOn(test.want)
		})
	}
}

func TestADatabaseFailsOverToAnInstantBesideANewerBlurredCopy(t *testing.T) {
	for blurred, instant := range map[string]string{"n2": "n3", "n3": "n2"} {
		t.Run(instant, func(t *testing.T) {
			k := keptOnN1(t, withDatabase, blurredOn(blurred))
			blurredOn(instant)(k)
			k.run(3 * time.Minute)
			if old, newer := k.on(instant).stamp, k.on(blurred).stamp; !old.Instant || newer.Instant || old.Age >= newer.Age {
				t.Fatalf("the copies are %+v and %+v", old, newer)
			}
			k.copiesGo(failingCopy, failingCopy) // so no failback follows
			k.node("n1").kill()
			k.run(10 * time.Second)
			k.want(instant, 1, 1)
		})
	}
}

func TestADatabaseWithoutInstantsMovesWithoutALoss(t *testing.T) {
	k := keptOnN1(t, withDatabase)
	blurredOn("n2", "n3")(k)
	k.run(3 * time.Minute)
	k.order("n2", takeMyapp, "ok")
	k.want("n2", 1, 0)
}

// A standby can die between the commits of two members. The simulation hardly ever loses the holder just then.
func TestAGroupFailsOverOnlyToOneMoment(t *testing.T) {
	instant := func(at policy.Time) appdata.Report {
		r := incompleteCopy
		r.Copy = appdata.CopyReport{Every: policy.Duration(time.Minute), Made: at, Instant: true, Origin: appdata.Origin{Node: "n1@h", At: at}}
		return r
	}
	for want, ofVip := range map[string][2]policy.Time{"n2": {1000, 1000}, "n3": {2000, 1000}, "": {2000, 2000}} {
		t.Run("to "+want, func(t *testing.T) {
			c := clusterWith(t, startedAtBoot(distributedApp(myappSpec)), startedAtBoot(distributedApp(specOf("vip", "n1", "n2", "n3"))))
			c.voters = 3
			for i := range c.apps {
				c.apps[i].HasData = true
				c.apps[i].Spec.Together = []policy.App{"vip", "myapp"}
			}
			for i, n := range c.nodes {
				myapp, vip := ownData, ownData
				if i > 0 {
					myapp, vip = instant(1000), instant(ofVip[i-1])
				}
				n.boot()
				n.findsData(myapp)
				n.step(machine.DataChecked{App: "vip", Report: vip})
			}
			c.run(10 * time.Second)
			c.wantOn("n1")
			c.node("n1").kill()
			c.run(10 * time.Minute)
			c.wantOn(want)
		})
	}
}
