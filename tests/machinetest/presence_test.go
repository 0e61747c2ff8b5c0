package machinetest

import (
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/machine"
)

// throughSystemd reports what has happened to the unit of an app on n1.
func (g *groupCluster) throughSystemd(app policy.App, p policy.Presence) {
	n := g.node("n1")
	for _, id := range n.runIDs() {
		if r := n.runs[id]; r.start.App == app && !r.gone {
			n.step(machine.PresenceChanged{Run: id, Presence: p})
		}
	}
}

func (g *groupCluster) wantAllowedRestarts(want int) {
	g.t.Helper()
	if got := g.node("n1").allowedRestarts; got != want {
		g.t.Errorf("systemd may go on with %d restarts, want %d", got, want)
	}
}

func TestARestartThroughSystemdReachesThoseThatNeedTheApp(t *testing.T) {
	g := bootEstate(t)
	for round := 1; round <= 2; round++ {
		g.throughSystemd("db", policy.Presence{Outage: policy.Restarting, Restarts: round - 1})
		g.run(time.Second / 2)
		g.wantAllowedRestarts(round - 1) // git is still stopping
		g.wantSteps("-git@n1")
		g.wantAllowedRestarts(round)
		g.throughSystemd("db", policy.Presence{PID: 100 + round, Restarts: round})
		g.wantSteps("+git@n1")
		g.wantStates("running running running")
		if pid := g.document("n3").Apps[0].PID; pid != 100+round {
			t.Errorf("a standby shows the process %d", pid)
		}
	}
	g.wantTraced("db is restarted through systemd")
}

func TestAStopAndAStartThroughSystemdRestartTheOthersAfterwards(t *testing.T) {
	g := bootEstate(t)
	g.throughSystemd("db", policy.Presence{Outage: policy.Stopped})
	g.wantSteps("")
	g.throughSystemd("db", policy.Presence{Restarts: 1})
	g.wantSteps("-git@n1 +git@n1")
	g.throughSystemd("db", policy.Presence{PID: 7, Restarts: 1}) // a reload has replaced the main process
	g.wantSteps("")
}

func TestARestartThroughSystemdLeavesAStoppedUnitToItsPackage(t *testing.T) {
	g := bootEstate(t)
	g.throughSystemd("git", policy.Presence{Outage: policy.Stopped})
	g.throughSystemd("db", policy.Presence{Outage: policy.Restarting})
	g.wantSteps("")
	g.wantAllowedRestarts(1)
	g.throughSystemd("db", policy.Presence{Restarts: 1})
	g.throughSystemd("git", policy.Presence{Restarts: 1})
	g.wantSteps("")
}

func TestTheOthersWaitIfARestartTurnsIntoAStop(t *testing.T) {
	g := bootEstate(t)
	g.throughSystemd("db", policy.Presence{Outage: policy.Restarting})
	g.throughSystemd("db", policy.Presence{Outage: policy.Stopped})
	g.wantSteps("-git@n1")
	g.throughSystemd("db", policy.Presence{Restarts: 1})
	g.wantSteps("+git@n1")
}

// The job may have asked for that restart, as certbot does.
func TestARestartThroughSystemdLetsAJobsRunGoOn(t *testing.T) {
	g, _, _ := bootJob(t)
	g.throughSystemd("vip", policy.Presence{Outage: policy.Restarting})
	g.wantSteps("")
	g.wantAllowedRestarts(1)
	g.throughSystemd("vip", policy.Presence{PID: 100, Restarts: 1})
	g.wantSteps("")
}
