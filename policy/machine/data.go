package machine

import (
	"slices"

	"github.com/regent/regent/policy"
	"github.com/regent/regent/policy/appdata"
	"github.com/regent/regent/policy/node"
	"github.com/regent/regent/policy/status"
	"github.com/regent/regent/policy/trouble"
)

// Does this node have the app's data? Package appdata decides, and the start itself has the last word: see runEnd.wrongData.
// What a node knows beforehand only keeps it from claiming the app. It never ends an app that runs.

// DataChecked says what this node finds in the directories of an app that it can see without a start.
type DataChecked struct {
	App policy.App
	appdata.Report
}

func (in DataChecked) apply(m *Machine) {
	a := m.appOf[in.App]
	if a == nil || !a.HasData || a.data == in.Report {
		return
	}
	if in.State == appdata.Fit && (a.data.State == appdata.Unfit || a.data.Incomplete || in.Incomplete) {
		m.head(a).fitness.DataArrived(a.App)
	}
	if in.Chosen && (!a.data.Chosen || in.Holder != a.data.Holder) {
		a.chosenAt = m.now
	}
	a.data = in.Report
	m.touch(a)
	m.markChanged()
}

// compareFirstData remembers what the nodes have before the app's first start.
func (m *Machine) compareFirstData(a *app) {
	if !a.data.First.Known {
		return
	}
	for _, n := range a.Spec.Nodes() {
		a.compared = a.compared.With(appdata.Offered{Node: n, Content: m.dataOn(a, n).First})
	}
}

// dataReport returns what this node's heartbeats say.
func (a *app) dataReport() appdata.Report {
	switch {
	case !a.HasData || a.Spec == nil:
		return appdata.Report{}
	case a.data.State == "":
		return appdata.Report{State: appdata.Pending}
	}
	r := a.data
	r.Vanished = r.State == appdata.Unfit && a.hasClaimed
	r.Incomplete = r.Incomplete && !a.wasCopiedAtRest()
	r.Copied = 0 // no heartbeat has it
	return r
}

// dataOn returns an empty report for a node that is down.
func (m *facts) dataOn(a *app, n node.Name) appdata.Report {
	if n == m.cfg.Self {
		return a.dataReport()
	}
	return m.reportOf(a, n).Data
}

// lacksData returns why the data keeps this node from claiming the app, or "".
func (m *facts) lacksData(a *app) (status.Standing, string) {
	switch {
	case !a.HasData && !m.othersNameData(a), !a.listed(m.cfg.Self), m.head(a).claim != nil:
		return "", ""
	case !a.HasData:
		return status.StandingNoData, trouble.DataNotNamed
	}
	var peers []appdata.Peer
	for _, n := range a.Spec.Nodes() {
		if n != m.cfg.Self {
			peers = append(peers, appdata.Peer{Node: n, Report: m.dataOn(a, n)})
		}
	}
	own := a.dataReport()
	if a.strandedHolder() == m.cfg.Self { // the app has run on these files
		own.First = appdata.Content{}
	}
	switch state, why := own.Among(peers); state {
	case appdata.Pending:
		return status.StandingUnchecked, trouble.DataNotChecked
	case appdata.Unfit:
		return status.StandingNoData, why
	}
	return "", ""
}

// awaitsSecondLook reports whether the first start waits for an equal or better node that has found its directory empty. That look may
// be from before the files came: a service that becomes an app may write them only while it stops.
func (m *facts) awaitsSecondLook(a *app) bool {
	mayHaveFiles := func(n node.Name) bool {
		hasFewer := func(b *app) bool { return m.dataOn(b, n).Blank > b.data.Blank }
		return !a.Spec.Better(m.cfg.Self, n) && slices.ContainsFunc(m.groupOrSelf(a), hasFewer)
	}
	return a.startedAgain() && slices.ContainsFunc(a.Spec.Nodes(), mayHaveFiles) && !m.passed(a.since.Add(lookMax))
}

// isAcceptedHere reports whether an operator has chosen the data of this node for the app's group.
func (m *facts) isAcceptedHere(a *app) bool {
	return slices.ContainsFunc(m.groupOrSelf(a), func(b *app) bool { return b.data.Accepted })
}

// othersNameData reports whether a node that is up has the key "data" for the app, and knows of a stamp.
func (m *facts) othersNameData(a *app) bool {
	return m.anyReport(a, func(mb *member, ab *AppHeartbeat) bool { return ab.Data.Start > 0 && mb.isUp() })
}

// dataDependsOnPeers reports whether lacksData may change when a node comes or goes, or awaitsHolder as time passes.
func (m *facts) dataDependsOnPeers(a *app) bool {
	if m.anyHolder(a, func(mb *member) bool { return !mb.isUp() }) {
		return true
	}
	isBehind := func(_ *member, ab *AppHeartbeat) bool { return ab.Data.Behind }
	if a.data.Behind || a.HasData && m.anyReport(a, isBehind) {
		return true
	}
	outdates := func(_ *member, ab *AppHeartbeat) bool { return ab.Data.Outdates(a.data) }
	return !a.HasData && m.othersNameData(a) || a.data.State == appdata.Fit && (a.data.Blank > 0 || a.data.First.Known || m.anyReport(a, outdates))
}
