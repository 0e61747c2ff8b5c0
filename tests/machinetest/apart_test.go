package machinetest

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/access/requests"
	"github.com/regent/regent/policy/explain"
	"github.com/regent/regent/policy/machine"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
	"github.com/regent/regent/policy/trouble/fault"
)

// estateApps is a group in which git needs db. The proxy needs nothing.
func estateApps() (apps []machine.AppConfig) {
	group := []policy.App{"db", "git", "proxy"}
	for _, name := range group {
		a := startedAtBoot(distributedApp(specOf(name, "n1", "n2", "n3")))
		a.Spec.Together, a.Spec.OnCrashLoop, a.Needs.Group = group, policy.CrashNextNode, group
		a.Restart = policy.Restart{Max: 1, Within: time.Minute}
		apps = append(apps, a)
	}
	apps[1].Needs.Members = []policy.App{"db"}
	return apps
}

// bootEstate runs that group. The proxy takes longest to start.
func bootEstate(t *testing.T, changes ...func(git *machine.AppConfig)) *groupCluster {
	apps := estateApps()
	for _, change := range changes {
		change(&apps[1])
	}
	g := &groupCluster{cluster: clusterWith(t, apps...)}
	for _, n := range g.nodes {
		n.slowStarts = map[policy.App]time.Duration{"db": time.Second, "git": time.Second, "proxy": 2500 * time.Millisecond}
		n.slowStops = map[policy.App]time.Duration{"db": time.Second, "git": time.Second, "proxy": 2500 * time.Millisecond}
	}
	g.see = g.noteStep
	g.bootAll()
	g.wantSteps(estateOn("n1"))
	return g
}

func estateOn(n string) string { return fmt.Sprintf("+db@%s +git@%[1]s +proxy@%[1]s", n) }

func stopMember(app policy.App) machine.Command {
	cmd := everywhere(machine.VerbStop, app)
	cmd.Member = true
	return cmd
}

// wantStates asks a standby, and also compares the troubles that fail the check.
func (g *groupCluster) wantStates(states string, troubles ...trouble.Kind) {
	g.t.Helper()
	d := new(g.document("n3"))
	var got []string
	for _, a := range d.Apps {
		got = append(got, string(a.State))
	}
	var kinds []trouble.Kind
	found := explain.Troubles(d).At(trouble.Down, trouble.Degraded)
	for _, t := range found {
		kinds = append(kinds, t.Kind)
	}
	if strings.Join(got, " ") != states || !slices.Equal(slices.Compact(kinds), troubles) {
		g.failWithTrace(fmt.Sprintf("the states are %q, want %q; the troubles are %v %q", got, states, kinds, found.Sentences()))
	}
}

func TestAStopReachesOnlyThoseThatNeedTheApp(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("git"), "ok")
	g.wantSteps("-git@n1")
	g.wantStates("running stopped running")
	g.order("n3", everywhere(machine.VerbStart, "git"), "ok")
	g.wantSteps("+git@n1")

	g.order("n2", stopMember("db"), "ok")
	g.wantSteps("-git@n1 -db@n1")
	g.wantStates("stopped stopped running")
	g.order("n3", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("+db@n1 +git@n1")
	g.wantStates("running running running")
}

func TestAMembersOwnStopOutlastsThatOfWhatItNeeds(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("git"), "ok")
	g.order("n2", stopMember("db"), "ok")
	g.order("n2", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("-git@n1 -db@n1 +db@n1")
	g.order("n2", stopMember("db"), "ok")
	g.order("n2", everywhere(machine.VerbStart, "git"), "ok")
	g.wantSteps("-db@n1 +db@n1 +git@n1")
}

func TestAStoppedMemberStaysStoppedWhereverItsGroupGoes(t *testing.T) {
	for _, stopped := range []policy.App{"git", "db"} {
		g := bootEstate(t)
		g.order("n2", stopMember(stopped), "ok")
		g.run(5 * time.Second)
		g.steps = nil
		arrives, leaves := "+db@%s +proxy@%[1]s", "-db@%s -proxy@%[1]s"
		if stopped == "db" {
			arrives, leaves = "+proxy@%s", "-proxy@%s"
		}
		g.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "proxy"}, "ok")
		g.wantSteps(fmt.Sprintf(leaves, "n1") + " " + fmt.Sprintf(arrives, "n2"))

		g.node("n2").kill()
		g.run(20 * time.Second)
		g.steps = slices.DeleteFunc(g.steps, func(s string) bool { return s[0] == '-' })
		g.wantSteps(fmt.Sprintf(arrives, "n1"))
		g.order("n3", everywhere(machine.VerbStart, "git"), "ok")
		g.wantTraced("n1 START git")
	}
}

func TestARestartReachesOnlyThoseThatNeedTheApp(t *testing.T) {
	g := bootEstate(t)
	g.order("n1", machine.Command{Verb: machine.VerbRestart, App: "git"}, "ok")
	g.wantSteps("-git@n1 +git@n1")
	g.order("n1", machine.Command{Verb: machine.VerbRestart, App: "db"}, "ok")
	g.wantSteps("-git@n1 -db@n1 +db@n1 +git@n1")
	g.node("n1").crash("db", false)
	g.wantSteps("-db@n1 -git@n1 +db@n1 +git@n1")
}

func TestAMoveTakesAsLongAsTheLongestChainOfNeeds(t *testing.T) {
	g := bootEstate(t)
	began, ended := g.now, g.now
	g.see = func(s Seen) { ended = g.now }
	g.node("n2").call(machine.Command{Verb: machine.VerbTakeover, App: "git"})
	g.run(15 * time.Second)
	if took := ended.Sub(began); took < 5*time.Second || took > 5500*time.Millisecond {
		g.failWithTrace(fmt.Sprintf("the move took %v. The proxy alone takes 5 s, and all members 9 s", took))
	}
}

func TestAMemberThatEndsForGoodStopsOnlyThoseThatNeedIt(t *testing.T) {
	g := bootEstate(t)
	g.node("n1").crash("db", true)
	g.wantSteps("-db@n1 -git@n1")
	g.wantStates("stopped blocked running", trouble.AppDown)
	g.order("n2", machine.Command{Verb: machine.VerbTakeover, App: "proxy"}, "ok")
	g.wantSteps("-proxy@n1 +proxy@n2")
	g.order("n3", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("+db@n2 +git@n2")

	g = bootEstate(t, func(git *machine.AppConfig) { git.Spec.OnCrashLoop = policy.CrashStop })
	g.node("n1").crash("git", false)
	g.wantSteps("-git@n1 +git@n1")
	g.node("n1").crash("git", false)
	g.run(time.Minute)
	g.wantSteps("-git@n1")
	g.wantStates("running stopped running", trouble.AppDown)
}

func TestACrashLoopTriesEachMachineOnce(t *testing.T) {
	g := bootEstate(t)
	for _, n := range g.nodes {
		n.failing = []policy.App{"git"}
	}
	g.node("n1").crash("git", false)
	g.run(10 * time.Minute)
	var proxy []string
	for _, step := range g.steps {
		if strings.HasPrefix(step, "+proxy") {
			proxy = append(proxy, step)
		}
	}
	d := new(g.document("n1"))
	if len(proxy) > 2 || d.FindApp("proxy").State != status.AppRunning || d.FindApp("proxy").Node != "n3@h" {
		g.failWithTrace(fmt.Sprintf("the proxy has started as %v, and is %s", proxy, d.FindApp("proxy").State))
	}
	if explain.Troubles(d).Worst() != trouble.Down {
		t.Errorf("the troubles are %q", explain.Troubles(d).Sentences())
	}

	g.steps = nil
	g.node("n3").failing = nil
	g.run(3 * time.Minute)
	if len(g.steps) == 0 || g.steps[0] != "+git@n3" {
		g.failWithTrace(fmt.Sprintf("after the repair, the steps are %v", g.steps))
	}
}

func TestAStartOfAMemberThatFailsEverywhereSaysWhy(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("git"), "ok")
	for _, n := range g.nodes {
		n.failing = []policy.App{"git"}
	}
	var answer string
	g.see = func(s Seen) {
		if s.What == SeenReply {
			answer = errText(s.Err)
		}
	}
	g.node("n2").call(everywhere(machine.VerbStart, "git"))
	g.run(time.Minute)
	if !strings.Contains(answer, "git: boom") {
		g.failWithTrace("the answer is: " + answer)
	}
}

func TestAJobNeedsOnlyWhatItNames(t *testing.T) {
	g := bootEstate(t)
	group := []policy.App{"db", "git", "proxy", "vacuum"}
	job := distributedApp(specOf("vacuum", "n1", "n2", "n3"))
	job.Spec.Schedule = policy.Schedule{Cron: "@daily", Timeout: policy.Duration(30 * time.Second)}
	job.Needs.Members = []policy.App{"db"}
	apps := append(g.apps, job)
	for i := range apps {
		apps[i].Spec.Together, apps[i].Needs.Group = group, group
	}
	g = &groupCluster{cluster: clusterWith(t, apps...)}
	g.bootAll()
	g.see = g.noteStep
	g.order("n2", stopMember("git"), "ok")
	g.wantSteps("-git@n1")
	g.order("n2", stopMember("db"), "ok")
	g.wantSteps("-vacuum@n1 -db@n1")
	g.wantStates("stopped stopped running stopped")
	g.order("n2", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("+db@n1 +vacuum@n1")
}

func TestAStoppedMemberStaysStoppedWithoutItsGroup(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("git"), "ok")
	g.order("n2", everywhere(machine.VerbStop, "db"), "ok")
	g.order("n2", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("-git@n1 -db@n1 -proxy@n1 +db@n1 +proxy@n1")
	g.order("n2", everywhere(machine.VerbStop, "db"), "ok")
	g.applyAt("n2", specOf("db", "n1", "n2", "n3"), specOf("git", "n1", "n2", "n3"), specOf("proxy", "n1", "n2", "n3"))
	g.run(5 * time.Second)
	g.steps = nil
	g.order("n2", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("+db@n1")
	g.order("n2", everywhere(machine.VerbStart, "git"), "ok")
	g.wantSteps("+git@n1")
}

func TestTheEndOfAMemberDoesNotReplaceAnOperatorsStop(t *testing.T) {
	g := bootEstate(t)
	owner := g.node("n1")
	owner.deaf = true
	g.node("n2").call(stopMember("git"))
	g.run(100 * time.Millisecond)
	owner.crash("git", true)
	g.run(100 * time.Millisecond)
	owner.deaf = false
	owner.snapshot()
	g.wantSteps("-git@n1")
	g.order("n2", everywhere(machine.VerbStop, "db"), "ok")
	g.order("n2", everywhere(machine.VerbStart, "db"), "ok")
	g.wantSteps("-db@n1 -proxy@n1 +db@n1 +proxy@n1")
}

func TestAProgramDoesNotEndTheStopOfWhatItsAppNeeds(t *testing.T) {
	g := bootEstate(t)
	g.node("n1").crash("git", true)
	g.wantSteps("-git@n1")
	g.order("n2", stopMember("db"), "ok")
	g.node("n1").call(machine.Command{Verb: machine.VerbStart, App: "git"})
	g.wantSteps("-db@n1")
}

func TestANodeWithAnOldMirrorStartsNoStoppedMember(t *testing.T) {
	g := bootEstate(t)
	g.order("n3", machine.Command{Verb: machine.VerbPermit, App: "db"}, "ok")
	late := g.node("n2")
	late.deafTo, late.lose = g.node("n3"), 1000
	g.node("n1").kill()
	g.run(10 * time.Second)
	late.deaf = true
	g.node("n3").call(stopMember("db"))
	g.run(100 * time.Millisecond)
	g.wantTraced("n3 reply 2: ok")
	late.lose = 0
	g.run(2 * time.Second)
	if slices.Contains(g.steps, "+db@n2") {
		g.failWithTrace("db has started")
	}
	g.wantTraced("n2 START proxy")
}

func TestAStartOfOneMemberLetsNoGroupMove(t *testing.T) {
	g := bootEstate(t)
	for _, n := range g.nodes {
		n.failing = []policy.App{"git"}
	}
	g.node("n1").crash("git", false)
	g.run(2 * time.Minute)
	g.steps = nil
	g.order("n1", everywhere(machine.VerbStart, "git"), "git: boom")
	g.run(time.Minute)
	g.wantSteps("")
}

func TestWrongDataOfAStoppedMemberStopsNoOther(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("git"), "ok")
	g.wantSteps("-git@n1")
	n := g.node("n1")
	n.call(everywhere(machine.VerbStart, "git"))
	g.run(500 * time.Millisecond)
	id := n.runOf("git")
	n.runs[id].gone = true
	n.step(machine.StartFailed{Run: id, WrongData: true, Fault: fault.WrongData, Reason: "it is empty"})
	g.wantSteps("")
	g.wantStates("running backoff running", trouble.AppDown)
	d := new(g.document("n3"))
	if why := explain.WhyOf(d, d.FindApp("git")).Rule; !strings.Contains(why, "regent accept git --on n1@h") {
		t.Errorf("why says: %s", why)
	}
	if got := requests.AcceptedWith(d.FindApp("git")); !slices.Equal(got, []policy.App{"git"}) {
		t.Errorf("an acceptance covers %v, although the others run on", got)
	}
}

func TestTheFailuresOfAMemberAreNoneOfEachOther(t *testing.T) {
	g := bootEstate(t)
	for _, n := range g.nodes {
		n.failing = []policy.App{"git"}
	}
	g.node("n1").crash("git", false)
	g.run(25 * time.Second)
	g.order("n2", stopMember("git"), "ok")
	d := new(g.document("n1"))
	var got []string
	for _, found := range explain.Troubles(d) {
		got = append(got, fmt.Sprint(found.Kind, " ", found.App, " ", found.Node))
	}
	if want := []string{"standby_unable db n1@h", "standby_unable db n2@h"}; !slices.Equal(got, want) {
		t.Errorf("the troubles are %q, want %q", got, want)
	}
	if got := explain.OthersText(d, explain.Action{Verb: "reset", App: "git"}); got != "this may also move db, proxy" {
		t.Errorf("a reset says: %s", got)
	}
}

func TestAStartForApplyKeepsTheStopOfAMember(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("db"), "ok")
	g.order("n2", everywhere(machine.VerbStop, "db"), "ok")
	if d := g.document("n3"); !d.FindApp("git").StoppedAlone || d.FindApp("proxy").StoppedAlone {
		t.Error("the status does not say which members stay stopped")
	}
	start := everywhere(machine.VerbStart, "git")
	start.KeepStops = true
	g.order("n2", start, "ok")
	g.wantSteps("-git@n1 -db@n1 -proxy@n1 +proxy@n1")
}

// n2 hears that n1 shuts down, but its details about n1 are from the time in which git was stopped.
func TestAStopTrustsNoOldReportOfAnOwnerThatShutsDown(t *testing.T) {
	g := bootEstate(t)
	g.order("n2", stopMember("git"), "ok")
	owner, asked := g.node("n1"), g.node("n2")
	g.drops = func(from, to *testNode, message machine.Input) bool {
		h, isHeartbeat := message.(machine.Heard)
		return from == owner && to == asked && isHeartbeat && (h.Heartbeat.Full || h.Heartbeat.Changes)
	}
	owner.call(everywhere(machine.VerbStart, "git"))
	g.run(2 * time.Second)
	owner.slowStops["git"] = 5 * time.Second
	owner.call(machine.Command{Verb: machine.VerbShutdown})
	g.run(time.Second)
	gitRuns := func() bool {
		return slices.ContainsFunc(slices.Collect(maps.Values(owner.runs)), func(r *testRun) bool { return r.start.App == "git" && !r.start.Idle && !r.gone })
	}
	if !gitRuns() {
		g.failWithTrace("git has ended before the stop")
	}
	g.order("n2", stopMember("git"), "ok")
	if gitRuns() {
		g.failWithTrace("the stop is confirmed while git runs")
	}
}
